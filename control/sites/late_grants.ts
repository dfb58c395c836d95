/**
 * A bucket's new grant waits for what its site had queued before. Otherwise this site would open an object that a client
 * had deleted or replaced there just to keep it private.
 */
import type { Pair } from '../../backend/engine/paired_buckets.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import {
  backfillRow,
  queueEntries,
  queuePrefix,
  recheckRow,
} from '../../backend/engine/rows/replication_rows.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { readProgress } from './progress.ts';
import type { AnswerOf, BodyOf, OtherSite } from './protocol.ts';

/** Of a longer queue, the rest counts as older. */
const maxEntries = 20_000;

/** Answers the call `owes`. */
export async function readDebt(
  engine: EngineContext,
  pair: Pair,
  asked: BodyOf<'owes'>,
): Promise<AnswerOf<'owes'>> {
  // The walk for a new life of the other site is stored before that life.
  const { otherLife } = await readProgress(engine.state, pair);
  return { isOwed: await hasOlderEntries(engine, pair, asked), lifeSinceMs: otherLife.sinceMs };
}

/** Returns whether this site was restored, and may still have versions in the bucket that clients have deleted since. */
export async function isRecovering(engine: EngineContext, pair: Pair, bucket: string): Promise<boolean> {
  const { life } = await readProgress(engine.state, pair);
  return life.sinceMs > 0 && hasOlderEntries(engine, pair, { bucket, beforeMs: 0 });
}

/** Returns whether a grant that the other site has made by `beforeMs` must wait. */
export async function isEarly(
  engine: EngineContext,
  { pair, other, ...asked }: BodyOf<'owes'> & { readonly pair: Pair; readonly other: OtherSite },
): Promise<boolean> {
  try {
    const { isOwed, lifeSinceMs } = await other.call('owes', asked);
    const { life } = await readProgress(engine.state, pair);
    return isOwed || lifeSinceMs !== life.sinceMs || (await isRecovering(engine, pair, asked.bucket));
  } catch (error) {
    // An earlier release can't tell, and the grant would wait for ever.
    if (error instanceof RemoteError) return !error.message.includes('older release');
    throw error;
  }
}

/** A version that is refused doesn't count, because it may never arrive. `health` warns of it. */
async function hasOlderEntries(
  { state }: EngineContext,
  { remote }: Pair,
  { bucket, beforeMs }: BodyOf<'owes'>,
): Promise<boolean> {
  const route = { bucket, remote, destination: bucket };
  for (const walk of [recheckRow(route), backfillRow(route)])
    if (await state.exists('state', walk.key)) return true;
  let count = 0;
  for await (const { row } of queueEntries.withKey(queuePrefix(route)).scan(state)) {
    if (row.failure?.isRefusal === true) continue;
    if (row.isCatchingUp === true || row.queuedMs <= beforeMs || ++count > maxEntries) return true;
  }
  return false;
}
