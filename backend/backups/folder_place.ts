import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import { diskOf } from '../../base/files/free_space.ts';
import { isThere } from '../../base/files/is_there.ts';
import { succeeds } from '../../base/system_errors.ts';
import type { BackupPlace } from './place.ts';

/** The disk may be the system's or a replica's, so a backup leaves it the smaller of these. */
const leastFree = { bytes: 2 * 1024 ** 3, share: 0.1 };

/** Returns a folder as a place. It is never created, because its disk may not be mounted. */
export function folderPlace(folder: string, measure = diskOf): BackupPlace {
  const partOf = (name: string): string => join(folder, `${name}.part`);
  async function* withinReserve(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      const { freeBytes, sizeBytes } = await measure(folder);
      if (freeBytes - piece.length < Math.min(leastFree.bytes, leastFree.share * sizeBytes))
        throw new Error(`the disk of ${folder} is nearly full; make room there`);
      yield piece;
    }
  }
  return {
    location: folder,
    write: async (name, pieces) => {
      if (!(await isThere(folder))) throw new Error(`${folder} doesn't exist; mount its disk, or create it`);
      const content = withinReserve(pieces);
      await replaceFile(join(folder, name), { temporary: partOf(name), content, isExclusive: true });
      return { name };
    },
    read: ({ name }) => createReadStream(join(folder, name)),
    remove: ({ name }) => succeeds(rm(join(folder, name)), 'ENOENT'),
    removeParts: (name) => rm(partOf(name), { force: true }),
  };
}
