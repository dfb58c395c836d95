import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ownText } from '../../base/files/text_file.ts';
import { unlessMissing } from '../../base/system_errors.ts';

/**
 * File beside a node's stamp with the IDs of the databases that recoveries have given up, one on each line. Their
 * replicas and archives stay on the disks, and must not pass for the newest state if their successor is lost.
 */
export const replacedFile = 'replaced-databases';

/** Returns the IDs in the file of a shard node's folder. */
export async function readReplacedIn(folder: string): Promise<string[]> {
  const text = await unlessMissing(readFile(join(folder, replacedFile)).then(ownText));
  return text?.match(/^[0-9a-f]{32}$/gm) ?? [];
}
