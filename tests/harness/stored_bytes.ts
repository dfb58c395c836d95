import { open, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode } from '../../base/system_errors.ts';

/** Returns all places at which the files below a directory have these bytes. */
export async function findBytes(directory: string, bytes: Buffer): Promise<{ path: string; at: number }[]> {
  const places = [];
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const content = await readFile(path).catch((error: unknown) => {
      // A running server renames and removes files.
      if (hasCode(error, 'ENOENT')) return Buffer.alloc(0);
      throw error;
    });
    for (let at = content.indexOf(bytes); at >= 0; at = content.indexOf(bytes, at + bytes.length))
      places.push({ path, at });
  }
  return places;
}

/**
 * Flips the bits of `mask` at the start of each copy of these bytes, and returns the number of copies. A write that was
 * repeated leaves several, and damage to one that isn't in use harms no object.
 */
export async function damageBytes(directory: string, bytes: Buffer, mask = Buffer.of(0x10)): Promise<number> {
  const places = await findBytes(directory, bytes);
  if (places.length === 0) throw new Error(`no file below ${directory} has the bytes`);
  const wrong = mask.map((bits, at) => bits ^ bytes.readUInt8(at));
  for (const { path, at } of places) {
    await using file = await open(path, 'r+');
    await file.write(wrong, 0, wrong.length, at);
  }
  return places.length;
}
