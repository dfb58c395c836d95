import type { Keyring } from '../../backend/content/encryption/keyring.ts';
import { decodeWrapped } from '../../backend/content/encryption/transit/wrapped_key.ts';
import { isArchiveId } from '../../backend/state/archive_ids.ts';
import { decodeLocator, encodeLocator, type ContentLayout } from '../../backend/distributed/locator.ts';
import { decodeMembers, membersKey } from '../../backend/distributed/members/members.ts';
import { shardLength } from '../../backend/distributed/stripes.ts';
import { filledPartitions, repairRows } from '../../backend/distributed/transfer/repair_rows.ts';
import { retiredKey } from '../../backend/distributed/transfer/retired_rows.ts';
import { decodeContent, encodeContent, type ContentRow } from '../../backend/engine/rows/content_row.ts';
import { isContentKey, keyOfOrdered } from '../../backend/engine/rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../../backend/engine/rows/version_row.ts';
import type { FreedSince } from '../../backend/migration/disks/before_freeing.ts';
import { deleteRow } from '../../backend/state/state_rows.ts';
import { ownText } from '../../base/files/text_file.ts';
import { given } from '../../base/given.ts';
import { writeOffline } from '../../s3db/cluster/offline_state.ts';
import type { Operation, ScanPage } from '../../s3db/database.ts';
import type { StateMachine } from '../../s3db/state/state_machine.ts';
import type { SurvivingNode } from './host.ts';
import { intactShards, ShardCursor, type FoundShard } from './shard_cursor.ts';
import { isFileLocator, type FormerFiles } from '../../backend/distributed/former_files.ts';
import { filesNode } from '../../backend/files_node.ts';
import { ContentDamagedError, ContentMissingError, type Locator } from '../../backend/data_store.ts';
import { endStream } from '../../base/async/owned_stream.ts';

/** Reads the metadata that is being recovered. */
export type Rows = Pick<StateMachine, 'get' | 'scan'>;

export interface Unreadable {
  readonly bucket: string;
  readonly key: string;
  readonly version_id: string;
  readonly reason: string;
}

export interface ContentCounts {
  /** Contents that are stored in shards or files, and those of them of which anything was found. */
  sharded: number;
  found: number;
  /** Contents that are readable only with shards on other nodes than the metadata said. */
  moved: number;
  /** Contents in a tier, at the source of a migration or in files on another host, which aren't checked. */
  remote: number;
  versions: number;
  unreadable: number;
}

interface CheckOptions {
  readonly nodes: readonly SurvivingNode[];
  /** Content that the store has kept from the filesystem backend. Undefined unless this host has its disk. */
  readonly files?: FormerFiles | undefined;
  readonly keyring: Pick<Keyring, 'has'>;
  readonly freed: FreedSince;
  /** Whether all shards are read. Otherwise, a node's index is believed unless the shard waits for repair. */
  readonly readsShards: boolean;
  readonly onUnreadable: (versions: readonly Unreadable[]) => Promise<void>;
  readonly onProgress: (rows: number) => void;
}

/** The reason for each content that can't be read. It may not fit into memory. No replica gets a reserved table. */
const lostTable = 's3db-unreadable';
const rowsPerPage = 1000;

/** Names the versions that can't be read with these nodes and keys, and corrects the places of shards that have moved. */
export async function checkContent(state: StateMachine, options: CheckOptions): Promise<ContentCounts> {
  const counts: ContentCounts = { sharded: 0, found: 0, moved: 0, remote: 0, versions: 0, unreadable: 0 };
  const hasLoss = await markLost(state, { ...options, counts });
  // The rows before these are second copies of delete markers, and an index.
  for await (const items of pagesOf(state, 'versions', Uint8Array.of(2))) {
    const versions = items
      .map(({ key, value }) => ({ key, row: decodeVersion(value) }))
      .filter(({ row }) => row.deleteMarker !== true);
    counts.versions += versions.length;
    options.onProgress(items.length);
    if (!hasLoss) continue;
    const contents = await state.getMany(
      versions.map(({ row }) => ({ table: 'objects', key: row.contentId })),
    );
    const own = await state.getMany(versions.map(({ row }) => ({ table: lostTable, key: row.contentId })));
    const unreadable: Unreadable[] = [];
    for (const [at, { key, row }] of versions.entries()) {
      const reason = own[at] ?? (await lostPart(state, contents[at]));
      if (reason !== undefined) unreadable.push(unreadableOf({ key, row }, ownText(reason)));
    }
    counts.unreadable += unreadable.length;
    if (unreadable.length > 0) await options.onUnreadable(unreadable);
  }
  return counts;
}

export function unreadableOf(
  { key, row }: { readonly key: Uint8Array; readonly row: VersionRow },
  reason: string,
): Unreadable {
  const bucket = ownText(key.subarray(0, key.indexOf(0)));
  return { bucket, key: keyOfOrdered(bucket, key), version_id: row.versionId, reason };
}

/** Returns why content can't be decrypted; undefined if it can. */
export function lackOfKey({ sealed }: ContentRow, keyring: Pick<Keyring, 'has'>): string | undefined {
  const { under, wrapped } = sealed?.key ?? {};
  if (under === undefined || keyring.has({ ...under, vaultKey: wrapped && decodeWrapped(wrapped)?.vaultKey }))
    return undefined;
  return `the encryption key '${under.id}' is missing`;
}

async function lostPart(
  state: StateMachine,
  content: Uint8Array | undefined,
): Promise<Uint8Array | undefined> {
  const parts = content && decodeContent(content).parts;
  if (parts === undefined) return undefined;
  const reasons = await state.getMany(parts.map(({ contentId }) => ({ table: lostTable, key: contentId })));
  return reasons.find((reason) => reason !== undefined);
}

/** Compares the content rows with the nodes. Both are sorted by content ID, so each is read once. */
async function markLost(
  state: StateMachine,
  options: CheckOptions & { readonly counts: ContentCounts },
): Promise<boolean> {
  const { counts, keyring } = options;
  const cursor = new ShardCursor(await withoutRemoved(state, options.nodes));
  const levels = [...(await filledPartitions(state)).keys()];
  let hasLoss = false;
  for await (const items of pagesOf(state, 'objects')) {
    const operations: Operation[] = [];
    const lose = (key: Uint8Array, reason: string): void => {
      operations.push({ type: 'put', table: lostTable, key, value: Buffer.from(reason) });
      hasLoss = true;
    };
    const queued = await queuedShards(state, { items, levels });
    for (const [at, { key, value }] of items.entries()) {
      if (!isContentKey(key) || isArchiveId(key)) continue;
      const row = decodeContent(value);
      const lack = lackOfKey(row, keyring) ?? (row.remote && options.freed.lackOf(row.remote));
      if (lack !== undefined) lose(key, lack);
      if (row.remote !== undefined) counts.remote++;
      const lostFile = row.locator && (await checkFile(row.locator, options));
      if (lostFile !== undefined) lose(key, lostFile);
      const content = row.locator && decodeLocator(row.locator);
      if (content === undefined || content.sizeBytes === 0) continue;
      const listed = (await cursor.shardsOf(key)).filter(
        ({ stat }) => stat.sizeBytes === shardLength(content),
      );
      // A node still lists a shard that was found damaged.
      const isInDoubt = listed.some(({ stat }) => queued[at]?.includes(stat.index));
      const shards = options.readsShards || isInDoubt ? await intactShards(listed) : listed;
      counts.sharded++;
      if (listed.length > 0) counts.found++;
      const distinct = new Set(shards.map(({ stat }) => stat.index)).size;
      const inPlace = shards.filter(({ node, stat }) => content.placement[stat.index] === node.id);
      if (distinct < content.data)
        lose(key, `${distinct} of the ${content.data} shards that it needs were found`);
      else if (inPlace.length < content.data) {
        operations.push(...relocation(row, { content, shards: [...inPlace, ...shards] }));
        counts.moved++;
      }
    }
    await writeOffline(state, operations);
    options.onProgress(items.length);
  }
  return hasLoss;
}

/** Returns why content that is a file can't be read. */
async function checkFile(
  locator: Locator,
  { files, nodes, readsShards, counts }: CheckOptions & { readonly counts: ContentCounts },
): Promise<string | undefined> {
  if (!isFileLocator(locator)) return undefined;
  if (!nodes.some(({ id }) => id === filesNode))
    return `it is a file on the disk of node ${filesNode}, which was not found`;
  if (files === undefined) {
    counts.remote++;
    return undefined;
  }
  counts.sharded++;
  try {
    const stream = await files.read(locator);
    if (readsShards) for await (const _ of stream);
    else await endStream(stream);
    counts.found++;
    return undefined;
  } catch (error) {
    if (error instanceof ContentMissingError) return 'its file is missing';
    if (error instanceof ContentDamagedError) return 'its file is damaged';
    throw error;
  }
}

/** Returns for each row the shards that wait in these levels of the repair queue. */
async function queuedShards(
  state: StateMachine,
  { items, levels }: Pick<ScanPage, 'items'> & { readonly levels: readonly number[] },
): Promise<number[][]> {
  const queued = items.map((): number[] => []);
  for (const level of levels) {
    const prefix = repairRows.at(Buffer.of(level)).key;
    const values = await state.getMany(
      items.map(({ key }) => ({ table: 'state', key: Buffer.concat([prefix, key]) })),
    );
    for (const [at, value] of values.entries())
      if (value !== undefined) queued[at]?.push(...repairRows.decode(value).missing);
  }
  return queued;
}

/** Returns the operations that make the row name the first shard that was found of each index. */
function relocation(
  row: ContentRow,
  { content, shards }: { readonly content: ContentLayout; readonly shards: readonly FoundShard[] },
): Operation[] {
  const { contentId } = content;
  const placement = content.placement.map(
    (id, index) => shards.find(({ stat }) => stat.index === index)?.node.id ?? id,
  );
  const locator = encodeLocator({ ...content, placement, layout: content.layout + 1 });
  return [
    { type: 'put', table: 'objects', key: contentId, value: encodeContent({ ...row, locator }) },
    // The shard may be the old copy of one that moved to a lost disk. It must not be deleted any more.
    ...placement.flatMap((node, index) =>
      node === null || node === content.placement[index]
        ? []
        : deleteRow(retiredKey({ contentId, index, node })),
    ),
  ];
}

/** A gateway reads nothing from a node that has left the cluster. */
async function withoutRemoved(
  state: StateMachine,
  nodes: readonly SurvivingNode[],
): Promise<SurvivingNode[]> {
  const row = await state.get('state', membersKey);
  const members = row === undefined ? [] : decodeMembers(row).members;
  return nodes.filter((node) => members.find(({ id }) => id === node.id)?.state !== 'removed');
}

export async function* pagesOf(
  state: Rows,
  table: string,
  after?: Uint8Array,
): AsyncGenerator<ScanPage['items']> {
  let startAfter = after;
  do {
    const page = await state.scan({
      table,
      prefix: new Uint8Array(0),
      limit: rowsPerPage,
      ...given({ startAfter }),
    });
    yield page.items;
    startAfter = page.next;
  } while (startAfter !== undefined);
}
