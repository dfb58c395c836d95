import { given } from '../../../base/given.ts';
import type {
  Bucket,
  BucketInfo,
  BucketPage,
  BucketRequest,
  BucketSetting,
  CreateBucketRequest,
  ListBucketsRequest,
  Owner,
} from '../../backend.ts';
import type { Batch, Condition, Operation } from '../../../s3db/database.ts';
import { undoSwitch } from '../../state/undo_switch.ts';
import { deletedBuckets } from '../rows/undo_rows.ts';
import { storedAt } from '../store_time.ts';
import { changeSettings, loadSettings, type LoadedBucket } from '../bucket_settings.ts';
import { isEncryptedAtRest } from '../content/protection.ts';
import { checkBucketName } from './bucket_names.ts';
import { versionedByPairAfter } from './pair_versioning.ts';
import { pairRow, settingsOfPair } from '../paired_buckets.ts';
import { routesOf } from '../../replication_configuration.ts';
import { progressRow } from '../rows/replication_rows.ts';
import { changeSchedules, mintEpoch, restartRoutes } from '../versions/replication_queue.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { mintId } from '../ids.ts';
import { isHeldByMigration } from '../migration_source.ts';
import { endStrandedUploads, finishEndedBucket, endedBucket } from './ended_buckets.ts';
import { noDeletionsWait } from './waiting_deletions.ts';
import { bucketKey, currentKey, orderedPrefix } from '../rows/row_keys.ts';
import { decodeBucket, encodeBucket, type BucketRow } from '../rows/bucket_row.ts';
import { bucketUnchanged, findBucket, readBucket, rowUnchanged } from '../read_bucket.ts';
import { marksOfNewBucket } from '../watches/marks.ts';
import { tellOfBucket } from '../watches/rows.ts';
import { scanPages } from '../../state/state_rows.ts';

/** Region in which, as in S3, creating a bucket again succeeds if the caller already owns it. */
const forgivingRegion = 'us-east-1';
const bucketsPerScan = 1000;

/** Bucket from the configuration. It is created at the start if it doesn't exist. */
export interface ConfiguredBucket {
  readonly name: string;
  readonly owner: Owner;
  readonly public: boolean;
  /** Directory whose plain files the bucket serves, if any. */
  readonly pathname?: string;
}

export async function createBucket(
  context: EngineContext,
  request: CreateBucketRequest,
): Promise<BucketInfo> {
  checkBucketName(request.bucket);
  return commit(context, async (round) => {
    const existing = await findBucket(context, request.bucket);
    if (existing !== undefined) {
      return { conditions: [], operations: [], result: answerExisting(context, request, existing.row) };
    }
    await context.migration.source?.checkAbsent?.(request.bucket);
    const empty = await newBucket(context, {
      name: request.bucket,
      owner: request.owner,
      region: request.region,
      public: false,
    });
    const marks = await marksOfNewBucket(context, empty, round);
    const pairing = await pairingOfNewBucket(context, empty.name);
    const { places, operations } = changeSettings(empty, [
      ...(request.settings ?? []),
      ...pairing.settings,
      marks.setting,
    ]);
    const isVersionedByPair = versionedByPairAfter(empty, pairing.settings, request.settings ?? []);
    const row = {
      ...empty,
      settingPlaces: places,
      sendsDeletions: pairing.sendsDeletions,
      isVersionedByPair,
      ...(empty.undo && {
        undo: { ...empty.undo, ...given({ windowMs: await formerWindow(context, empty) }) },
      }),
    };
    const key = bucketKey(request.bucket);
    return {
      conditions: [...(await nothingThere(context, empty)), ...marks.conditions, ...pairing.conditions],
      operations: [
        ...operations,
        ...pairing.operations,
        ...marks.operations,
        { type: 'put', table: 'buckets', key, value: encodeBucket(row) },
      ],
      result: infoOf(row),
    };
  });
}

/** A client that deletes its bucket and creates it again must not end the window that an operator has set. */
async function formerWindow(
  { state }: EngineContext,
  { name, owner }: BucketRow,
): Promise<number | undefined> {
  const deleted = await Array.fromAsync(deletedBuckets(name).scan(state), ({ row }) => row);
  const [last] = deleted
    .filter(({ bucket }) => bucket.owner.id === owner.id)
    .sort((a, b) => b.endedMs - a.endedMs);
  const windowMs = last?.bucket.undo?.windowMs;
  return windowMs === 0 ? undefined : windowMs;
}

interface Pairing extends Batch {
  /** They replace those that the bucket was given. */
  readonly settings: readonly [BucketSetting, string][];
  readonly sendsDeletions: boolean;
}

export const noPairing: Pairing = { settings: [], sendsDeletions: false, conditions: [], operations: [] };

/** Returns what pairs a bucket from its first moment, so that no write misses the other site or the fence. */
export async function pairingOfNewBucket(context: EngineContext, name: string): Promise<Pairing> {
  const pair = await pairRow.find(context.state);
  const conditions = [pairRow.unchanged(pair)];
  if (pair === undefined || pair.row.isEnding === true) return { ...noPairing, conditions };
  const settings = settingsOfPair(pair.row, name);
  const configured = { name, settings: new Map(settings) };
  const operations = [
    ...routesOf(configured).map((route) => progressRow(route).put({ epoch: mintEpoch(context) })),
    ...changeSchedules(context, { name, settings: new Map() }, configured),
  ];
  return { settings, sendsDeletions: pair.row.deleteVersions, conditions, operations };
}

function answerExisting(context: EngineContext, request: CreateBucketRequest, row: BucketRow): BucketInfo {
  const details = { BucketName: request.bucket };
  if (row.owner.id !== request.owner.id) {
    refuse(
      'BucketAlreadyExists',
      'The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again.',
      details,
    );
  }
  if (context.region === forgivingRegion && request.mustBeNew !== true) return infoOf(row);
  return refuse(
    'BucketAlreadyOwnedByYou',
    'Your previous request to create the named bucket succeeded and you already own it.',
    details,
  );
}

/**
 * Creates a bucket from the configuration, or updates `public` of an existing one.
 * @throws BackendError BucketAlreadyExists when another account owns it
 */
export async function ensureBucket(context: EngineContext, configured: ConfiguredBucket): Promise<void> {
  checkBucketName(configured.name);
  const key = bucketKey(configured.name);
  await commit(context, async (round) => {
    const existing = await findBucket(context, configured.name);
    if (existing !== undefined && existing.row.owner.id !== configured.owner.id) {
      refuse(
        'BucketAlreadyExists',
        `The bucket ${configured.name} of the configuration belongs to another account.`,
      );
    }
    if (existing === undefined) {
      const empty = await newBucket(context, { ...configured, region: context.region });
      const marks = await marksOfNewBucket(context, empty, round);
      const pairing =
        configured.pathname === undefined ? await pairingOfNewBucket(context, empty.name) : noPairing;
      const { places, operations } = changeSettings(empty, [...pairing.settings, marks.setting]);
      const value = encodeBucket({
        ...empty,
        settingPlaces: places,
        sendsDeletions: pairing.sendsDeletions,
        isVersionedByPair: versionedByPairAfter(empty, pairing.settings),
      });
      return {
        conditions: [...(await nothingThere(context, empty)), ...marks.conditions, ...pairing.conditions],
        operations: [
          ...operations,
          ...pairing.operations,
          ...marks.operations,
          { type: 'put', table: 'buckets', key, value },
        ],
        result: undefined,
      };
    }
    const value = encodeBucket({ ...existing.row, public: configured.public });
    const same = existing.row.public === configured.public;
    return {
      conditions: [rowUnchanged('buckets', key, existing)],
      operations: same ? [] : [{ type: 'put' as const, table: 'buckets', key, value }],
      result: undefined,
    };
  });
}

/**
 * Ends the public access of buckets that an earlier configuration made public and this one doesn't name. Only the
 * configuration can make a bucket public in this way, so nothing else would end it.
 */
export async function endPublicAccess(
  context: EngineContext,
  configured: readonly ConfiguredBucket[],
): Promise<void> {
  const names = new Set(configured.map(({ name }) => name));
  const pages = scanPages(context.state, { table: 'buckets', prefix: bucketKey(''), limit: bucketsPerScan });
  for await (const { items } of pages) {
    for (const { value } of items) {
      const bucket = decodeBucket(value);
      if (!bucket.public || names.has(bucket.name)) continue;
      await makePrivate(context, bucket.name);
      context.logger.warn(
        { bucket: bucket.name },
        'the bucket is no longer public, because the configuration does not name it any more',
      );
    }
  }
}

async function makePrivate(context: EngineContext, bucket: string): Promise<void> {
  await commit(context, async () => {
    const found = await findBucket(context, bucket);
    if (found === undefined) return { conditions: [], operations: [], result: undefined };
    const value = encodeBucket({ ...found.row, public: false });
    return {
      conditions: [bucketUnchanged(found)],
      operations: [{ type: 'put' as const, table: 'buckets', key: found.key, value }],
      result: undefined,
    };
  });
}

/**
 * Returns the conditions for a new bucket: no bucket and no uploads exist under its name. Ends the uploads of a deleted
 * bucket first.
 */
export async function nothingThere(
  context: EngineContext,
  { name: bucket, undo }: BucketRow,
): Promise<Condition[]> {
  await endStrandedUploads(context, bucket);
  return [
    rowUnchanged('buckets', bucketKey(bucket), undefined),
    // If undo has been turned on meanwhile, that has missed this bucket.
    ...(undo === undefined ? [undoSwitch.unchanged(undefined)] : []),
    {
      table: 'multipart',
      prefix: orderedPrefix(bucket, ''),
      empty: true,
      guard: { table: 'buckets', key: bucketKey(bucket) },
    },
  ];
}

export async function newBucket(
  context: EngineContext,
  bucket: Pick<BucketRow, 'name' | 'owner' | 'region' | 'public'>,
): Promise<BucketRow> {
  return {
    id: mintId(context),
    name: bucket.name,
    owner: bucket.owner,
    region: bucket.region,
    public: bucket.public,
    createdMs: Math.floor(context.clock()),
    showsAtRest: true,
    settingPlaces: new Map(),
    ...((await undoSwitch.read(context.state)) && { undo: { sinceMs: 0 } }),
  };
}

export async function headBucket(context: EngineContext, request: BucketRequest): Promise<Bucket> {
  const { row } = await readBucket(context, request);
  const bucket = {
    ...infoOf(row),
    settings: row.settings,
    ...given({ isVersionedByPair: row.isVersionedByPair }),
  };
  return row.showsAtRest === true && isEncryptedAtRest(context, row.name)
    ? { ...bucket, isEncryptedAtRest: true }
    : bucket;
}

/**
 * Deletes a bucket without objects and versions, in one batch that requires it to be empty. Uploads in progress don't
 * prevent this. They are ended only after the bucket is deleted, so a refused deletion ends no upload.
 * @throws BackendError BucketNotEmpty, NoSuchBucket
 */
export async function deleteBucket(context: EngineContext, request: BucketRequest): Promise<void> {
  const objects = currentKey(request.bucket, '');
  const ordered = orderedPrefix(request.bucket, '');
  const deleted = await commit(context, async () => {
    const bucket = await readBucket(context, request);
    const isMoving = bucket.row.settings.has('migration');
    const endMigration = isMoving ? context.migration.source?.endWithBucket : undefined;
    if (isMoving && (endMigration === undefined || isHeldByMigration(bucket.row, context.dialect()))) {
      refuse('BucketNotEmpty', 'The bucket is being migrated. Finish or cancel its migration first.', {
        BucketName: request.bucket,
      });
    }
    const [anyObject, anyVersion] = await Promise.all([
      context.state.scan({ table: 'objects', prefix: objects, limit: 1 }),
      context.state.scan({ table: 'versions', prefix: ordered, limit: 1 }),
    ]);
    if (anyObject.items.length + anyVersion.items.length > 0) {
      refuse('BucketNotEmpty', 'The bucket you tried to delete is not empty', { BucketName: request.bucket });
    }
    const ending = await endMigration?.(bucket.row, request.signal);
    const guard = { table: 'buckets', key: bucket.key };
    return {
      conditions: [
        { ...guard, equals: bucket.bytes },
        { table: 'objects', prefix: objects, empty: true, guard },
        { table: 'versions', prefix: ordered, empty: true, guard },
        ...(await noDeletionsWait(context, bucket)),
        ...(ending?.conditions ?? []),
      ],
      operations: [
        ...(ending?.operations ?? []),
        ...changeSettings(bucket.row, everySettingGone(bucket.row)).operations,
        { type: 'delete', table: 'buckets', key: bucket.key },
        endedBucket(bucket.row).put({}),
        ...keepBucket(context, bucket.row),
        ...restartRoutes(context, bucket.row, undefined),
        ...tellOfBucket(context, bucket.row, 'BucketRemoved:*'),
      ],
      freesSpace: true,
      result: bucket.row,
    };
  });
  try {
    await finishEndedBucket(context, endedBucket(deleted).key);
  } catch (error) {
    context.logger.warn(
      { err: error, bucket: deleted.name },
      'could not end all uploads of a deleted bucket; the garbage collector will end them',
    );
  }
}

/** Returns the row from which an undo brings the bucket back. Expiry needs it too, even if the window is off. */
function keepBucket(context: EngineContext, row: LoadedBucket): Operation[] {
  if (row.undo === undefined) return [];
  const endedMs = Math.floor(context.clock());
  const settings = [...row.settings].map(([name, text]) => ({ name, text }));
  const bucket = { ...row, settingPlaces: new Map() };
  return [
    deletedBuckets(row.name)
      .at(row.id)
      .put({ bucket, settings, endedMs, ...storedAt(context, endedMs) }),
  ];
}

function everySettingGone(bucket: BucketRow): [BucketSetting, undefined][] {
  return [...bucket.settingPlaces.keys()].map((name) => [name, undefined]);
}

/** Lists the buckets of one account or of all, ordered by name. */
export async function listBuckets(context: EngineContext, request: ListBucketsRequest): Promise<BucketPage> {
  if (request.maxBuckets < 1) return { buckets: [] };
  const prefix = bucketKey(request.prefix ?? '');
  const buckets: BucketPage['buckets'][number][] = [];
  let startAfter = request.startAfter === undefined ? undefined : bucketKey(request.startAfter);
  for (;;) {
    const page = await context.state.scan({
      table: 'buckets',
      prefix,
      limit: bucketsPerScan,
      ...given({ startAfter }),
    });
    for (const { value } of page.items) {
      const row = decodeBucket(value);
      if (row.owner.id !== request.owner.id && request.ofAllOwners !== true) continue;
      const last = buckets.at(-1);
      if (last !== undefined && buckets.length >= request.maxBuckets) return { buckets, next: last.name };
      if (request.withSettings !== true) {
        buckets.push(infoOf(row));
        continue;
      }
      const settings = await loadSettings(context, row);
      // If a setting has changed since the scan, the bucket is read again. It may be gone by then.
      const now = settings === undefined ? (await findBucket(context, row.name))?.row : { ...row, settings };
      if (now !== undefined) buckets.push({ ...infoOf(now), settings: now.settings });
    }
    if (page.next === undefined) return { buckets };
    startAfter = page.next;
  }
}

function infoOf(row: BucketRow): BucketInfo {
  return {
    name: row.name,
    owner: row.owner,
    createdMs: row.createdMs,
    region: row.region,
    public: row.public,
  };
}
