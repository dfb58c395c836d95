import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Returns the path of the largest file in a folder whose name matches. */
export async function largestFile(directory: string, name: RegExp): Promise<string> {
  let best = { path: '', size: -1 };
  for (const one of (await readdir(directory)).filter((found) => name.test(found))) {
    const { size } = await stat(join(directory, one));
    if (size > best.size) best = { path: join(directory, one), size };
  }
  if (best.size === -1) throw new Error(`${directory} has no ${String(name)}`);
  return best.path;
}

/**
 * Flips one bit of that file, in place.
 * @param at a share of its size, or if it is negative, the distance from its end
 */
export async function flipBit(directory: string, name: RegExp, at = 0.5): Promise<void> {
  const path = await largestFile(directory, name);
  const bytes = await readFile(path);
  const offset = at < 0 ? bytes.length + at : Math.floor(bytes.length * at);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 4, offset);
  await writeFile(path, bytes, { flag: 'r+' });
}
