/** The files that come with the program. They lie beside its modules, or inside the single executable. */
import { readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { getAsset, getAssetKeys, getRawAsset, isSea } from 'node:sea';
import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * Returns the bytes of a file, which must not be changed. In the executable, the path of its URL names an asset.
 * @throws Error with the code `ENOENT` if there is no such file
 */
export async function readProgramFile(file: URL): Promise<Buffer> {
  return isSea() ? readProgramFileSync(file) : readFile(file);
}

export function readProgramFileSync(file: URL): Buffer {
  if (!isSea()) return readFileSync(file);
  if (getAssetKeys().includes(file.pathname)) return Buffer.from(getRawAsset(file.pathname));
  throw Object.assign(new Error(`the executable has no file ${file.pathname}`), { code: 'ENOENT' });
}

/** Returns the names of the files in a folder, whose URL ends with a slash. */
export async function listProgramFiles(folder: URL): Promise<string[]> {
  if (!isSea()) return readdir(folder);
  const paths = getAssetKeys().filter((path) => path.startsWith(folder.pathname));
  return paths.map((path) => path.slice(folder.pathname.length));
}

/** Starts a thread with a module of the program. A thread of the executable first needs its own loader for modules. */
export function startThread(module: URL, options: WorkerOptions): Worker {
  if (!isSea()) return new Worker(module, options);
  const script = `${getAsset('/s3d/loader.js', 'utf8')}\nloader.run(${JSON.stringify(module.href)});`;
  return new Worker(script, { ...options, eval: true });
}
