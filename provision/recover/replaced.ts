import { join } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import { readReplacedIn, replacedFile } from '../../server/database/replaced_databases.ts';
import type { FoundDisks } from './find_disks.ts';

export async function readReplaced({ nodes }: FoundDisks): Promise<string[]> {
  return [...new Set((await Promise.all(nodes.map(({ path }) => readReplacedIn(path)))).flat())];
}

export async function recordReplaced({ nodes }: FoundDisks, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return;
  for (const file of nodes.map(({ path }) => join(path, replacedFile)))
    await replaceFile(file, { temporary: `${file}.tmp`, content: `${ids.join('\n')}\n` });
}
