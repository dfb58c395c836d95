/** Finds files in the folders of a volume, which MinIO's old FS mode served as objects. Nothing here writes. */
import { lstat, opendir } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { systemFolder } from '../../backend/migration/disks/activity.ts';
import { fileOfMinio } from '../../backend/migration/disks/folders.ts';
import { hasCode, succeeds } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { sharedReading } from '../../server/metrics/reading.ts';

interface Note {
  readonly problem: string;
  readonly remedy: string;
}

interface Search {
  /** Whether the store was made on MinIO's disks. The move reports what is left of MinIO's own files. */
  readonly besideMinio: boolean;
  /** Absolute paths that the server uses, such as its certificates or backups. */
  readonly used: ReadonlySet<string>;
  /** Number of entries to read on each volume. */
  readonly maxEntries?: number;
}

/** Old releases of MinIO took more names than S3 does, but none like `lost+found` or `@eaDir`. */
const bucketLike = /^[a-z\d][\w.:-]*$/i;
const certificateFiles = new Set(['public.crt', 'private.key']);
const uploadRemedy =
  "to serve such files, make a bucket and upload them, as by 'mc mirror FOLDER ALIAS/BUCKET'; then move the folders off the volume";
const minioRemedy = `MinIO wrote them; to move in, start s3d on a copy of MinIO's disks that has their folder ${systemFolder}`;

/** Returns a function that searches the volumes, and has a note for each one with such files. */
export function unservedFiles(volumes: readonly string[], search: Search): () => Promise<Note[]> {
  const readers = volumes.map((volume) => {
    const read = sharedReading(() => notesOn(resolve(volume), search));
    return async () => (await read()) ?? [unchecked(volume, 'it does not answer in time')];
  });
  return async () => (await Promise.all(readers.map((read) => read()))).flat();
}

/** Returns the absolute paths among the values of settings, at any depth. */
export function pathsIn(settings: unknown): string[] {
  if (typeof settings === 'string') return settings.startsWith('/') ? [resolve(settings)] : [];
  return typeof settings === 'object' && settings !== null ? Object.values(settings).flatMap(pathsIn) : [];
}

async function notesOn(volume: string, search: Search): Promise<Note[]> {
  try {
    if (await succeeds(lstat(join(volume, systemFolder)), 'ENOENT')) return [];
    const { file, obstacle } = await firstFile(volume, search);
    if (file === undefined) return obstacle === undefined ? [] : [unchecked(volume, obstacle)];
    const problem = visibleText(
      `${volume} has files that are left alone and are not served, such as ${file}`,
    );
    return [{ problem, remedy: fileOfMinio.test(basename(file)) ? minioRemedy : uploadRemedy }];
  } catch (error) {
    return [unchecked(volume, messageOf(error))];
  }
}

function unchecked(volume: string, reason: string): Note {
  return {
    problem: visibleText(`${volume} could not be searched for files that are not served (${reason})`),
    remedy: 'check the disk, and move folders that s3d does not need off it',
  };
}

/** Searches depth first, which finds a file after a few entries however many there are. */
async function firstFile(
  volume: string,
  { besideMinio, used, maxEntries = 5000 }: Search,
): Promise<{ readonly file: string | undefined; readonly obstacle: string | undefined }> {
  let entries = 0;
  let obstacle: string | undefined;
  const visit = async (folder: string): Promise<string | undefined> => {
    const isTop = folder === volume;
    try {
      for await (const entry of await opendir(folder)) {
        if (++entries > maxEntries) {
          // MinIO's leftover files can exceed the limit, and the migration reports them.
          if (!besideMinio) obstacle = `there is none among its first ${maxEntries} entries`;
          break;
        }
        const { name } = entry;
        const path = join(folder, name);
        if (name.startsWith('.') || used.has(path) || (isTop && !bucketLike.test(name))) continue;
        if (entry.isDirectory() || (isTop && entry.isSymbolicLink())) {
          const file = await visit(path);
          if (file !== undefined) return file;
        } else if (!isTop && !certificateFiles.has(name) && !(besideMinio && fileOfMinio.test(name)))
          return path;
      }
    } catch (error) {
      if (!hasCode(error, 'ENOENT', 'ENOTDIR', 'ELOOP')) obstacle = messageOf(error);
    }
    return undefined;
  };
  return { file: await visit(volume), obstacle };
}
