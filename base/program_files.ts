/** The files that come with the program. They lie beside its modules, or inside the single executable. */
import { readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
// The package also runs on Node.js 24.0, which has no `getAssetKeys`: importing that by name would stop every command.
import sea from 'node:sea';
import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * Returns the bytes of a file, which must not be changed. In the executable, the path of its URL names an asset.
 * @throws Error with the code `ENOENT` if there is no such file
 */
export async function readProgramFile(file: URL): Promise<Buffer> {
  return sea.isSea() ? readProgramFileSync(file) : readFile(file);
}

export function readProgramFileSync(file: URL): Buffer {
  if (!sea.isSea()) return readFileSync(file);
  if (sea.getAssetKeys().includes(file.pathname)) return Buffer.from(sea.getRawAsset(file.pathname));
  throw Object.assign(new Error(`the executable has no file ${file.pathname}`), { code: 'ENOENT' });
}

/** Returns the names of the files in a folder, whose URL ends with a slash. */
export async function listProgramFiles(folder: URL): Promise<string[]> {
  if (!sea.isSea()) return readdir(folder);
  const paths = sea.getAssetKeys().filter((path) => path.startsWith(folder.pathname));
  return paths.map((path) => path.slice(folder.pathname.length));
}

/** Starts a thread with a module of the program. A thread of the executable first needs its own loader for modules. */
export function startThread(module: URL, options: WorkerOptions): Worker {
  if (!sea.isSea()) return new Worker(module, options);
  const script = `${sea.getAsset('/s3d/loader.js', 'utf8')}\nloader.run(${JSON.stringify(module.href)});`;
  return new Worker(script, { ...options, eval: true });
}
