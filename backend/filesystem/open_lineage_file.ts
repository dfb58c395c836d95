import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { LINEAGE_FILE, LineageFile, UNREADABLE } from '../../shards/lineage_file.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';

/** Opens the file with the lineage mark of a local directory. See `Lineage`. */
export function openLineageFile(directory: string): Promise<LineageFile> {
  return LineageFile.open(new NodeFileSystem(), directory);
}

/** Removes a damaged mark. The directory then gets a new one as if it had never had any. */
export async function removeUnreadableMark(directory: string): Promise<void> {
  if ((await (await openLineageFile(directory)).mark()) === UNREADABLE)
    await rm(join(directory, LINEAGE_FILE));
}
