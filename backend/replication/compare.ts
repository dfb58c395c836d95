import { CorruptRecordError, decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { given } from '../../base/given.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { orderedPrefix } from '../engine/rows/row_keys.ts';
import { copyOn, type VersionToQueue } from '../engine/versions/replication_queue.ts';
import { headOf, readTarget } from '../engine/versions/targets.ts';
import type { RemotePage, RemoteVersion } from '../remotes/remote.ts';
import {
  routesOf,
  ruleFor,
  rulesOf,
  type ReplicationRule,
  type Route,
} from '../replication_configuration.ts';
import type { Bucket } from '../requests/buckets.ts';
import type { ComparePage, CompareRequest, Difference } from './control.ts';
import {
  copyIdOf,
  differingAttributes,
  findCopy,
  isIntact,
  lookAt,
  openDestination,
  type Destination,
  type Subject,
} from './destination.ts';
import { asStore, findLocal, queueVersions, versionsIn } from './local_versions.ts';
import { topOf } from './newer_side.ts';
import { isMisfiled, obstacleTo } from './unfit_keys.ts';

const pageRows = 250;
const callsAtOnce = 16;

/** For each route, this store's versions are walked first, and then those of the destination. */
interface Cursor {
  readonly route: number;
  readonly after?: Uint8Array;
  readonly listing?: NonNullable<RemotePage['next']>;
}

interface Comparison extends Destination, Pick<CompareRequest, 'mend' | 'force' | 'signal'> {
  readonly context: EngineContext;
  readonly route: Route;
  readonly rules: readonly ReplicationRule[];
}

interface Finding {
  readonly kind: Difference['kind'];
  /** How mending queues the version. Absent if it must not. */
  readonly remedy?: Omit<VersionToQueue, 'key' | 'row'>;
}

type Step = Omit<ComparePage, 'next'> & { readonly next: Cursor };

/** Does the work of `ReplicationControl.compare`. */
export async function comparePage(
  context: EngineContext,
  source: Bucket,
  request: CompareRequest,
): Promise<ComparePage> {
  const { mend, force, signal } = request;
  const routes = routesOf(source);
  const cursor = request.cursor === undefined ? { route: 0 } : decodeCursor(request.cursor);
  const route = routes[cursor.route] ?? refuseCursor();
  const destination = await openDestination(context, { route, source, signal });
  const comparison = { ...destination, context, route, rules: rulesOf(source, route), mend, force, signal };
  const { next, ...page } = await ('listing' in cursor ? walkTheirs : walkOurs)(comparison, cursor);
  if (next.route === routes.length) return page;
  return { ...page, next: Buffer.from(encodeRecord(1, { ...next })).toString('base64url') };
}

async function walkOurs(comparison: Comparison, cursor: Cursor): Promise<Step> {
  const { context, route, rules, mend } = comparison;
  const { items, next } = await context.state.scan({
    table: 'versions',
    prefix: orderedPrefix(route.bucket, ''),
    limit: pageRows,
    ...given({ startAfter: cursor.after }),
  });
  const versions = versionsIn(route.bucket, items).filter((version) => ruleFor(rules, version) !== undefined);
  const found = await mapConcurrently(versions, callsAtOnce, async (version) => {
    const subject = { ...comparison, ...version };
    const difference = await differenceOf(subject);
    if (difference === undefined) return [];
    const { kind, remedy } = await findingOf(subject, difference);
    return [{ ...version, ...remedy, kind, isQueued: mend && remedy !== undefined }];
  });
  await queueVersions(
    context,
    route,
    found.flat().filter(({ isQueued }) => isQueued),
  );
  const { destination } = route;
  return {
    compared: versions.length,
    differences: found.flat().map(({ key, row, kind, isQueued }) => ({
      destination,
      key,
      versionId: row.versionId,
      kind,
      isQueued,
    })),
    next: { route: cursor.route, ...(next === undefined ? { listing: { keyMarker: '' } } : { after: next }) },
  };
}

async function differenceOf(subject: Subject): Promise<Difference['kind'] | undefined> {
  const { context, route, remote, isS3d, key, row, signal } = subject;
  const copy = copyOn(route, row);
  if (copy?.status === 'PENDING') return 'pending';
  if (copy?.status === 'FAILED' && copy.versionId === undefined) return 'failed';
  const head = await findCopy(subject);
  if (copy?.status === 'FAILED') return head === undefined ? 'missing' : 'failed';
  const name = { key, versionId: copyIdOf(subject), signal };
  const isOriginal = head !== undefined && name.versionId === row.versionId;
  if (!isOriginal && (await obstacleTo(subject)) !== undefined) return 'unfit';
  if (head === undefined) return 'missing';
  if (await isMisfiled(subject, name.versionId)) return 'unfit';
  if (!isIntact(subject, head)) return 'content';
  let isBelowWrite = false;
  if ((await newestIdHere(subject, key)) === row.versionId) {
    const current = await lookAt(remote, { key, signal });
    if (typeof current !== 'object' && row.deleteMarker !== true) return 'hidden';
    isBelowWrite = typeof current === 'object' && (current.versionId ?? 'null') !== name.versionId;
    if (isBelowWrite && !isS3d) return 'hidden';
  }
  if (head !== 'marker' && (await differingAttributes(context, { remote, name, head, row })).length > 0)
    return 'attributes';
  // Another s3d orders versions by their times.
  return isBelowWrite ? 'newer' : undefined;
}

/** Decides whether a difference can be mended without hiding what only the destination knows. */
async function findingOf(subject: Subject & Comparison, kind: Difference['kind']): Promise<Finding> {
  const { route, isS3d, force = false, key, row } = subject;
  if (kind === 'attributes') return { kind, remedy: { copyId: copyIdOf(subject) } };
  // The sender then makes it FAILED, with the reason.
  if (kind === 'unfit') return { kind, remedy: { copyId: copyOn(route, row)?.versionId } };
  // A replica never replaces a version in another s3d, and takes its place by its time.
  if (isS3d)
    return kind === 'missing' || kind === 'hidden'
      ? { kind, remedy: { isRepeat: kind === 'hidden' } }
      : { kind };
  const isInQueue = kind === 'pending' || kind === 'failed';
  if (isInQueue && (!force || copyOn(route, row)?.versionId !== undefined)) return { kind };
  const { topId, isNewerThere, candidates } = await topOf(subject);
  if (force && kind === 'failed' && !isNewerThere && candidates.length > 0)
    return { kind, remedy: { isRepeat: true, mayCover: topId } };
  if (!isNewerThere) return isInQueue ? { kind } : { kind, remedy: { isRepeat: true } };
  const twin = candidates.find(({ etag, deleteMarker }) => deleteMarker || etag === row.etag);
  // The sender takes such a version as the copy, and writes nothing.
  if (!force && twin !== undefined && (kind === 'missing' || twin.versionId === topId))
    return { kind, remedy: { isRepeat: true } };
  return {
    kind: (await newestIdHere(subject, key)) === row.versionId ? 'newer' : kind,
    ...(force ? { remedy: { isRepeat: true, mayCover: topId } } : {}),
  };
}

async function walkTheirs(comparison: Comparison, cursor: Cursor): Promise<Step> {
  const { route, remote, signal } = comparison;
  const { versions, next } = await remote.listVersions({ ...cursor.listing, maxKeys: pageRows, signal });
  const extra = await mapConcurrently(versions, callsAtOnce, (version) => isExtra(comparison, version));
  const { destination } = route;
  return {
    compared: 0,
    differences: versions
      .filter((_, at) => extra[at])
      .map(({ key, versionId }) => ({ destination, key, versionId, kind: 'extra', isQueued: false })),
    next: next === undefined ? { route: cursor.route + 1 } : { route: cursor.route, listing: next },
  };
}

/** No index leads from another store's IDs to ours, so there only whole keys count as extra. */
async function isExtra(comparison: Comparison, { key, versionId }: RemoteVersion): Promise<boolean> {
  const { context, route, rules, isS3d } = comparison;
  if (!rules.some(({ prefix }) => key.startsWith(prefix))) return false;
  const here = await (isS3d
    ? findLocal(context, { bucket: route.bucket, key, versionId })
    : newestIdHere(comparison, key));
  return here === undefined;
}

async function newestIdHere(
  { context, route }: Comparison | Subject,
  key: string,
): Promise<string | undefined> {
  return headOf(await readTarget(context, { ...asStore, bucket: route.bucket, key }))?.row.versionId;
}

function decodeCursor(text: string): Cursor {
  try {
    const fields = decodeRecord(Buffer.from(text, 'base64url'), { kind: 'cursor', newest: 1 });
    const markers = fields.optionalMap('listing');
    const listing = markers && {
      keyMarker: markers.text('keyMarker'),
      ...given({ versionIdMarker: markers.optionalText('versionIdMarker') }),
    };
    return { route: fields.integer('route'), ...given({ after: fields.optionalBytes('after'), listing }) };
  } catch (error) {
    if (error instanceof CorruptRecordError) refuseCursor();
    throw error;
  }
}

function refuseCursor(): never {
  return refuse(
    'InvalidArgument',
    'The cursor is invalid, or the rules have changed. Compare from the start.',
  );
}
