import { isDeepStrictEqual } from 'node:util';
import {
  CorruptRecordError,
  decodeRecord,
  decodeRecordBody,
  encodeRecord,
} from '../../base/bytes/cbor_record.ts';
import { given } from '../../base/given.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import {
  comparisonRow,
  tallyField,
  type ComparePosition,
  type Tally,
} from '../engine/rows/comparison_rows.ts';
import { orderedPrefix } from '../engine/rows/row_keys.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { copyOn, type VersionToQueue } from '../engine/versions/replication_queue.ts';
import { headOf, readTarget } from '../engine/versions/targets.ts';
import type { RemoteVersion } from '../remotes/remote.ts';
import { routesOf, ruleFor, rulesOf, type ReplicationRule } from '../replication_configuration.ts';
import { mapOf, optional } from '../state/fields.ts';
import { compareBytes } from './compare_bytes.ts';
import { emptyTally, recordManual, withPage } from './comparison_results.ts';
import type { ComparePage, CompareRequest, Difference } from './control.ts';
import {
  copyIdOf,
  differingAttributes,
  findCopy,
  isIntact,
  lookAt,
  openDestination,
  type Subject,
} from './destination.ts';
import { asStore, findLocal, queueVersions, versionsIn, type KeyVersion } from './local_versions.ts';
import { forceVersion, sendNotice } from './mend_pair.ts';
import { topOf } from './newer_side.ts';
import { explainOurs, explainTheirs, type Sites, type Verdict } from './second_look.ts';
import { isMisfiled, obstacleTo } from './unfit_keys.ts';

const pageRows = 250;
/** A page ends with the version at which its sample reaches this size. */
const pageSampleBytes = 256 * 1024 ** 2;
const callsAtOnce = 16;
/** A version that changes during each of this many looks is in flight. */
const maxLooks = 3;

interface Cursor extends ComparePosition {
  readonly route: number;
  /** What the route's earlier pages have found. Absent on its first page, and after a page of an earlier release. */
  readonly tally?: Tally;
}

interface Options extends Sites, Pick<CompareRequest, 'mend' | 'force'> {
  /** Whether what is `Verdict.isCertain` is mended also without `mend`. Default: false. */
  readonly mendsCertain?: boolean;
  readonly sampleShare: number;
  /** Called between steps. It waits while clients come first, and throws to end the comparison. */
  readonly proceed: () => Promise<void>;
  /** Returns how many versions are compared at once. */
  readonly lanes: () => number;
}

interface Comparison extends Options {
  readonly rules: readonly ReplicationRule[];
}

interface Finding {
  readonly kind: Difference['kind'];
  /** How mending queues the version. Absent if it must not. `force`: against its removal at a paired site. */
  readonly remedy?: Omit<VersionToQueue, 'key' | 'row'> | 'force';
}

/** `next` is absent after the route's last page. */
type Step = Omit<ComparePage, 'next'> & { readonly next?: ComparePosition };

/** Does the work of `ReplicationControl.compare`. */
export async function comparePage(
  context: EngineContext,
  source: LoadedBucket,
  request: CompareRequest,
): Promise<ComparePage> {
  const { mend, force, sampleShare = 0, signal } = request;
  const routes = routesOf(source);
  const cursor: Cursor = request.cursor === undefined ? { route: 0 } : decodeCursor(request.cursor);
  const route = routes[cursor.route] ?? refuseCursor();
  const destination = await openDestination(context, { route, source, signal });
  const isFirst = (cursor.after ?? cursor.listing) === undefined;
  const before = isFirst ? emptyTally(context, destination.bucketId) : cursor.tally;
  const pacing = { proceed: async () => signal?.throwIfAborted(), lanes: () => callsAtOnce };
  const options = { ...destination, ...pacing, context, route, source, mend, force, sampleShare, signal };
  const { next, ...page } = await compareStep(options, cursor);
  const tally = before?.bucketId === destination.bucketId ? before && withPage(before, page) : undefined;
  if (next === undefined && tally !== undefined) await recordManual(context, route, tally);
  if (next === undefined && cursor.route + 1 === routes.length) return page;
  const fields =
    next === undefined
      ? { route: cursor.route + 1 }
      : { route: cursor.route, ...next, ...given({ tally: tally && tallyField.write(tally) }) };
  return { ...page, next: Buffer.from(encodeRecord(1, fields)).toString('base64url') };
}

/** Compares the page of a route that begins at the position. */
export function compareStep(options: Options, position: ComparePosition): Promise<Step> {
  const comparison = { ...options, rules: rulesOf(options.source, options.route) };
  return (position.listing === undefined ? walkOurs : walkTheirs)(comparison, position);
}

async function walkOurs(comparison: Comparison, position: ComparePosition): Promise<Step> {
  const { context, route, lanes, proceed } = comparison;
  const { versions, next } = await readPage(comparison, position);
  const found = await mapConcurrently(versions, lanes, async (version) => {
    await proceed();
    const { row, verdict, isRead } = await judge(comparison, version);
    const finding = verdict && (await findingOf({ ...comparison, key: version.key, row }, verdict.kind));
    const isQueued = mends(comparison, verdict) && finding?.remedy !== undefined;
    return { key: version.key, row, isRead, ...finding, isQueued };
  });
  const mended = found.filter(({ isQueued }) => isQueued);
  await queueVersions(
    context,
    route,
    mended.flatMap(({ key, row, remedy }) => (remedy === 'force' ? [] : { key, row, ...remedy })),
  );
  for (const { key, row, remedy } of mended)
    if (remedy === 'force')
      await forceVersion(context, { bucket: route.bucket, key, versionId: row.versionId });
  const { destination } = route;
  return {
    compared: versions.length,
    sampled: found.filter(({ isRead }) => isRead).length,
    differences: found.flatMap(({ key, row, kind, isQueued }) =>
      kind === undefined ? [] : [{ destination, key, versionId: row.versionId, kind, isQueued }],
    ),
    next: next === undefined ? { listing: { keyMarker: '' } } : { after: next },
  };
}

function mends({ mend, mendsCertain = false }: Comparison, verdict: Verdict | undefined): boolean {
  return mend || (mendsCertain && verdict?.isCertain === true);
}

type Chosen = KeyVersion & { readonly isSample: boolean };

/** Returns the next versions that the rules select, and draws the sample. */
async function readPage(
  { context, route, rules, sampleShare, takesNotices }: Comparison,
  { after }: ComparePosition,
): Promise<{ readonly versions: Chosen[]; readonly next: Uint8Array | undefined }> {
  const { items, next } = await context.state.scan({
    table: 'versions',
    prefix: orderedPrefix(route.bucket, ''),
    limit: pageRows,
    ...given({ startAfter: after }),
  });
  const { examples = [] } = (await comparisonRow(route).read(context.state))?.last ?? {};
  const isSuspect = ({ key, row }: KeyVersion): boolean =>
    examples.some((one) => one.kind === 'content' && one.key === key && one.versionId === row.versionId);
  const isDrawn = (): boolean =>
    sampleShare > 0 && Buffer.from(context.randomBytes(4)).readUInt32BE() / 2 ** 32 < sampleShare;
  const versions: Chosen[] = [];
  let sampleBytes = 0;
  for (const [at, version] of versionsIn(route.bucket, items).entries()) {
    if (ruleFor(rules, version) === undefined || (version.row.withdrawn !== undefined && !takesNotices))
      continue;
    const isSample = version.row.deleteMarker !== true && (isSuspect(version) || isDrawn());
    versions.push({ ...version, isSample });
    if (isSample) sampleBytes += version.row.sizeBytes;
    if (sampleBytes >= pageSampleBytes) return { versions, next: items[at]?.key };
  }
  return { versions, next };
}

/** Compares a version. Clients and senders work meanwhile, so a difference counts only if the version hasn't changed. */
async function judge(
  comparison: Comparison,
  { key, isSample, ...first }: Chosen,
): Promise<{ row: VersionRow; verdict: Verdict | undefined; isRead: boolean }> {
  const { context, route } = comparison;
  const name = { key, versionId: first.row.versionId };
  let { row } = first;
  for (let looks = 0; looks < maxLooks; looks++) {
    const subject = { ...comparison, key, row };
    const seen = await differenceOf(subject);
    // A change that has failed stays in the queue until its version is sent again.
    const isFinal = seen === undefined || copyOn(route, row)?.status === 'FAILED';
    let verdict = isFinal ? seen && { kind: seen } : await explainOurs(comparison, { key, row }, seen);
    // Both sites can have withdrawn it, and forced mending must find it then too.
    if (row.withdrawn !== undefined) verdict ??= { kind: 'deleted' };
    const isRead = isSample && [undefined, 'attributes', 'hidden', 'newer'].includes(seen);
    const bytes = isRead ? await compareBytes(subject) : 'same';
    if (bytes !== 'same') verdict = bytes === 'changed' ? bytes : { kind: 'content' };
    if (verdict !== 'changed' && (verdict?.kind ?? 'pending') === 'pending') return { row, verdict, isRead };
    const now = (await findLocal(context, { bucket: route.bucket, ...name }))?.version.row;
    if (now === undefined) return { row, verdict: undefined, isRead: false };
    if (verdict !== 'changed' && isDeepStrictEqual(now, row)) return { row, verdict, isRead };
    row = now;
  }
  return { row, verdict: { kind: 'pending' }, isRead: false };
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
  if (
    head !== 'marker' &&
    row.withdrawn === undefined &&
    (await differingAttributes(context, { remote, name, head, row })).length > 0
  )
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
  if (force && subject.takesNotices && ['deleted', 'undeleted', 'ambiguous'].includes(kind))
    return { kind, remedy: 'force' };
  // A replica never replaces a version in another s3d, and takes its place by its time.
  if (isS3d)
    return ['missing', 'hidden', 'undeleted', ...(force ? ['deleted'] : [])].includes(kind)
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

async function walkTheirs(comparison: Comparison, position: ComparePosition): Promise<Step> {
  const { route, remote, lanes, proceed, signal } = comparison;
  const { versions, next } = await remote.listVersions({ ...position.listing, maxKeys: pageRows, signal });
  const { destination } = route;
  const found = await mapConcurrently(versions, lanes, async (version) => {
    await proceed();
    const verdict = await whyOnlyThere(comparison, version);
    if (verdict === undefined) return [];
    const { kind } = verdict;
    const notice = kind === 'undeleted' ? 'withdrawn' : verdict.isCertain === true ? 'lost' : undefined;
    const isQueued =
      notice !== undefined &&
      comparison.takesNotices &&
      mends(comparison, verdict) &&
      (await sendNotice(comparison.context, route, { ...version, notice }));
    return [{ destination, key: version.key, versionId: version.versionId, kind, isQueued }];
  });
  return { compared: 0, sampled: 0, differences: found.flat(), ...(next && { next: { listing: next } }) };
}

/** No index leads from another store's IDs to ours, so there only whole keys count as extra. */
async function whyOnlyThere(comparison: Comparison, name: RemoteVersion): Promise<Verdict | undefined> {
  if (!comparison.rules.some(({ prefix }) => name.key.startsWith(prefix))) return undefined;
  if (comparison.isS3d) return explainTheirs(comparison, name);
  return (await newestIdHere(comparison, name.key)) === undefined ? { kind: 'extra' } : undefined;
}

async function newestIdHere(
  { context, route }: Comparison | Subject,
  key: string,
): Promise<string | undefined> {
  return headOf(await readTarget(context, { ...asStore, bucket: route.bucket, key }))?.row.versionId;
}

function decodeCursor(text: string): Cursor {
  try {
    const [bytes, form] = [Buffer.from(text, 'base64url'), { kind: 'cursor', newest: 1 }];
    const fields = decodeRecord(bytes, form);
    const { tally } = mapOf({ tally: optional(tallyField) }).read(decodeRecordBody(bytes, form), form);
    const markers = fields.optionalMap('listing');
    const listing = markers && {
      keyMarker: markers.text('keyMarker'),
      ...given({ versionIdMarker: markers.optionalText('versionIdMarker') }),
    };
    return {
      route: fields.integer('route'),
      ...given({ after: fields.optionalBytes('after'), listing, tally }),
    };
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
