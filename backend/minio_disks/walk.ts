/** Walks the folders of a bucket in the order of their keys. Positions have one character for each byte. */
import type { ErasureSet } from './erasure_set.ts';
import { asUnreadable, damaged } from './errors.ts';
import { fromBytes, isPath, type FoundKey, type KeySpace, type Name } from './key_space.ts';
import { legacyVersion } from './xl_meta.ts';

/** Keys are read ahead in batches, which grow to this size. */
const maxBatchKeys = 64;

/** Sorts after all keys that begin with what it is appended to. */
export const afterAll = '\xff';

export interface Walk {
  readonly bucket: string;
  readonly prefix: string;
  /** Least position that is wanted. The caller may raise it between two keys. */
  first: string;
  readonly signal: AbortSignal | undefined;
}

interface Folder {
  /** Empty, or with a slash at its end. */
  readonly path: string;
  readonly sets: readonly ErasureSet[];
}

/** Yields the keys that have versions. A folder that can't be read is yielded as a key with a doubt. */
export async function* walkKeys(space: KeySpace, walk: Walk): AsyncGenerator<FoundKey> {
  const { prefix } = walk;
  if (walk.first < prefix) walk.first = prefix;
  const path = prefix.slice(0, prefix.lastIndexOf('/') + 1);
  if (path !== '' && !isPath(fromBytes(path.slice(0, -1)))) return;
  // This key lies beside the folder, and not in it.
  if (path !== '' && walk.first === path) {
    const found = await space.read(walk.bucket, fromBytes(path));
    if (found.versions.length > 0) yield found;
  }
  yield* walkFolder(space, walk, { path, sets: space.sets });
}

async function* walkFolder(space: KeySpace, walk: Walk, { path, sets }: Folder): AsyncGenerator<FoundKey> {
  const isPast = (): boolean =>
    walk.first >= (path.length > walk.prefix.length ? path : walk.prefix) + afterAll;
  if (isPast()) return;
  const first = walk.first.startsWith(path) ? walk.first.slice(path.length) : '';
  // The keys in the folder `a` come after `a-b`. So folders wait here for their turn, the next one last.
  const waiting: Folder[] = [];
  for (let at = 1; at < first.length && first[at - 1] !== '/'; at++) {
    const name = first.slice(0, at);
    if (first.charAt(at) <= '/' && (path + name).startsWith(walk.prefix) && isPath(fromBytes(name)))
      waiting.push({ path: `${path}${name}/`, sets });
  }
  async function* foldersBefore(position: string): AsyncGenerator<FoundKey> {
    for (let next = waiting.at(-1); next !== undefined && next.path < position; next = waiting.at(-1)) {
      waiting.pop();
      yield* walkInner(space, walk, next);
    }
  }

  const names = space.names(fromBytes(`${walk.bucket}/${path}`.slice(0, -1)), { first, sets });
  for await (const batch of batchesOf(names, (name) => (path + name).startsWith(walk.prefix))) {
    walk.signal?.throwIfAborted();
    const wanted = batch.filter(({ name }) => `${path}${name}/${afterAll}` > walk.first);
    for (const { position, found, below } of await Promise.all(
      wanted.map((name) => visit(space, { walk, path }, name)),
    )) {
      if (waiting.length > 0) yield* foldersBefore(position);
      if (found.versions.length > 0 && position >= walk.first) yield found;
      if (below.length > 0) waiting.push({ path: `${position}/`, sets: below });
    }
    if (isPast()) return;
  }
  yield* foldersBefore(afterAll);
}

async function* walkInner(space: KeySpace, walk: Walk, folder: Folder): AsyncGenerator<FoundKey> {
  try {
    yield* walkFolder(space, walk, folder);
  } catch (error) {
    const doubt = damaged(`the keys in this folder are unknown: ${asUnreadable(error).message}`);
    // A name of its own, because the folder's name may be a key too.
    const position = folder.path + unknownKeys;
    if (position >= walk.first)
      yield { key: fromBytes(position), versions: [{ version: legacyVersion(), doubt }], places: [] };
  }
}

/** Last part of the key that stands for the keys of a folder that can't be read. */
export const unknownKeys = '(unreadable folder)';

/** Reads an entry as a key, and finds the sets in which it may be a folder with more keys. */
async function visit(
  space: KeySpace,
  { walk, path }: { readonly walk: Walk; readonly path: string },
  { name, sets }: Name,
): Promise<{ position: string; found: FoundKey; below: readonly ErasureSet[] }> {
  const position = path + name;
  const found = await space.read(walk.bucket, fromBytes(position), sets);
  let below = name.endsWith('/') ? [] : sets;
  for (const place of found.places)
    if (below.length > 0 && (await place.isLeaf())) below = below.filter((set) => set !== place.set);
  return { position, found, below };
}

async function* batchesOf(
  names: AsyncIterable<Name>,
  isWanted: (name: string) => boolean,
): AsyncGenerator<Name[]> {
  let batch: Name[] = [];
  let size = 2;
  for await (const entry of names) {
    if (!isWanted(entry.name)) break;
    if (batch.push(entry) < size) continue;
    yield batch;
    [batch, size] = [[], Math.min(2 * size, maxBatchKeys)];
  }
  yield batch;
}
