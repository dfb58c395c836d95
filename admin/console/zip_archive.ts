import { coveringPrefixes } from '../../base/text/covering_prefixes.ts';
import type { ReplyStream } from '../../s3/http/reply.ts';
import { ConsoleError } from './requests.ts';
import { ZipPaths } from './zip_paths.ts';
import type { SourceObject, ZipSource } from './zip_source.ts';

/**
 * Limits of one zip, whose directory is in memory until its end. The library writes ZIP64 records for sizes and offsets, but
 * not for the number of entries, so that must stay below 65,535.
 */
const limits = { objects: 50_000, filesAndFolders: 100_000, keyBytes: 8 * 1024 ** 2 };
/** The range of a zip's dates, less a day for time zones. */
const firstDateMs = Date.UTC(1980, 0, 2);
const lastDateMs = Date.UTC(2107, 11, 30);

/** Names are relative to `prefix`. */
export interface Selection {
  readonly prefix: string;
  readonly objects: readonly string[];
  readonly folders: readonly string[];
}

export interface ZipEntry extends SourceObject {
  /** It ends with a slash for a folder. */
  readonly path: string;
}

/**
 * Returns the entries of a zip. It tries the right to read each selected object, and the first one of each folder.
 * @throws HttpError
 */
export async function zipEntries(
  source: Pick<ZipSource, 'list' | 'head'>,
  { prefix, objects, folders }: Selection,
): Promise<ZipEntry[]> {
  const entries = new Map<string, ZipEntry>();
  const paths = new ZipPaths();
  let keyBytes = 0;
  const add = (object: SourceObject): void => {
    const { key } = object;
    const isFolder = isFolderMarker(object);
    if (entries.has(key) || (isFolder && key === prefix)) return;
    entries.set(key, { ...object, path: paths.add(key.slice(prefix.length), { isFolder }) });
    keyBytes += Buffer.byteLength(key);
    if (entries.size > limits.objects)
      throw tooLarge(`at most ${limits.objects.toLocaleString('en')} objects`);
    if (paths.size > limits.filesAndFolders || keyBytes > limits.keyBytes)
      throw tooLarge('at most 100,000 files and folders, and 8 MiB of names');
  };
  for (const name of new Set(objects)) add(await source.head(prefix + name));
  for (const name of coveringPrefixes(folders)) {
    let isTried = false;
    for await (const object of source.list(prefix + name)) {
      add(object);
      if (isTried || isFolderMarker(object)) continue;
      await source.head(object.key);
      isTried = true;
    }
  }
  if (entries.size === 0) throw new ConsoleError('InvalidArgument', 'there are no objects to put into a zip');
  return [...entries.values()];
}

/** Returns the zip, which reads one object at a time and only as fast as it is read itself. Nothing is compressed. */
export async function zipOf(
  source: Pick<ZipSource, 'content'>,
  entries: readonly ZipEntry[],
): Promise<ReplyStream & { readonly sizeBytes: number }> {
  const { makeZip, predictLength } = await import('client-zip');
  const described = entries.map((entry) => {
    const lastModified = new Date(Math.min(Math.max(entry.modified.getTime(), firstDateMs), lastDateMs));
    const folder = { name: entry.path, lastModified };
    return { entry, file: isFolderMarker(entry) ? folder : { ...folder, size: entry.sizeBytes } };
  });
  function* files() {
    for (const { entry, file } of described)
      yield 'size' in file ? { ...file, input: source.content(entry) } : file;
  }
  async function* stream(): AsyncGenerator<Uint8Array> {
    // Cancelling would only throw into the library's generators. The source's signal closes the open object.
    yield* makeZip(files()).values({ preventCancel: true });
  }
  return { stream: stream(), sizeBytes: Number(predictLength(described.map(({ file }) => file))) };
}

function isFolderMarker({ key, sizeBytes }: SourceObject): boolean {
  return key.endsWith('/') && sizeBytes === 0;
}

function tooLarge(limit: string): Error {
  return new ConsoleError(
    'InvalidArgument',
    `one zip can hold ${limit}; download smaller folders, or use an S3 client`,
  );
}
