import { CorruptRecordError, decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { given } from '../../base/given.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { orderedPrefix } from '../engine/rows/row_keys.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { headOf, readTarget } from '../engine/versions/targets.ts';
import type { RemoteName, RemotePage, RemoteVersion } from '../remotes/remote.ts';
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
  differingAttributes,
  isSameVersion,
  lookAt,
  openDestination,
  type Destination,
} from './destination.ts';
import { asStore, findLocal, queueVersions, versionsIn, type KeyVersion } from './local_versions.ts';

const pageRows = 250;
const callsAtOnce = 16;

/** For each route, this store's versions are walked first, and then those of the destination. */
interface Cursor {
  readonly route: number;
  readonly after?: Uint8Array;
  readonly listing?: NonNullable<RemotePage['next']>;
}

interface Comparison extends Destination, Pick<CompareRequest, 'mend' | 'signal'> {
  readonly context: EngineContext;
  readonly route: Route;
  readonly rules: readonly ReplicationRule[];
}

type Step = Omit<ComparePage, 'next'> & { readonly next: Cursor };

/** Does the work of `ReplicationControl.compare`. */
export async function comparePage(
  context: EngineContext,
  source: Bucket,
  request: CompareRequest,
): Promise<ComparePage> {
  const { mend, signal } = request;
  const routes = routesOf(source);
  const cursor = request.cursor === undefined ? { route: 0 } : decodeCursor(request.cursor);
  const route = routes[cursor.route] ?? refuseCursor();
  const destination = await openDestination(context, { route, source, signal });
  const comparison = { ...destination, context, route, rules: rulesOf(source, route), mend, signal };
  const { next, ...page } = await ('listing' in cursor ? walkTheirs : walkOurs)(comparison, cursor);
  if (next.route === routes.length) return page;
  return { ...page, next: Buffer.from(encodeRecord(1, { ...next })).toString('base64url') };
}

async function walkOurs(comparison: Comparison, cursor: Cursor): Promise<Step> {
  const { context, route, rules, mend, isS3d } = comparison;
  const { items, next } = await context.state.scan({
    table: 'versions',
    prefix: orderedPrefix(route.bucket, ''),
    limit: pageRows,
    ...given({ startAfter: cursor.after }),
  });
  const versions = versionsIn(route.bucket, items).filter((version) => ruleFor(rules, version) !== undefined);
  const found = await mapConcurrently(versions, callsAtOnce, async (version) => {
    const kind = await differenceOf(comparison, version);
    if (kind === undefined) return [];
    // A replica never replaces a version in another s3d.
    const canMend = kind !== 'pending' && kind !== 'failed' && !(kind === 'content' && isS3d);
    const copyId = kind === 'attributes' ? copyIdOf(comparison, version) : undefined;
    return [{ ...version, kind, copyId, isQueued: mend && canMend }];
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

function copyIdOf({ route, isS3d }: Comparison, { row }: KeyVersion): string {
  return (isS3d ? undefined : copyOn(route, row)?.versionId) ?? row.versionId;
}

async function differenceOf(
  comparison: Comparison,
  version: KeyVersion,
): Promise<Difference['kind'] | undefined> {
  const { context, route, remote, isS3d, signal } = comparison;
  const { key, row } = version;
  const status = copyOn(route, row)?.status;
  if (status === 'PENDING') return 'pending';
  if (status === 'FAILED') return 'failed';
  const name = { key, versionId: copyIdOf(comparison, version), signal };
  let head = await lookAt(remote, name);
  if (row.deleteMarker === true && !isS3d) head ??= await listedMarker(comparison, name);
  if (head === undefined) return 'missing';
  // Another store computes its own ETags.
  const isSame =
    head === 'marker' || name.versionId === row.versionId
      ? isSameVersion(head, row)
      : head.sizeBytes === row.sizeBytes;
  if (!isSame) return 'content';
  if (!isS3d && (await isHidden(comparison, version))) return 'hidden';
  if (head === 'marker') return undefined;
  return (await differingAttributes(context, { remote, name, head, row })).length > 0
    ? 'attributes'
    : undefined;
}

/** Looks for a marker in the key's listing, because SeaweedFS answers HEAD for it as for a missing version. */
async function listedMarker(
  { remote, signal }: Comparison,
  { key, versionId }: RemoteName,
): Promise<'marker' | undefined> {
  let markers: RemotePage['next'];
  do {
    const { versions, next } = await remote.listVersions({
      ...markers,
      prefix: key,
      maxKeys: pageRows,
      signal,
    });
    if (versions.some((version) => version.key === key && version.versionId === versionId)) return 'marker';
    markers = versions.at(-1)?.key === key ? next : undefined;
  } while (markers !== undefined);
  return undefined;
}

async function isHidden(comparison: Comparison, version: KeyVersion): Promise<boolean> {
  const { remote, signal } = comparison;
  const { key, row } = version;
  if ((await newestIdHere(comparison, key)) !== row.versionId) return false;
  const current = await lookAt(remote, { key, signal });
  if (typeof current !== 'object') return row.deleteMarker !== true;
  return (current.versionId ?? 'null') !== copyIdOf(comparison, version);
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

async function newestIdHere({ context, route }: Comparison, key: string): Promise<string | undefined> {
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
