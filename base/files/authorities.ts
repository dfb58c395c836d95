import { readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { getCACertificates } from 'node:tls';
import { readPemFile } from './text_file.ts';

/** Returns the CAs in a file. Those in a folder named `CAs`, as MinIO has one, count beside the CAs of Node.js. */
export async function readAuthorities(path: string): Promise<string | string[]> {
  // Any other folder is a mistake. Docker makes one in place of a missing file.
  if (basename(path) !== 'CAs' || !(await stat(path)).isDirectory()) return readPemFile(path);
  const all = [...getCACertificates()];
  for (const file of (await readdir(path)).map((name) => join(path, name)))
    if ((await stat(file)).isFile()) all.push(await readPemFile(file));
  return all;
}
