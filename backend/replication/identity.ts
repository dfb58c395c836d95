/** Tells whether a route's names still lead to the bucket that has its copies. */
import { given } from '../../base/given.ts';
import { essential } from '../../s3db/database.ts';
import type { EngineContext } from '../engine/context.ts';
import {
  identityRow,
  progressRow,
  recheckRow,
  type Identity,
  type Witness,
} from '../engine/rows/replication_rows.ts';
import { orderedPrefix } from '../engine/rows/row_keys.ts';
import { copyOn, mintEpoch } from '../engine/versions/replication_queue.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import { RemoteError } from '../remotes/remote.ts';
import { replicationOf, rulesOf, type Route } from '../replication_configuration.ts';
import type { Bucket } from '../requests/buckets.ts';
import { tryBatch } from '../state/state_rows.ts';
import { forgetVerdict } from './comparison_results.ts';
import { lookAt, openDestination, type Destination } from './destination.ts';
import { versionsIn } from './local_versions.ts';
import { updateProgress } from './status.ts';

/** Both old and new copies are kept as witnesses, because rules and people delete different ones. */
const witnessesPerEnd = 4;
const sampleRows = 250;
const samplePrefixes = 4;
const attempts = 5;

export interface KnownDestination extends Destination {
  /** Undefined if the route has ended. */
  readonly generation: string | undefined;
  /** Number of further copies that `addWitness` takes. */
  wantedWitnesses: number;
}

interface Request {
  readonly route: Route;
  readonly source: Bucket;
  readonly signal: AbortSignal;
}

type Asked = Destination & Pick<Request, 'signal'>;

/** The witnesses of the same bucket. `unclear`: the copies are gone, but rules or people may have deleted them. */
type Verdict = readonly Witness[] | 'replaced' | 'unclear';

/**
 * Opens the destination. If it isn't the bucket that has the route's copies, starts the walk that corrects their records.
 * @throws RemoteError
 */
export async function recognizeDestination(
  context: EngineContext,
  request: Request,
): Promise<KnownDestination> {
  const { state, remotes } = context;
  const { route } = request;
  const place = identityRow(route);
  for (let attempt = 0; attempt < attempts; attempt++) {
    const [stored, progress] = await Promise.all([place.find(state), progressRow(route).find(state)]);
    const endpoint = await remotes.endpointOf?.(route.remote);
    const destination = await openDestination(context, request);
    if (progress === undefined)
      return { ...destination, generation: stored?.row.generation, wantedWitnesses: 0 };
    const asked = { ...destination, ...request, endpoint, hasSent: progress.row.lastSuccessMs !== undefined };
    const verdict = await (stored === undefined
      ? judgeFirst(context, asked)
      : judgeKnown(context, stored.row, {
          ...asked,
          wasGone: progress.row.refusal?.includes('NoSuchBucket') === true,
        }));
    const isReplaced = typeof verdict === 'string';
    const witnesses = isReplaced ? [] : verdict;
    const generation = isReplaced || stored === undefined ? mintEpoch(context) : stored.row.generation;
    // Until then, the sites of a pair could have different current versions that no comparison reported.
    const isUpgraded = destination.takesNotices && stored?.row.takesNotices !== true;
    if (
      generation !== stored?.row.generation ||
      endpoint !== stored.row.endpoint ||
      isUpgraded ||
      witnesses.length < stored.row.witnesses.length
    ) {
      const { bucketId, isS3d } = destination;
      const takesNotices = destination.takesNotices ? true : undefined;
      const created = isS3d ? undefined : await creationDate(context, request);
      const running = await recheckRow(route).read(state);
      const resendsAll = verdict === 'replaced' ? stored !== undefined : running?.resendsAll === true;
      const sendsNothing = verdict === 'unclear' && (running === undefined || running.sendsNothing === true);
      const isStored = await tryBatch(state, {
        conditions: [place.unchanged(stored), { table: 'state', key: progress.key, exists: true }, essential],
        operations: [
          place.put({ generation, witnesses, ...given({ endpoint, bucketId, created, takesNotices }) }),
          ...(isUpgraded ? await forgetVerdict(context, route) : []),
          ...(isReplaced ? [recheckRow(route).put({ epoch: generation, resendsAll, sendsNothing })] : []),
        ],
      });
      if (!isStored) continue;
    }
    // What the former destination refused is tried at once.
    if (isReplaced || (progress.row.refusal ?? '') !== '')
      await updateProgress(context, route, { epoch: mintEpoch(context), refusal: '' });
    const wantedWitnesses = destination.isS3d ? 0 : Math.max(1, witnessesPerEnd - witnesses.length);
    return { ...destination, generation, wantedWitnesses };
  }
  throw new Error('the record of the destination keeps changing');
}

/** Remembers a copy as a sign of its bucket, if more of them are wanted. */
export async function addWitness(
  { state }: EngineContext,
  destination: KnownDestination,
  { route, signal, ...witness }: Witness & Omit<Request, 'source'>,
): Promise<void> {
  if (witness.versionId === NULL_VERSION || destination.wantedWitnesses === 0) return;
  destination.wantedWitnesses--;
  const before = (await identityRow(route).read(state))?.witnesses ?? [];
  // The bucket may have been replaced just before this copy was written.
  const isSame = await hasAny({ ...destination, signal }, before).catch((error: unknown) => {
    // A later copy does as well, and this one must still be recorded as sent.
    if (error instanceof RemoteError) return false;
    throw error;
  });
  if (isSame === false) return;
  const change = (row: Identity | undefined): Identity | undefined => {
    if (row === undefined || row.generation !== destination.generation) return undefined;
    const all = [...row.witnesses.filter(({ versionId }) => versionId !== witness.versionId), witness];
    return { ...row, witnesses: all.toSpliced(witnessesPerEnd, all.length - 2 * witnessesPerEnd) };
  };
  await identityRow(route).update(state, { change, attempts, conditions: [essential] });
}

/** Returns some of the recorded copies. */
export async function sampleCopies({ state }: EngineContext, { route, source }: Request): Promise<Witness[]> {
  const prefixes = [...new Set(rulesOf(source, route).map(({ prefix }) => prefix))];
  const pages = await Promise.all(
    prefixes
      .slice(0, samplePrefixes)
      .map((prefix) =>
        state.scan({ table: 'versions', prefix: orderedPrefix(route.bucket, prefix), limit: sampleRows }),
      ),
  );
  const copies = pages
    .flatMap(({ items }) => versionsIn(route.bucket, items))
    .sort((a, b) => b.row.mtimeMs - a.row.mtimeMs)
    .flatMap(({ key, row }) => {
      const versionId = copyOn(route, row)?.versionId ?? NULL_VERSION;
      return versionId === NULL_VERSION || row.deleteMarker === true ? [] : [{ key, versionId }];
    });
  return copies.slice(0, 2 * witnessesPerEnd);
}

async function judgeKnown(
  context: EngineContext,
  known: Identity,
  asked: Asked & Request & { endpoint: string | undefined; wasGone: boolean },
): Promise<Verdict> {
  if (asked.bucketId !== known.bucketId) return 'replaced';
  const hasWitness = asked.isS3d || (await hasAny(asked, known.witnesses));
  if (hasWitness === true) return known.witnesses;
  if (asked.wasGone || asked.endpoint !== known.endpoint) return 'replaced';
  // Some stores change this date with a bucket's settings, so it counts only without a witness.
  const created = known.created && (await creationDate(context, asked));
  if (created !== undefined && created !== known.created) return 'replaced';
  if (hasWitness === undefined) return known.witnesses;
  return created === undefined ? 'unclear' : [];
}

/** Judges a new route, or one of an earlier release. There only the versions' records can tell. */
async function judgeFirst(
  context: EngineContext,
  asked: Asked & Request & { hasSent: boolean },
): Promise<Verdict> {
  // The bucket may have replicas from a site that the last pairing has replaced.
  if (asked.source.createdMs < (replicationOf(asked.source)?.pairedMs ?? 0)) return 'replaced';
  const copies = await sampleCopies(context, asked);
  // An earlier route may have left records outside the sample, which a wider rule would later trust.
  if (copies.length === 0 && !asked.hasSent && (await needsRecheck(context, asked))) return 'replaced';
  if ((await hasAny(asked, copies)) !== false) return copies;
  return asked.hasSent ? 'unclear' : 'replaced';
}

/** Returns undefined if the remote doesn't list the destination. */
async function creationDate(
  { remotes }: EngineContext,
  { route, signal }: Request,
): Promise<string | undefined> {
  try {
    const store = await remotes.bucket({ remote: route.remote, bucket: '' });
    const { text } = await store.send({ method: 'GET', signal });
    const entry = text.split('<Bucket>').find((one) => one.includes(`<Name>${route.destination}</Name>`));
    return /<CreationDate>([^<]{1,40})</.exec(entry ?? '')?.[1];
  } catch (error) {
    if (error instanceof RemoteError && !error.isTransient) return undefined;
    throw error;
  }
}

/** Returns whether the bucket may have recorded copies on the route that no walk asks for. */
async function needsRecheck({ state }: EngineContext, { route, source }: Request): Promise<boolean> {
  // A new route with existing objects has that walk from its start.
  if (rulesOf(source, route).some((rule) => rule.existingObjects === true)) return false;
  const prefix = orderedPrefix(route.bucket, '');
  const { items, truncated } = await state.scan({ table: 'versions', prefix, limit: sampleRows });
  return (
    truncated ||
    versionsIn(route.bucket, items).some(({ row }) => copyOn(route, row)?.versionId !== undefined)
  );
}

/** Returns whether the destination has one of the copies. Undefined if there is none that may be asked for. */
async function hasAny({ remote, signal }: Asked, copies: readonly Witness[]): Promise<boolean | undefined> {
  let answer: false | undefined;
  for (const copy of copies.toReversed()) {
    try {
      if (typeof (await lookAt(remote, { ...copy, signal })) === 'object') return true;
      answer = false;
    } catch (error) {
      if (!(error instanceof RemoteError && error.status === 403)) throw error;
    }
  }
  return answer;
}
