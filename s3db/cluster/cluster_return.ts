import type { Peer } from '../../transport/transport.ts';
import { greet, pause, type Greeting } from './bootstrap.ts';
import type { Logger } from '../../base/logger.ts';
import { ReturnCheck, type DiskContents, type PeerAnswer, type ReturnVerdict } from '../raft/return_check.ts';
import type { Configuration, ReplicaId } from '../raft/types.ts';
import type { RecordedRun } from '../replica/term_history.ts';
import { compareLogs, type CommittedLog } from './log_comparison.ts';

interface ReturnOptions {
  readonly own: DiskContents;
  readonly committed: CommittedLog;
  readonly terms: readonly RecordedRun[];
  /** Replicas whose history an operator has given up for that of this disk. What they remember doesn't count. */
  readonly givenUp: readonly ReplicaId[];
  readonly clusterId: string;
  readonly self: () => Greeting;
  /** Connections to all other configured replicas, by slot (their `id` in the configuration). */
  readonly peers: ReadonlyMap<number, Peer>;
  readonly onGreeting: (greeting: Greeting) => void;
  /** Called with the reason why this replica cannot take part in the cluster yet, and with undefined once it can. */
  readonly onObstacle: (obstacle: string | undefined) => void;
  /** Whether a replica of a cluster that replaces this one has been heard. */
  readonly isSuperseded: () => boolean;
  /** Reason why this replica must never take part, and only waits until it is superseded. */
  readonly refusal: string | undefined;
  readonly slotOf: (id: ReplicaId) => number | undefined;
  /** Names the replica of a slot in messages. */
  readonly nameOf: (slot: number) => string;
  /** How long to wait for silent replicas once a majority has answered, in milliseconds. */
  readonly patienceMs: number;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/** Advice of a replica that waits because the disks hold two states of the database. */
export const twoStatesAdvice = "stop s3d and run 's3d recover', which goes on with the newest state";

const warnEveryMs = 5000;
const obstacles = {
  differ: `the other replicas lack changes that this one has, because they were started from older copies of their disks; ${twoStatesAdvice}`,
  ahead: `the replicas that answer can't show that they have all changes of this one; start the others, or if they are lost, ${twoStatesAdvice}`,
};
/** Rounds for which a replica waits for all peers to compare their logs. They are counted, because a busy start lets time pass. */
const maxUnanswered = 10;
const nobody: Configuration = { voters: [], learners: [], removed: [] };

/**
 * Checks a restarted replica that belongs to a cluster: asks the others whether its disk still has all votes and log
 * entries that it confirmed (`ReturnCheck`). Resolves when the replica may take part or must be quarantined. Until then
 * it neither votes nor acknowledges entries. Nor does it unless the others are known to have the entries that it has
 * committed. Rejects when aborted, or if the cluster has removed the replica.
 */
export async function returnToCluster(
  options: ReturnOptions,
): Promise<
  Exclude<ReturnVerdict, { kind: 'wait' }> | { readonly kind: 'superseded' | 'givenUp' | 'unproven' }
> {
  const { own, peers, signal, logger, slotOf } = options;
  const namesOf = (ids: readonly ReplicaId[]): string =>
    ids
      .map((id) => {
        const slot = slotOf(id);
        return slot === undefined ? `replica ${id}` : options.nameOf(slot);
      })
      .join(', ');
  const check = new ReturnCheck(own);
  let majoritySinceMs: number | undefined;
  let rounds = 0;
  let hasDiffered = false;
  let warnAtMs = performance.now() + warnEveryMs;
  for (;;) {
    const greetings = await Promise.all(
      [...peers.values()].map((peer) => greet(peer, options.self(), signal)),
    );
    signal.throwIfAborted();
    const heard = greetings.filter((greeting) => greeting !== undefined);
    for (const greeting of heard) {
      options.onGreeting(greeting);
      if (greeting.cluster?.id !== options.clusterId) continue;
      const answer = greeting.answer ?? answerOfOldVersion(greeting);
      check.heard(options.givenUp.includes(answer.id) ? { ...answer, known: undefined } : answer);
    }
    if (options.isSuperseded()) return { kind: 'superseded' };
    const nowMs = performance.now();
    // A replica that has only seeds in its configuration may not know any address yet.
    const lacksAddresses = peers.size === 0 && own.configuration.voters.some((id) => id !== own.id);
    const verdict = check.verdict({
      everyoneAnswered: heard.length === peers.size && !lacksAddresses,
      isPatienceOver: majoritySinceMs !== undefined && nowMs >= majoritySinceMs + options.patienceMs,
    });
    const isTimeToWarn = nowMs >= warnAtMs;
    if (isTimeToWarn) warnAtMs = nowMs + warnEveryMs;
    if (options.refusal !== undefined) {
      options.onObstacle(options.refusal);
      if (isTimeToWarn) logger.error({}, options.refusal);
    } else if (verdict.kind === 'enter') {
      // Once the logs have differed, the others' silence is no reason to go on.
      const isPatient = hasDiffered || ++rounds < maxUnanswered;
      const logs = await compareWith(heard, { ...options, isPatient });
      if (logs === 'givenUp' || logs === 'unproven') return { kind: logs };
      hasDiffered ||= logs === 'differ';
      if (logs !== 'agree') {
        if (logs !== 'unknown') options.onObstacle(obstacles[logs]);
        if (isTimeToWarn && logs !== 'unknown') logger.error({}, obstacles[logs]);
        if (isTimeToWarn && logs === 'unknown')
          logger.warn({}, 'this replica waits for the others to compare their logs with its own');
        await pause(signal);
        continue;
      }
      options.onObstacle(undefined);
      if (verdict.silent.length > 0 && heard.length < peers.size) {
        logger.warn(
          { silent: verdict.silent.map((id) => slotOf(id) ?? id.toString()) },
          `this replica starts although some others did not confirm that its disk is up to date: ${namesOf(verdict.silent)}`,
        );
      }
      return verdict;
    } else if (verdict.kind === 'outdated') {
      if (verdict.majorityIsLeft) return verdict;
      const obstacle = describeObstacle(verdict, options);
      options.onObstacle(obstacle);
      if (isTimeToWarn) logger.error({}, obstacle);
    } else {
      if (verdict.majorityIsPresent) majoritySinceMs ??= nowMs;
      if (isTimeToWarn) {
        const silent = verdict.silent.map((id) => slotOf(id) ?? id.toString());
        // The only voter of a cluster waits for the configured replicas, which aren't members yet.
        const unheard = [...peers.keys()].filter((slot) => !heard.some((greeting) => greeting.slot === slot));
        const missing =
          silent.length > 0
            ? namesOf(verdict.silent)
            : unheard.map((slot) => options.nameOf(slot)).join(', ');
        logger.warn(
          { silent },
          `this replica waits for the others to confirm that its disk is up to date; no answer from: ${missing}`,
        );
      }
    }
    await pause(signal);
  }
}

/** Compares the committed entries with the peers that have answered. Of two histories, only that of a majority may run. */
async function compareWith(
  heard: readonly Greeting[],
  {
    own,
    committed,
    clusterId,
    terms,
    peers,
    self,
    signal,
    isPatient,
  }: ReturnOptions & { readonly isPatient: boolean },
): Promise<'agree' | 'differ' | 'givenUp' | 'unknown' | 'ahead' | 'unproven'> {
  const asking = { replicaId: own.id, slot: self().slot, clusterId, log: committed, terms };
  const answers = await Promise.all(
    heard.flatMap(({ slot, replicaId, cluster }) => {
      const peer = peers.get(slot);
      if (peer === undefined || cluster?.id !== clusterId) return [];
      return compareLogs(peer, asking, signal).then((comparison) => ({ replicaId, comparison }));
    }),
  );
  signal.throwIfAborted();
  const found = new Set(answers.map(({ comparison }) => comparison));
  if (found.has('givenUp')) return 'givenUp';
  if (found.has('lacks')) return 'differ';
  if (found.has('confirms')) return 'agree';
  const { voters } = own.configuration;
  if (answers.length === 0 && voters.some((id) => id !== own.id)) return 'unknown';
  if (answers.every(({ comparison }) => comparison === 'agrees')) return 'agree';
  const isOpen = found.has('later') || found.has('ahead') || found.has('unproven');
  if (isOpen && isPatient) return 'unknown';
  if (found.has('unproven')) return 'unproven';
  const agreeing = [own.id, ...answers.flatMap((one) => (one.comparison === 'agrees' ? one.replicaId : []))];
  if (2 * voters.filter((id) => agreeing.includes(id)).length > voters.length) return 'agree';
  return found.has('later') ? 'unknown' : found.has('differs') ? 'differ' : 'ahead';
}

/** Describes an outdated disk for logs and for `damaged.json`. */
export function describeOutdated(
  verdict: Extract<ReturnVerdict, { kind: 'outdated' }>,
  { own, slotOf }: Pick<ReturnOptions, 'own' | 'slotOf'>,
): string {
  const { witness, known } = verdict;
  const { hardState, lastIndex } = own;
  return (
    `the disk holds an older copy: db ${slotOf(witness) ?? witness.toString()} knows that this replica was in term ` +
    `${known.term} with ${known.index} entries, but it has term ${hardState.term} and ${lastIndex} entries`
  );
}

function describeObstacle(
  verdict: Extract<ReturnVerdict, { kind: 'outdated' }>,
  options: ReturnOptions,
): string {
  return (
    `${describeOutdated(verdict, options)}. It cannot be rebuilt yet: no majority of the others takes part. Start the ` +
    `others; if their disks are gone or outdated too, ${twoStatesAdvice}`
  );
}

/**
 * Returns the answer to assume for a replica whose program is too old to send one: it takes part in the cluster, but
 * remembers nothing about this replica.
 */
function answerOfOldVersion({ replicaId }: Greeting): PeerAnswer {
  return {
    id: replicaId,
    term: 0,
    lastTerm: 0,
    lastIndex: 0,
    configuration: nobody,
    takesPart: true,
    known: undefined,
  };
}
