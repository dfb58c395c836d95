/** Adds what hasn't arrived to the scan behind a listing, as the rows that it will have here. */
import { byteString } from '../../base/bytes/byte_string.ts';
import { given } from '../../base/given.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { ScanPage } from '../../s3db/database.ts';
import type { Listing } from '../engine/migration_source.ts';
import {
  afterAllOf,
  currentKey,
  keyOfCurrent,
  keyOfOrdered,
  orderedPrefix,
  versionKey,
} from '../engine/rows/row_keys.ts';
import { encodeVersion } from '../engine/rows/version_row.ts';
import type { RemotePage } from '../remotes/remote.ts';
import { adoptHistory } from './adoption.ts';
import { newestHere } from './needs.ts';
import { ROWS } from './rows.ts';
import { compareKeys, listHistories, maxPageKeys, readHistory, type History } from './source.ts';
import { hasArrived, storageClassFor, type Transfer } from './transfer.ts';

const readsAtOnce = 32;
/** After this many pages of the source with too few results, a listing returns a short page. */
const maxSourcePages = 100;
/** After this many pages of deleted keys, a common prefix is shown although it may be empty. */
const maxProbePages = 12;

/** A row, or without a value a common prefix. */
interface Entry {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
}

/** What the source adds to a page. */
interface Pending {
  readonly entries: Entry[];
  /** Keys that haven't arrived. Their rows here are incomplete, and are left out. */
  readonly keys: Set<string>;
  /** Row key up to which the source was read. Absent if it was read to its end. */
  readonly end?: Uint8Array;
}

export async function scanMerged(transfer: Transfer, listing: Listing): Promise<ScanPage> {
  const { scan } = listing;
  const pending = await readPending(transfer, listing);
  // Our rows are read last, so that they include every key that counted as arrived.
  const local = await transfer.context.state.scan({ ...scan, limit: scan.limit + 1 });
  const keyOf = scan.table === 'objects' ? keyOfCurrent : keyOfOrdered;
  const [end] = [pending.end, local.next]
    .filter((key) => key !== undefined)
    .sort((a, b) => Buffer.compare(a, b));
  const entries = ordered([
    ...pending.entries,
    ...local.items.filter(({ key }) => !pending.keys.has(keyOf(transfer.bucket.name, key))),
    ...local.prefixes.map((key) => ({ key })),
  ]).filter(({ key }) => end === undefined || Buffer.compare(key, end) <= 0);
  const shown = entries.slice(0, scan.limit);
  const truncated = end !== undefined || entries.length > shown.length;
  return {
    items: shown.flatMap(({ key, value }) => (value === undefined ? [] : [{ key, value }])),
    prefixes: shown.filter(({ value }) => value === undefined).map(({ key }) => key),
    truncated,
    ...given({ next: truncated ? (shown.at(-1)?.key ?? end) : undefined }),
  };
}

function ordered(entries: readonly Entry[]): Entry[] {
  return [...new Map(entries.map((entry) => [byteString(entry.key), entry])).values()].sort((a, b) =>
    Buffer.compare(a.key, b.key),
  );
}

/** Reads the source's versions also for a listing of objects, because SeaweedFS sorts only those. */
async function readPending(transfer: Transfer, listing: Listing): Promise<Pending> {
  const { context, source, bucket } = transfer;
  const { scan, prefix, marker = '' } = listing;
  const delimiter = listing.delimiter === '' ? undefined : listing.delimiter;
  const [prefixKey, lastRowKey] =
    scan.table === 'objects' ? [currentKey, currentKey] : [orderedPrefix, afterAllOf];
  const isInRange = (name: string): boolean => name.startsWith(prefix) && compareKeys(name, marker) > 0;
  const local = await context.state.scan({ ...scan, limit: scan.limit + 1 });
  const localEntries = [...local.items, ...local.prefixes.map((key) => ({ key }))];
  const pending: Pending = { entries: [], keys: new Set() };
  const range = { prefix, keyMarker: marker, ...given({ delimiter }) };
  let pages = 0;
  for await (const page of listHistories(source, {
    ...range,
    maxKeys: Math.min(scan.limit + 16, maxPageKeys),
  })) {
    const histories = page.histories.filter(({ key }) => isInRange(key));
    // SeaweedFS omits the object `dir/` from the versions with this prefix.
    if (pages++ === 0 && prefix.endsWith('/') && isInRange(prefix) && histories[0]?.key !== prefix)
      histories.push(await readHistory(source, prefix));
    await mapConcurrently(histories, readsAtOnce, async (history) => {
      if (history.versions.length === 0 || (await hasArrived(transfer, history.key))) return;
      // The source's history alone would hide what clients wrote before the migration was continued.
      if (
        transfer.migration.isContinued === true &&
        (await newestHere(transfer, history.key)) !== undefined
      ) {
        await adoptHistory(transfer, history);
        return;
      }
      pending.keys.add(history.key);
      const entries = entriesOf(transfer, history, scan);
      const common = commonPrefixOf(history.key, listing);
      if (common === undefined) pending.entries.push(...entries);
      else if (entries.length > 0 && isInRange(common))
        pending.entries.push({ key: prefixKey(bucket.name, common) });
    });
    const prefixes = page.prefixes.filter(isInRange);
    const known = new Set(local.prefixes.map((key) => byteString(key)));
    const unknown = prefixes.filter((name) => !known.has(byteString(prefixKey(bucket.name, name))));
    for (const name of await pendingPrefixes(transfer, unknown, { ...range, table: scan.table }))
      pending.entries.push({ key: prefixKey(bucket.name, name) });
    const end = ordered([
      ...histories
        .filter(({ key }) => key !== prefix)
        .map(({ key }) => ({ key: lastRowKey(bucket.name, key) })),
      ...prefixes.map((name) => ({ key: prefixKey(bucket.name, name) })),
    ]).at(-1)?.key;
    if (page.isLast || end === undefined) continue;
    const found = ordered([...localEntries, ...pending.entries]).filter(
      ({ key }) => Buffer.compare(key, end) <= 0,
    );
    if (found.length > scan.limit || pages >= maxSourcePages) return { ...pending, end };
  }
  return pending;
}

/** Groups the keys of a source that ignores the delimiter, as SeaweedFS does unless it is a slash. */
function commonPrefixOf(key: string, { prefix, delimiter = '' }: Listing): string | undefined {
  const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
  return at < 0 ? undefined : key.slice(0, at + delimiter.length);
}

function entriesOf(
  { context, bucket }: Transfer,
  { key, versions }: History,
  scan: Listing['scan'],
): Entry[] {
  const isOfObjects = scan.table === 'objects';
  const shown = isOfObjects
    ? versions.slice(0, 1).filter(({ deleteMarker }) => !deleteMarker)
    : versions.slice(0, scan.limit + 1);
  return shown.map((version) => {
    const { versionId, mtimeMs, sequence, sizeBytes, etag } = version;
    const value = encodeVersion({
      bucketId: bucket.id,
      contentId: new Uint8Array(),
      owner: bucket.owner,
      isImported: true,
      storageClass: storageClassFor(context, version),
      versionId,
      mtimeMs,
      sequence,
      sizeBytes,
      etag,
      ...(version.deleteMarker ? { deleteMarker: true } : {}),
    });
    return { key: isOfObjects ? currentKey(bucket.name, key) : versionKey(bucket.name, version), value };
  });
}

/** Returns those of the source's common prefixes that have something to show which hasn't arrived. */
async function pendingPrefixes(
  transfer: Transfer,
  prefixes: readonly string[],
  { table, ...range }: { readonly table: Listing['scan']['table']; readonly prefix: string },
): Promise<string[]> {
  if (prefixes.length === 0) return [];
  const { context, migration, source } = transfer;
  // A prefix of versions may have only deleted objects. One listing of objects saves asking for each of them.
  const filled = new Set(
    table === 'versions'
      ? prefixes
      : (await source.bucket.listObjects({ ...range, maxKeys: maxPageKeys, signal: source.signal })).prefixes,
  );
  const isPending = await mapConcurrently(prefixes, readsAtOnce, async (prefix) => {
    const arrived = await context.state.scan({
      table: 'state',
      prefix: ROWS.arrived(migration, prefix).key,
      limit: 1,
    });
    return (filled.has(prefix) && arrived.items.length === 0) || hasPendingKey(transfer, { table, prefix });
  });
  return prefixes.filter((_, at) => isPending[at]);
}

async function hasPendingKey(
  transfer: Transfer,
  { table, prefix }: { readonly table: Listing['scan']['table']; readonly prefix: string },
): Promise<boolean> {
  const { bucket, signal } = transfer.source;
  let next: RemotePage['next'];
  for (let pages = 0; pages < maxProbePages; pages++) {
    const request = { prefix, ...next, maxKeys: pages === 0 ? 16 : maxPageKeys, signal };
    const page = await (table === 'objects' ? bucket.listObjects(request) : bucket.listVersions(request));
    const arrived = await mapConcurrently(page.versions, readsAtOnce, ({ key }) => hasArrived(transfer, key));
    if (arrived.includes(false)) return true;
    next = page.next;
    if (next === undefined) return false;
  }
  return true;
}
