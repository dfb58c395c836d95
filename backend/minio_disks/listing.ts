import type { RemoteListing, RemotePage, RemoteVersion, StoredShards } from '../remotes/remote.ts';
import { fromBytes, toBytes, type FoundVersion, type KeySpace } from './key_space.ts';
import { StoredObject, type ObjectTools } from './stored_object.ts';
import { afterAll, walkKeys, type Walk } from './walk.ts';

const maxPageKeys = 1000;

export interface ListRequest extends RemoteListing {
  readonly bucket: string;
  readonly versionIdMarker?: string;
  readonly isOnlyCurrent: boolean;
}

/** Returns one page of S3's listing of versions or of objects. */
export async function listPage(
  { space, tools }: { readonly space: KeySpace; readonly tools: ObjectTools },
  request: ListRequest,
): Promise<RemotePage> {
  const { bucket, keyMarker = '', versionIdMarker = '', isOnlyCurrent, signal } = request;
  const [prefix, delimiter, marker] = [
    toBytes(request.prefix ?? ''),
    toBytes(request.delimiter ?? ''),
    toBytes(keyMarker),
  ];
  const commonPrefixOf = (position: string): string | undefined => {
    const at =
      delimiter === '' || !position.startsWith(prefix) ? -1 : position.indexOf(delimiter, prefix.length);
    return at < 0 ? undefined : position.slice(0, at + delimiter.length);
  };
  const walk: Walk = {
    bucket,
    prefix,
    signal,
    asksAll: request.withShards,
    first: marker === '' || versionIdMarker !== '' ? marker : `${marker}\0`,
  };
  const listedPrefix = commonPrefixOf(marker);
  if (listedPrefix !== undefined) walk.first = listedPrefix + afterAll;

  const versions: RemoteVersion[] = [];
  const prefixes: string[] = [];
  let next: NonNullable<RemotePage['next']> = { keyMarker };
  const isFull = (): boolean => versions.length + prefixes.length >= Math.min(request.maxKeys, maxPageKeys);
  for await (const history of walkKeys(space, walk)) {
    const { key, versions: found } = isOnlyCurrent ? history : space.remember(bucket, history);
    const common = commonPrefixOf(toBytes(key));
    const files =
      request.withShards === true ? history.places.flatMap((place) => [...place.files.values()]) : [];
    const stamps = files.map(({ stamp }) => stamp);
    // If the marker's version is gone, repeating the others is better than skipping them.
    const start =
      key === keyMarker ? found.findIndex(({ version }) => version.id === versionIdMarker) + 1 : 0;
    for (const one of found.slice(start, isOnlyCurrent ? 1 : undefined)) {
      const { listed, problem } = new StoredObject(one, { bucket, key, tools });
      if (isOnlyCurrent && listed.deleteMarker) break;
      if (isFull()) return { versions, prefixes, next };
      if (common !== undefined) {
        next = { keyMarker: fromBytes(common) };
        prefixes.push(next.keyMarker);
        walk.first = common + afterAll;
        walk.batchKeys = 2;
        break;
      }
      next = isOnlyCurrent ? { keyMarker: key } : { keyMarker: key, versionIdMarker: listed.versionId };
      versions.push({
        ...listed,
        isLatest: one === found[0],
        ...(isOnlyCurrent ? { versionId: 'null' } : {}),
        ...(request.withShards === true && {
          shards: { ...shardsOf(one), stamps, isReadable: problem === undefined },
        }),
      });
    }
  }
  return { versions, prefixes };
}

function shardsOf({ place, version, doubt }: FoundVersion): Omit<StoredShards, 'stamps' | 'isReadable'> {
  const shards = place?.shardsOf(version) ?? { set: '', disks: 0, absent: [], parity: 0, spare: -1 };
  return doubt === undefined ? shards : { ...shards, spare: -1 };
}
