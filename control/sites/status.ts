/** What operators see of a pair. */
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { holdTexts } from '../../backend/engine/place.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { remoteRows } from '../../backend/remotes/remote_rows.ts';
import { readableDuration } from '../../base/text/durations.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import { ControlRefusedError } from '../refused_error.ts';
import { unreachedWarning } from './address_proof.ts';
import { partAdvice } from './late_rights.ts';
import type { SitePair, SiteState } from './shapes.ts';
import { agreeOn, hasCaughtUp, isQueueComplete, type Meeting, type OwnSite } from './own_site.ts';
import { readProgress } from './progress.ts';
import { askForSendable, type Sendable } from './sendable.ts';
import type { Queue, Report } from './protocol.ts';
import { readDialect } from '../../backend/state/dialect_row.ts';

/** Times after which `health` warns. */
const silentMs = 60_000;
const unequalMs = 5 * 60_000;

const maxWaiting = 20;

const fenced = 'this site is fenced, and takes no writes';
const unfilled = "this site doesn't yet have all that its paired site has";
const advice = "; see 's3d admin site status'";

export async function readPairStatus(site: OwnSite, signal: AbortSignal): Promise<SitePair | null> {
  const { state, clock, place } = site.engine;
  const known = await pairRow.read(state);
  if (known === undefined) return null;
  const meeting = await site.meet(known, { wantsQueue: true, signal }).catch((error: unknown) => {
    if (error instanceof RemoteError) return error;
    // The pair has ended during the call.
    if (error instanceof ControlRefusedError && error.code === 'NotPaired') return null;
    throw error;
  });
  if (meeting === null) return null;
  const { pair, theirs } = meeting instanceof RemoteError ? { pair: known, theirs: undefined } : meeting;
  const ours = await site.report(pair, { withQueue: true });
  const progress = await readProgress(state, pair);
  const hasArrived = theirs && (await readArrival(site, { pair, ours, theirs }, signal));
  const unreached = theirs && (await unreachedWarning(site.engine));
  const waiting = theirs === undefined ? (await site.shared.identities.waiting()).slice(0, maxWaiting) : [];
  const problems = [
    ...(unreached === undefined ? [] : [unreached]),
    ...waiting.map(
      (what) => `a change of ${what} waits for ${pair.remote}; if that site is lost, ${partAdvice}`,
    ),
    ...ours.problems,
  ];
  const atMs = clock();
  const toHere = theirs?.queue === undefined ? progress.theirs : { atMs, queue: theirs.queue };
  const sideOf = (
    own: Report | undefined,
    other: Report | undefined,
  ): Omit<SiteState, 'writes' | 'lacks' | 'has_all_sendable'> => ({
    is_confirmed: own?.followsOrder === true && own.order.id === pair.order.id,
    has_caught_up: own !== undefined && other !== undefined && hasCaughtUp(own, other),
    compared: own?.queue?.compared ?? null,
    problems: own?.problems ?? [],
    conflicts: own?.conflicts.map(({ atMs, what }) => ({ at: isoTime(atMs), what })) ?? [],
  });
  return {
    name: pair.remote,
    endpoint: (await remoteRows.at(pair.remote).read(state))?.endpoint ?? '',
    paired_at: isoTime(pair.pairedMs),
    is_ending: pair.isEnding === true,
    is_restored: await site.isRestored(pair),
    needs_confirmation: (await place.hold()) !== undefined,
    delete_versions: pair.deleteVersions,
    read_through: pair.readThrough,
    compare_interval_seconds: (pair.comparison?.intervalMs ?? 0) / 1000,
    compare_sample: pair.comparison?.sampleShare ?? 0,
    expire_versions_days: pair.expireVersionsDays ?? 0,
    error: meeting instanceof RemoteError ? meeting.message : (progress.error ?? null),
    last_exchange_at: isoTime(progress.exchangedMs) ?? null,
    identities_equal: theirs === undefined ? null : agreeOn('identities', ours, theirs),
    settings_equal: theirs === undefined ? null : agreeOn('buckets', ours, theirs),
    has_older_release: theirs !== undefined && theirs.tried === undefined,
    left_out: site.buckets.served,
    here: {
      writes: pair.order.here,
      ...sideOf(ours, theirs),
      problems,
      has_all_sendable: hasArrived?.here === true,
      lacks: lackOf(toHere, toHere !== undefined && isQueueComplete(ours, toHere)),
    },
    there: {
      writes: pair.order.there,
      ...sideOf(theirs, ours),
      has_all_sendable: hasArrived?.there === true,
      lacks: lackOf(
        ours.queue && { atMs, queue: ours.queue },
        theirs === undefined ? ours.queue?.isChecking === false : isQueueComplete(theirs, ours),
      ),
    },
  };
}

/** Returns whether each site has all that can be sent to it. Undefined if the other one doesn't answer. */
async function readArrival(
  site: OwnSite,
  meeting: Meeting,
  signal: AbortSignal,
): Promise<Sendable['hasArrived'] | undefined> {
  const { ours, theirs } = meeting;
  if ([ours, theirs].every(({ problems, queue }) => problems.length === 0 && queue?.failed === 0))
    return { here: hasCaughtUp(ours, theirs), there: hasCaughtUp(theirs, ours) };
  try {
    return (await askForSendable(site, meeting, signal)).hasArrived;
  } catch (error) {
    if (error instanceof RemoteError) return undefined;
    throw error;
  }
}

function lackOf(said: { atMs: number; queue: Queue } | undefined, isComplete: boolean): SiteState['lacks'] {
  if (said === undefined) return null;
  const { versions, bytes, failed, failures = [], oldestAgeMs } = said.queue;
  const oldest = Math.floor(oldestAgeMs / 1000);
  return {
    at: isoTime(said.atMs),
    versions,
    bytes,
    failed,
    failures: failures.map(({ versionId, ...rest }) => ({ ...rest, version_id: versionId })),
    oldest_age_seconds: oldest,
    is_complete: isComplete,
  };
}

/** Returns why `/health/write` fails: `obstacles` if writes do, and `diversions` if clients should use the other site all the same. */
export async function pairReadiness({
  state,
  place,
}: EngineContext): Promise<Record<'obstacles' | 'diversions', string[]>> {
  const pair = await pairRow.read(state);
  if (pair === undefined) return { obstacles: [], diversions: [] };
  const [hold, { isRefilling, isOtherRefilling }] = await Promise.all([
    place.holdOfCopy(),
    readProgress(state, pair),
  ]);
  // Clients must be left with one of the two sites.
  const isOtherBetter = pair.order.there === 'open' && isOtherRefilling !== true;
  return {
    obstacles: pair.order.here === 'open' ? [] : [fenced + advice],
    diversions:
      hold === undefined
        ? isRefilling === true && isOtherBetter
          ? [unfilled + advice]
          : []
        : [holdTexts[hold]],
  };
}

/** Returns the warnings for `/health`. They name no site, bucket or user, because they are public. */
export async function pairWarnings(engine: EngineContext): Promise<string[]> {
  const { state, clock, place } = engine;
  const pair = await pairRow.read(state);
  if (pair === undefined) return [];
  const {
    exchangedMs,
    agreedMs,
    isFilled = false,
    problems,
    error,
    dialect,
  } = await readProgress(state, pair);
  const hasOtherDialect = dialect !== undefined && dialect !== (await readDialect(state)).name;
  const [silent = 0, unequal = 0] = [exchangedMs, agreedMs].map((atMs = pair.pairedMs) => clock() - atMs);
  const hold = await place.hold();
  // If the other site is down, that is the news.
  const unreached = silent > silentMs ? undefined : await unreachedWarning(engine);
  const warnings = [
    ...(pair.order.here === 'open' ? [] : [fenced]),
    ...(isFilled ? [] : [unfilled]),
    ...(hasOtherDialect ? ['the paired site has another dialect'] : []),
    ...(problems.length > 0 ? ["this site can't follow some changes of its paired site"] : []),
    ...(unreached === undefined ? [] : [unreached]),
    // A short outage is no news, unless this site has taken over.
    ...(silent > silentMs || (error !== undefined && pair.order.there !== 'open')
      ? [
          `nothing was exchanged with the paired site for ${readableDuration(silent / 1000)}, and lifecycle rules wait until it answers, is replaced or is unpaired`,
        ]
      : unequal > unequalMs
        ? [`users or settings have differed from the paired site's for ${readableDuration(unequal / 1000)}`]
        : []),
  ].map((warning) => warning + advice);
  return hold === undefined ? warnings : [holdTexts[hold], ...warnings];
}
