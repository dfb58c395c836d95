/** The program of a thread that reads small folders for listings. A synchronous call costs a fifth of one in the thread pool. */
import fs from 'node:fs';
import { dirname } from 'node:path';
import { parentPort } from 'node:worker_threads';

export interface PeekRequest {
  /** Absolute paths of folders. */
  readonly paths: readonly string[];
  readonly fileBytes: number;
}

/** What one disk has in a folder. An absent folder is like an empty one. */
export interface Peek {
  /** The beginning of its `xl.meta`, if it has one. */
  readonly file: Uint8Array | undefined;
  /** The folders in it that may hold keys, the first few with their content. Undefined if there are many. */
  readonly folders: readonly (readonly [name: string, peek: Peek | undefined])[] | undefined;
}

/** A folder of up to this size, as `stat` tells it, is read in one call. */
const smallFolderBytes = 64 * 1024;
const maxFolders = 64;
const maxInnerPeeks = 6;
const uuidPattern = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;

/** Returns undefined for anything unusual. The listing then reads the folder itself, and finds out what is wrong. */
function peek(path: string, work: { readonly buffer: Uint8Array; innerPeeks: number }): Peek | undefined {
  const stats = fs.lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return { file: undefined, folders: [] };
  if (!stats.isDirectory() || stats.size > smallFolderBytes) return undefined;
  let file: Uint8Array | undefined;
  const folders: [string, Peek | undefined][] = [];
  for (const entry of fs.readdirSync(path, { withFileTypes: true })) {
    const { name } = entry;
    if (name === 'xl.json' || (name === 'xl.meta' && !entry.isFile())) return undefined;
    if (name === 'xl.meta') file = readStart(`${path}/${name}`, work.buffer);
    if (entry.isFile()) continue;
    const inner = work.innerPeeks-- > 0 ? peek(`${path}/${name}`, work) : undefined;
    // A name alone doesn't tell a folder of parts from a key, because a key can be a UUID too.
    const hasNoKeys = inner !== undefined && inner.file === undefined && inner.folders?.length === 0;
    if (!hasNoKeys) folders.push([name, inner]);
    else if (uuidPattern.test(name)) work.innerPeeks += 1;
  }
  return { file, folders: folders.length > maxFolders ? undefined : folders };
}

function readStart(path: string, buffer: Uint8Array): Uint8Array {
  const fd = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  try {
    return buffer.slice(0, fs.readSync(fd, buffer, 0, buffer.length, 0));
  } finally {
    fs.closeSync(fd);
  }
}

parentPort?.on('message', ({ paths, fileBytes }: PeekRequest) => {
  const buffer = new Uint8Array(fileBytes);
  let checked: string | undefined;
  const peeks = paths.map((path) => {
    try {
      const parent = dirname(path);
      if (parent !== checked && fs.realpathSync.native(parent) !== parent) return undefined;
      checked = parent;
      return peek(path, { buffer, innerPeeks: maxInnerPeeks });
    } catch {
      return undefined;
    }
  });
  parentPort?.postMessage(peeks);
});
