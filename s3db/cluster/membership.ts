import { sleep } from '../../base/time/clock.ts';
import { TransportError } from '../../transport/errors.ts';
import { discard } from '../../transport/bodies.ts';
import type { Handler, Peer } from '../../transport/transport.ts';
import { commandsIn } from './bootstrap.ts';
import { UnavailableError } from '../errors.ts';
import type { RaftDriver } from '../driver/driver.ts';
import type { Logger } from '../../base/logger.ts';
import { parseJson } from '../../base/parsing/json.ts';
import type { SlotHolders } from './peer_links.ts';
import type { Configuration, ConfigurationChange, ReplicaId } from '../raft/types.ts';
import { memberFromJson, memberToJson, type SlotHolder } from '../replica/replica_identity.ts';

/**
 * Method with which a new, empty replica asks to take the place of another one. This has three steps, each a committed
 * change of one member: the new replica becomes a learner; the former replica of its slot is removed; and once the
 * learner has caught up, it becomes a voter. The new replica asks for the next step until it is a voter. The leader
 * stores nothing between the steps.
 */
export const joinMethod = 'db.join';
/**
 * Like `joinMethod`, for a read replica, which is not promoted. It is a method of its own because the leader of an older
 * version would ignore a flag.
 */
export const followMethod = 'db.follow';

/** Answer of the leader to a read replica that needs no further step. */
const admitted = 1;
const tooOld = 'TooOld';
const joinTimeoutMs = 2000;
const joinPauseMs = 300;
const warnEveryMs = 10_000;
const changePauseMs = 20;

interface MembershipOptions {
  readonly driver: RaftDriver;
  readonly members: SlotHolders;
  readonly peers: ReadonlyMap<number, Peer>;
  readonly logger: Logger;
  /** Returns the command version that a joining replica must support. */
  readonly commandVersion: () => number;
  /** Returns whether the slot is that of a read replica, according to everything that is committed. */
  readonly isReadReplica: (slot: number) => Promise<boolean>;
  /** Whether the handler serves `followMethod`. */
  readonly onlyReadReplicas?: boolean;
}

/** Returns the next step towards making `member` the voter of its slot; undefined if it is one already. */
export function nextJoinStep(
  { voters, learners }: Configuration,
  member: SlotHolder,
  slotOf: (id: ReplicaId) => number | undefined,
): ConfigurationChange | undefined {
  const { replicaId, slot } = member;
  if (voters.includes(replicaId)) return undefined;
  if (!learners.includes(replicaId)) return { type: 'addLearner', id: replicaId };
  const former = [...voters, ...learners].find((id) => id !== replicaId && slotOf(id) === slot);
  return former === undefined ? { type: 'promote', id: replicaId } : { type: 'remove', id: former };
}

/**
 * Answers a replica that wants to join, by proposing its next step. If the step is not possible now, the replica asks
 * again later.
 */
export function joinHandler(options: MembershipOptions, heard: (member: SlotHolder) => void): Handler {
  return async (call) => {
    const json: unknown = parseJson(Buffer.from(call.header).toString('utf8'));
    const member = memberFromJson(json);
    if (member === undefined || call.from !== `db-${member.slot}`) {
      throw new TransportError('remote', 'not a member', { remoteCode: 'InvalidRequest' });
    }
    if (!options.peers.has(member.slot)) {
      throw new TransportError(
        'remote',
        `db ${member.slot} is not configured here: announce it with 's3d admin db join' or POST /v1/join`,
        {
          remoteCode: 'NotConfigured',
        },
      );
    }
    const needed = options.commandVersion();
    if (typeof json === 'object' && json !== null && commandsIn(json) < needed) {
      throw new TransportError(
        'remote',
        `the cluster uses commands of version ${needed}: a newer program is needed`,
        {
          remoteCode: tooOld,
        },
      );
    }
    heard(member);
    if (options.driver.status().role !== 'leader') return {};
    const isReadReplica = await options.isReadReplica(member.slot);
    if (options.onlyReadReplicas === true && !isReadReplica) {
      const problem = `db ${member.slot} has read_replica = true, but the cluster expects a voter`;
      throw new TransportError('remote', problem, { remoteCode: 'NotConfigured' });
    }
    const step = nextJoinStep(options.driver.status().configuration, member, (id) =>
      options.members.slotOf(id),
    );
    if (step === undefined) return {};
    if (step.type === 'promote' && isReadReplica) return { header: Uint8Array.of(admitted) };
    const answer = options.driver.proposeConfiguration(step);
    if (answer === 'wasRemoved') {
      throw new TransportError('remote', 'this incarnation was retired', { remoteCode: answer });
    }
    if (answer === 'proposed') {
      options.logger.info(
        { slot: member.slot, change: step.type, id: step.id.toString() },
        'membership changes',
      );
    }
    return {};
  };
}

interface JoinOptions {
  readonly self: SlotHolder;
  /** Whether this replica knows that it is a read replica. */
  readonly isReadReplica: () => boolean;
  /** Newest version of log commands that this program supports. */
  readonly commands: number;
  readonly driver: RaftDriver;
  readonly peers: ReadonlyMap<number, Peer>;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/** Asks the other replicas to admit this one until it is a voter or a read replica. Resolves early when aborted. */
export async function joinCluster(options: JoinOptions): Promise<void> {
  const { self, driver, peers, signal, logger } = options;
  const header = Buffer.from(JSON.stringify({ ...memberToJson(self), commands: options.commands }));
  // While a store grows, the others learn of a new replica a moment after it has started.
  let warnAtMs = performance.now() + warnEveryMs;
  while (!signal.aborted) {
    if (driver.status().configuration.voters.includes(self.replicaId)) {
      logger.info({ slot: self.slot }, 'this replica is a voter now');
      return;
    }
    for (const peer of peers.values()) {
      if (peer.state === 'down') continue;
      try {
        const method = options.isReadReplica() ? followMethod : joinMethod;
        const answer = await peer.call(method, { header }, { deadlineMs: joinTimeoutMs, signal });
        await discard(answer.body);
        if (answer.header[0] === admitted && isCommittedLearner(driver, self.replicaId)) {
          logger.info({ slot: self.slot }, 'this replica is a read replica now');
          return;
        }
      } catch (error) {
        if (!(error instanceof TransportError)) throw error;
        if (error.remoteCode === 'wasRemoved' || error.remoteCode === tooOld) throw error;
        if (error.remoteCode === 'NotConfigured' && performance.now() >= warnAtMs) {
          warnAtMs = performance.now() + warnEveryMs;
          logger.warn(
            { peer: peer.id, error: error.message },
            'this replica is not admitted to the cluster yet',
          );
        }
      }
    }
    await sleep(joinPauseMs, { signal });
  }
}

/**
 * Proposes the removal of a member and waits until it is committed.
 * @throws UnavailableError with the reason if that is not possible
 */
export async function changeMember(
  driver: RaftDriver,
  change: ConfigurationChange,
  timeoutMs: number,
): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  const isDone = (): boolean => !isMember(driver, change.id);
  for (;;) {
    const answer = driver.proposeConfiguration(change);
    if (answer === 'notMember' || answer === 'proposed') break;
    if (answer !== 'notReady' && answer !== 'changeInFlight') {
      throw new UnavailableError(`the membership can't be changed now: ${answer}`);
    }
    if (performance.now() >= deadlineMs)
      throw new UnavailableError(`the membership change could not start in time: ${answer}`);
    await sleep(changePauseMs);
  }
  const { lastIndex } = driver.status();
  while (!isDone() || driver.status().commit < lastIndex) {
    if (performance.now() >= deadlineMs) throw new UnavailableError('the change was not committed in time');
    await sleep(changePauseMs);
  }
}

/**
 * Transfers leadership and waits for the result.
 * @returns whether the other replica leads now
 */
export async function handOver(driver: RaftDriver, to: ReplicaId, timeoutMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  const answer = driver.transferLeadership(to);
  if (answer !== 'started' && answer !== 'inProgress') return false;
  for (;;) {
    const { leader, role, transferee } = driver.status();
    if (leader === to) return true;
    // The Raft core gives up after one election timeout.
    if (role === 'leader' && transferee === 0n) return false;
    if (performance.now() >= deadlineMs) return false;
    await sleep(changePauseMs);
  }
}

/** Whether the replica's admission is committed, so that a change of the leader cannot undo it. */
function isCommittedLearner(driver: RaftDriver, id: ReplicaId): boolean {
  return driver.snapshotAt(driver.status().commit).configuration.learners.includes(id);
}

function isMember(driver: RaftDriver, id: ReplicaId): boolean {
  const { voters, learners } = driver.status().configuration;
  return voters.includes(id) || learners.includes(id);
}
