/** What one s3d tells another about a version, beyond what S3 can say. */
import { given } from '../../base/given.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { parseJson } from '../../base/parsing/json.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { pairBeganMs, termsOf } from '../engine/paired_buckets.ts';
import { contentOf } from '../engine/content/find_content.ts';
import type { EngineContext } from '../engine/context.ts';
import { headObject } from '../engine/objects/get_object.ts';
import { readBucket } from '../engine/read_bucket.ts';
import { isAbout, removalRow, type Removal } from '../engine/rows/comparison_rows.ts';
import {
  backfillRow,
  deletionsOfKey,
  entriesOfKey,
  identityRow,
  queueEntries,
  recheckRow,
} from '../engine/rows/replication_rows.ts';
import { versionKey } from '../engine/rows/row_keys.ts';
import { copyOn, isWaiting, wasThere } from '../engine/versions/replication_queue.ts';
import { existingObject, headOf, readTarget } from '../engine/versions/targets.ts';
import { BackendError } from '../errors.ts';
import { RemoteError, type RemoteBucket, type RemoteName } from '../remotes/remote.ts';
import {
  isPaired,
  mayDeleteVersions,
  routesOf,
  ruleFor,
  rulesOf,
  type Route,
} from '../replication_configuration.ts';
import type { Bucket } from '../requests/buckets.ts';
import type { DescribeVersionRequest, VersionQuestion } from '../requests/foreign.ts';
import { boolean, mapOf, oneOf, optional, text } from '../state/fields.ts';
import { describedObject, type DescribedObject } from './described_object.ts';
import { asStore, findLocal, type KeyVersion } from './local_versions.ts';
import { DESCRIBE_HEADER, encodeQuestion, probeAnswer } from './protocol.ts';

const maxParts = 10_000;

export interface Description {
  /** Absent if the site has no such version. */
  readonly versionId?: string;
  /** Whether it is the marker of a lifecycle rule, and names the version that it has expired. */
  readonly isExpiry?: boolean;
  /** What the site has yet to send to the one that asks. */
  readonly owes?: 'version' | 'attributes' | 'deletion';
  /** Who has removed the version, if the site has a record for it. */
  readonly removedBy?: Removal['by'];
  /** Whether its rule passes on a client's deletion of the version. */
  readonly sendsDeletions?: boolean;
  /** Whether a client's deletion has left the version there as a withdrawn one. */
  readonly isWithdrawn?: boolean;
  /** Whether anything of the key waits in its queue for the one that asks. */
  readonly isBusy?: boolean;
  /** Present if it was asked for, the site owes the version, and the version can be read without a client's key. */
  readonly object?: DescribedObject;
}

const description = mapOf<Description>({
  versionId: optional(text),
  isExpiry: optional(boolean),
  owes: optional(oneOf(['version', 'attributes', 'deletion'])),
  removedBy: optional(oneOf(['client', 'rule'])),
  sendsDeletions: optional(boolean),
  isWithdrawn: optional(boolean),
  isBusy: optional(boolean),
  object: optional(describedObject),
});

/**
 * Asks another s3d about a version, or without an ID about the key's newest one, which may be a marker.
 * @returns undefined if the store doesn't know the question, as before release 0.16
 * @throws RemoteError
 */
export async function askAbout(
  remote: RemoteBucket,
  {
    source,
    signal,
    ...name
  }: RemoteName & Pick<VersionQuestion, 'etag' | 'wantsObject'> & { readonly source: Bucket },
): Promise<Description | undefined> {
  const terms = isPaired(source) ? termsOf(source) : undefined;
  const question = encodeQuestion({
    ...name,
    asker: { bucket: source.name, id: probeAnswer(source), ...given({ terms }) },
  });
  const answer = await remote.send({
    method: 'GET',
    query: { versioning: '' },
    headers: { [DESCRIBE_HEADER]: question },
    signal,
  });
  if (answer.headers[DESCRIBE_HEADER] !== '1') return undefined;
  try {
    return description.read(parseJson(answer.text), { kind: 'description' });
  } catch (error) {
    const message = `the other site's description of a version is invalid: ${messageOf(error)}`;
    throw new RemoteError(message, { code: 'InvalidAnswer', isTransient: false });
  }
}

/** Does the work of `Backend.describeVersion`. It never asks another site. */
export async function describeVersion(
  context: EngineContext,
  request: DescribeVersionRequest,
): Promise<string> {
  const { found, version } = await describe(context, request);
  // Rights are those of the moment after the reads, and may depend on the version's tags.
  const { row } = await readBucket(context, {
    bucket: request.bucket,
    authorize: (bucket) => request.authorize(bucket, version && existingObject(version.key, version.row)),
  });
  // The asker would answer a read by its own settings.
  const { object: _, ...withoutObject } = found;
  const isShown = (request.asker.terms ?? termsOf(row)) === termsOf(row);
  // The client of remotes takes an answer with `<Error>` in it for a failure.
  return JSON.stringify(description.write(isShown ? found : withoutObject)).replaceAll('<', '\\u003c');
}

async function describe(
  context: EngineContext,
  request: DescribeVersionRequest,
): Promise<{ readonly found: Description; readonly version?: KeyVersion }> {
  const { key, versionId, etag } = request;
  const bucket = (await readBucket(context, { ...asStore, bucket: request.bucket })).row;
  const route = await routeTo(context, bucket, request.asker);
  // A walk moves on only after it has queued the versions, so its position is read before them.
  const owes = route && (await debtsOf(context, bucket, route));
  const name = { ...asStore, bucket: bucket.name, key };
  // A notice ends only after it has had its effect, so the queue is read before the version too.
  const busy = route !== undefined && (await isKeyBusy(context, route, key)) ? { isBusy: true } : {};
  const stored =
    versionId === undefined
      ? headOf(await readTarget(context, name))
      : (await findLocal(context, { ...name, versionId }))?.version;
  if (stored === undefined) {
    if (versionId === undefined) return { found: busy };
    return { found: { ...busy, ...(await removalOf(context, { bucket, route, key, versionId, etag })) } };
  }
  if (stored.row.withdrawn !== undefined && (etag ?? stored.row.etag) === stored.row.etag)
    return { found: { ...busy, removedBy: 'client', isWithdrawn: true } };
  const version = { key, row: stored.row };
  const debt = owes?.(version);
  const isWanted = request.wantsObject === true && debt === 'version';
  const object = isWanted ? await objectOf(context, request, version) : undefined;
  const isExpiry = stored.row.expired !== undefined;
  return {
    version,
    found: { ...busy, versionId: stored.row.versionId, isExpiry, ...given({ owes: debt, object }) },
  };
}

/** Returns whether a version, a deletion or a notice of the key is in the route's queue. */
export async function isKeyBusy({ state }: EngineContext, route: Route, key: string): Promise<boolean> {
  return (await state.scan({ table: 'state', prefix: entriesOfKey(route, key), limit: 1 })).items.length > 0;
}

/** Returns what this store knows of a version that it lacks. */
export async function removalOf(
  { state }: EngineContext,
  name: Pick<Removal, 'key' | 'versionId'> & {
    readonly bucket: LoadedBucket;
    readonly route: Route | undefined;
    readonly etag?: string | undefined;
  },
): Promise<Description> {
  const { bucket, route, key, versionId, etag } = name;
  const record = await removalRow(bucket.id, name).read(state);
  const removedBy =
    record !== undefined &&
    (etag === undefined || isAbout(record, { versionId, etag })) &&
    record.atMs >= (await pairBeganMs(state))
      ? record.by
      : undefined;
  if (removedBy !== 'client' || route === undefined) return given({ removedBy });
  const sendsDeletions = mayDeleteVersions(rulesOf(bucket, route), key);
  for await (const { row } of queueEntries.withKey(deletionsOfKey(route, key)).scan(state)) {
    if (row.versionId === versionId && row.failure?.isRefusal !== true)
      return { removedBy, sendsDeletions, owes: 'deletion' };
  }
  return { removedBy, sendsDeletions };
}

async function routeTo(
  { state }: EngineContext,
  bucket: Bucket,
  asker: DescribeVersionRequest['asker'],
): Promise<Route | undefined> {
  const route = routesOf(bucket).find(({ destination }) => destination === asker.bucket);
  if (route === undefined) return undefined;
  // A route that has never reached its destination knows only its name.
  const { bucketId = asker.id } = (await identityRow(route).read(state)) ?? {};
  return bucketId === asker.id ? route : undefined;
}

/** Returns a function that tells what of a version is in the route's queue, or will be put there by a running walk. */
async function debtsOf(
  { state }: EngineContext,
  bucket: Bucket,
  route: Route,
): Promise<(version: KeyVersion) => Description['owes']> {
  const [backfill, recheck] = await Promise.all([
    backfillRow(route).read(state),
    recheckRow(route).read(state),
  ]);
  return ({ key, row }) => {
    const copy = copyOn(route, row);
    if (isWaiting(copy)) return copy?.versionId === undefined ? 'version' : 'attributes';
    const rule = ruleFor(rulesOf(bucket, route), { key, row });
    const wasSent = wasThere(bucket, route, row);
    const walk = wasSent ? recheck : backfill;
    if (rule === undefined || walk === undefined) return undefined;
    const rowKey = versionKey(bucket.name, { ...row, key });
    if (walk.after !== undefined && Buffer.compare(rowKey, walk.after) <= 0) return undefined;
    const isWanted = !wasSent
      ? rule.existingObjects === true && row.replication !== 'REPLICA'
      : recheck?.sendsNothing !== true && (recheck?.resendsAll === true || rule.existingObjects === true);
    return isWanted ? 'version' : undefined;
  };
}

async function objectOf(
  context: EngineContext,
  { bucket, isFromSite }: DescribeVersionRequest,
  { key, row }: KeyVersion,
): Promise<DescribedObject | undefined> {
  // An overtaken version arrives below a marker.
  if (row.deleteMarker === true || row.isOvertaken === true) return undefined;
  if ((await contentOf(context, row.contentId))?.row.sse?.type === 'customer') return undefined;
  try {
    const parts = { after: 0, max: maxParts };
    const head = await headObject(context, { ...asStore, bucket, key, versionId: row.versionId, parts });
    if (isFromSite !== true) return head;
    const storageClass = head.isInTier === true ? undefined : row.storageClass;
    return { ...head, original: { owner: row.owner, ...given({ acl: row.acl, storageClass }) } };
  } catch (error) {
    if (error instanceof BackendError && error.code === 'NoSuchVersion') return undefined;
    throw error;
  }
}
