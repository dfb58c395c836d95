import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import { ownText } from '../../base/files/text_file.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import type { FoundDisks } from './find_disks.ts';

/**
 * File beside a node's stamp with the IDs of the databases that recoveries have given up, one on each line. Their
 * replicas and archives stay on the disks, and must not pass for the newest state if their successor is lost.
 */
const fileName = 'replaced-databases';

export async function readReplaced({ nodes }: FoundDisks): Promise<string[]> {
  const texts = await Promise.all(
    nodes.map(({ path }) => unlessMissing(readFile(join(path, fileName)).then(ownText))),
  );
  return [...new Set(texts.join('\n').match(/^[0-9a-f]{32}$/gm))];
}

export async function recordReplaced({ nodes }: FoundDisks, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return;
  for (const file of nodes.map(({ path }) => join(path, fileName)))
    await replaceFile(file, { temporary: `${file}.tmp`, content: `${ids.join('\n')}\n` });
}
