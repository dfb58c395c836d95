import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { promisify } from 'node:util';

const run = promisify(execFile);

export const canMountFuse = process.getuid?.() === 0 && existsSync('/dev/fuse');

/** Shows the folder `source` at `path`, through `bindfs` or `mergerfs`. The locks of two such mounts don't meet. */
export async function mountFuse(
  program: 'bindfs' | 'mergerfs',
  { source, path, options }: { readonly source: string; readonly path: string; readonly options?: string },
): Promise<AsyncDisposable> {
  for (const folder of [source, path]) await mkdir(folder, { recursive: true });
  await run(program, [...(options === undefined ? [] : ['-o', options]), source, path]);
  return { [Symbol.asyncDispose]: () => run('umount', ['--lazy', path]).then(() => undefined) };
}
