/** Walks the folders of a bucket in the order of their keys. Positions have one character for each byte. */
import { peeksInside, type Asking } from './erasure_set.ts';
import { asUnreadable, damaged } from './errors.ts';
import { folderOf, fromBytes, type Among, type FoundKey, type KeySpace, type Name } from './key_space.ts';
import { isPath } from './paths.ts';
import { legacyVersion } from './xl_meta.ts';

/** Keys are read ahead in batches, which grow to this size. */
const maxBatchKeys = 64;

/** Sorts after all keys that begin with what it is appended to. */
export const afterAll = '\xff';

export interface Walk extends Asking {
  readonly bucket: string;
  readonly prefix: string;
  /** Least position that is wanted. The caller may raise it between two keys. */
  first: string;
  /** Number of keys that are read next. A caller who skips keys resets it. */
  batchKeys?: number;
  readonly signal: AbortSignal | undefined;
}

interface Folder {
  /** Empty, or with a slash at its end. */
  readonly path: string;
  readonly among: Among;
}

/** Yields the keys that have versions. A folder that can't be read is yielded as a key with a doubt. */
export async function* walkKeys(space: KeySpace, walk: Walk): AsyncGenerator<FoundKey> {
  const { prefix } = walk;
  if (walk.first < prefix) walk.first = prefix;
  const path = prefix.slice(0, prefix.lastIndexOf('/') + 1);
  if (path !== '' && !isPath(fromBytes(path.slice(0, -1)))) return;
  // This key lies beside the folder, and not in it.
  if (path !== '' && walk.first === path) {
    const found = await space.read(walk.bucket, fromBytes(path), { asksAll: walk.asksAll });
    if (found.versions.length > 0) yield found;
  }
  yield* walkFolder(space, walk, { path, among: space.everywhere });
}

async function* walkFolder(space: KeySpace, walk: Walk, { path, among }: Folder): AsyncGenerator<FoundKey> {
  const isPast = (): boolean =>
    walk.first >= (path.length > walk.prefix.length ? path : walk.prefix) + afterAll;
  if (isPast()) return;
  const first = walk.first.startsWith(path) ? walk.first.slice(path.length) : '';
  // The keys in the folder `a` come after `a-b`. So folders wait here for their turn, the next one last.
  const waiting: Folder[] = [];
  for (let at = 1; at < first.length && first[at - 1] !== '/'; at++) {
    const name = first.slice(0, at);
    if (first.charAt(at) <= '/' && (path + name).startsWith(walk.prefix) && isPath(fromBytes(name)))
      waiting.push({
        path: `${path}${name}/`,
        among: new Map([...among].map(([set, peeks]) => [set, peeksInside(peeks, fromBytes(name))])),
      });
  }
  async function* foldersBefore(position: string): AsyncGenerator<FoundKey> {
    for (let next = waiting.at(-1); next !== undefined && next.path < position; next = waiting.at(-1)) {
      waiting.pop();
      yield* walkInner(space, walk, next);
    }
  }

  const names = space.names(fromBytes(`${walk.bucket}/${path}`.slice(0, -1)), { first, among });
  for await (const batch of batchesOf(names, { walk, path })) {
    walk.signal?.throwIfAborted();
    const wanted = batch.filter(({ name }) => `${path}${name}/${afterAll}` > walk.first && name !== '/');
    for (const { position, found, below } of await Promise.all(
      wanted.map((name) => visit(space, { walk, path, among }, name)),
    )) {
      if (waiting.length > 0) yield* foldersBefore(position);
      if (found.versions.length > 0 && position >= walk.first) yield found;
      if (below.size > 0) waiting.push({ path: `${position}/`, among: below });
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
  { walk, path, among }: Folder & { readonly walk: Walk },
  entry: Name,
): Promise<{ position: string; found: FoundKey; below: Among }> {
  const { name, sets } = entry;
  const { asksAll } = walk;
  const position = path + name;
  const key = fromBytes(position);
  const peeked = await Promise.all(
    sets.map(async (set) => {
      const known = peeksInside(among.get(set) ?? [], folderOf(fromBytes(name)));
      return [set, await set.peek(`${walk.bucket}/${folderOf(key)}`, { known, asksAll })] as const;
    }),
  );
  const found = await space.read(walk.bucket, key, { among: new Map(peeked), asksAll });
  const below = peeked.filter(([set, peeks]) => !name.endsWith('/') && set.foldersIn(peeks)?.length !== 0);
  if (found.versions.length === 0 && below.length === 0) entry.forget();
  return { position, found, below: new Map(below) };
}

async function* batchesOf(
  names: AsyncIterable<Name>,
  { walk, path }: { readonly walk: Walk; readonly path: string },
): AsyncGenerator<Name[]> {
  let batch: Name[] = [];
  for await (const entry of names) {
    if (!(path + entry.name).startsWith(walk.prefix)) break;
    if (batch.push(entry) < (walk.batchKeys ?? 2)) continue;
    walk.batchKeys = Math.min(2 * batch.length, maxBatchKeys);
    yield batch;
    batch = [];
  }
  yield batch;
}
