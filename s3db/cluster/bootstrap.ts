import { jsonFields } from '../../base/parsing/json_fields.ts';
import { asBuffer } from '../key_bytes.ts';
import { sleep } from '../../base/time/clock.ts';
import { randomBytes } from 'node:crypto';
import { TransportError } from '../../transport/errors.ts';
import { discard } from '../../transport/bodies.ts';
import type { Handler, Peer } from '../../transport/transport.ts';
import { firstCommandVersion } from '../state/cluster_rows.ts';
import type { Logger } from '../../base/logger.ts';
import type { PeerAnswer } from '../raft/return_check.ts';
import type { ReplicaId } from '../raft/types.ts';
import {
  clusterFromJson,
  clusterToJson,
  continues,
  memberFromJson,
  memberToJson,
  type ClusterIdentity,
  type SlotHolder,
  type ReplicaIdentity,
} from '../replica/replica_identity.ts';
import { replicaListFromJson, type ReplicaList } from './replica_list.ts';

/**
 * Greeting between two replicas: each one tells the other its identity and cluster. On its first start, a replica
 * exchanges greetings with all configured peers:
 *
 * - If a peer's cluster lists this replica ID as a founder, the replica adopts that cluster. It has not voted yet, and
 *   its log starts like those of the other founders.
 * - If a peer's cluster does not list it, the replica joins that cluster as a learner (`membership.ts`).
 * - A replica that replaces a damaged one may only join: its former cluster, or the new cluster that an operator made
 *   from a surviving replica of it (`s3db/backup/recover.ts`).
 * - A new cluster is founded only if every configured voter answers, belongs to no cluster, may found one, and has the
 *   same configuration. The replica with the lowest slot chooses the cluster ID and the founders, and makes them
 *   durable before it starts; the others adopt them. A replica ID belongs to one cluster forever. So if a cluster is
 *   founded twice (because a directory was lost in between), at most one of the two can have a majority.
 */
export interface Greeting extends SlotHolder {
  readonly configurationDigest: string;
  /** Whether the replica may only join a cluster, not found one. */
  readonly joinsOnly: boolean;
  readonly cluster: ClusterIdentity | undefined;
  /** Newest version of log commands that the replica's program supports. */
  readonly commands: number;
  /**
   * What the asking replica needs to know after a restart, to check whether its disk is up to date (`ReturnCheck`).
   * Undefined in requests, and in replies from an older program or from a replica that belongs to no cluster yet.
   */
  readonly answer?: PeerAnswer | undefined;
  /** Newest replica list of the sender's cluster that the sender knows. */
  readonly list?: ReplicaList | undefined;
}

type FirstBoot =
  | { readonly kind: 'founder'; readonly cluster: ClusterIdentity }
  | { readonly kind: 'newcomer'; readonly cluster: ClusterIdentity };

/** Thrown when the cluster has removed this replica ID, so that the replica must not continue. */
export class RetiredError extends Error {
  override readonly name = 'RetiredError';
}

/** Thrown when another cluster has replaced this replica's cluster. */
export class SupersededError extends Error {
  override readonly name = 'SupersededError';
}

export const helloMethod = 'db.hello';
const retiredCode = 'Retired';
const helloTimeoutMs = 1000;
const pauseMs = 150;
const warnEveryMs = 5000;
/**
 * Maximum number of removed replica IDs in a greeting. If an ID is left out, a restarting replica may take the removed
 * replica for a voter: it waits for an answer, and continues without one after a while.
 */
const maxRemoved = 1000;

interface FirstBootOptions {
  readonly identity: ReplicaIdentity;
  readonly configurationDigest: string;
  readonly commands: number;
  /** Connections to all other known replicas, by slot (their `id` in the configuration). */
  readonly peers: ReadonlyMap<number, Peer>;
  /** Slots of the other configured voters, with which this replica would found a cluster. */
  readonly cofounders: readonly number[];
  /** Reason why this replica must not found a cluster; undefined if it may. */
  readonly mustJoin: string | undefined;
  /** ID of the cluster that this host was recovered with. It takes precedence over the one that the identity names. */
  readonly recoveredId: string | undefined;
  /** Names a peer in messages. */
  readonly nameOf: (slot: number) => string;
  readonly onGreeting: (greeting: Greeting) => void;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/**
 * Finds the cluster of a new replica, or founds one. Waits for the peers as long as necessary. Rejects when aborted.
 */
export async function firstBoot(options: FirstBootOptions): Promise<FirstBoot> {
  const { identity, peers, cofounders, mustJoin, signal, logger } = options;
  const { replicaId, slot } = identity;
  const self = { slot, replicaId };
  let warnAtMs = performance.now() + warnEveryMs;
  // After a recovery, the one replica with the state opens later than the empty ones.
  const adviseAtMs = performance.now() + 4 * warnEveryMs;
  for (;;) {
    const greetings = await Promise.all(
      [...peers.values()].map((peer) => greet(peer, greetingOf(identity, options), signal)),
    );
    signal.throwIfAborted();
    const heard = greetings.filter((greeting) => greeting !== undefined);
    for (const greeting of heard) options.onGreeting(greeting);
    const clusters = heard.map(({ cluster }) => cluster).filter((cluster) => cluster !== undefined);
    const { joinsOnly } = identity;
    const wanted = options.recoveredId ?? joinsOnly?.clusterId;
    const cluster = clusters
      .filter(({ id }) => !clusters.some(({ former }) => former.includes(id)))
      .find((one) => wanted === undefined || continues(one, wanted));
    if (cluster !== undefined) {
      const founder = cluster.founders.some((member) => member.replicaId === replicaId);
      if (founder && joinsOnly !== undefined)
        throw new Error('a cluster was founded with a replica that may only join');
      return { kind: founder ? 'founder' : 'newcomer', cluster };
    }
    const voters = heard.filter((greeting) => cofounders.includes(greeting.slot));
    const alike = voters.every((greeting) => greeting.configurationDigest === options.configurationDigest);
    const lowest = cofounders.every((other) => other > slot);
    const free =
      joinsOnly === undefined && mustJoin === undefined && voters.every((greeting) => !greeting.joinsOnly);
    if (clusters.length === 0 && voters.length === cofounders.length && alike && lowest && free) {
      const founders = [self, ...voters.map(({ slot: s, replicaId: r }) => ({ slot: s, replicaId: r }))];
      return { kind: 'founder', cluster: { id: randomBytes(16).toString('hex'), founders, former: [] } };
    }
    if (performance.now() >= warnAtMs) {
      warnAtMs = performance.now() + warnEveryMs;
      const silent = [...peers.keys()].filter((other) => !heard.some((greeting) => greeting.slot === other));
      const differing = voters.filter((g) => g.configurationDigest !== options.configurationDigest);
      const lost = voters.filter((greeting) => greeting.joinsOnly);
      logger.warn(
        {
          silent,
          differentlyConfigured: differing.map((greeting) => greeting.slot),
          setAside: lost.map((greeting) => greeting.slot),
          otherClusters: clusters.map(({ id }) => id),
        },
        [
          joinsOnly === undefined
            ? `no cluster yet: ${mustJoin ?? 'every [[db]] must answer, with the same [[db]] configuration'}`
            : `this replica is empty, and waits to be filled by one that belongs to its cluster${performance.now() < adviseAtMs ? '' : "; if all of those are lost for good, stop s3d and run 's3d recover'"}`,
          ...silent.map((other) => `${options.nameOf(other)} does not answer`),
          ...differing.map((greeting) => `${options.nameOf(greeting.slot)} has another configuration`),
        ].join('; '),
      );
    }
    await pause(signal);
  }
}

/**
 * Sends this replica's greeting to a peer and returns the peer's greeting. Returns undefined if the peer does not
 * answer, or if the replica that answers has another slot.
 * @throws RetiredError if the cluster has removed this replica ID
 */
export async function greet(peer: Peer, self: Greeting, signal: AbortSignal): Promise<Greeting | undefined> {
  try {
    const header = encodeGreeting(self);
    const answer = await peer.call(helloMethod, { header }, { deadlineMs: helloTimeoutMs, signal });
    await discard(answer.body);
    const greeting = decodeGreeting(answer.header);
    return greeting !== undefined && peer.id === `db-${greeting.slot}` ? greeting : undefined;
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    if (error.remoteCode === retiredCode) {
      throw new RetiredError(
        'the cluster has put another replica in the place of this one: move its directory away, then it can join again',
        { cause: error },
      );
    }
    return undefined;
  }
}

interface HelloOptions {
  /** Returns this replica's greeting for the replica that is asking. */
  readonly self: (asking: Greeting) => Greeting;
  readonly heard: (greeting: Greeting) => void;
  /** Whether this cluster has removed the replica that sent the greeting. */
  readonly retired: (greeting: Greeting) => boolean;
}

/**
 * Answers greetings. A replica that was removed from the cluster gets an error, and is not recorded as the holder of
 * its slot.
 */
export function helloHandler(options: HelloOptions): Handler {
  return async (call) => {
    const greeting = decodeGreeting(call.header);
    if (greeting === undefined || call.from !== `db-${greeting.slot}`) {
      throw new Error(`the greeting from ${call.from} names another replica`);
    }
    if (options.retired(greeting)) {
      throw new TransportError('remote', 'this incarnation was retired', { remoteCode: retiredCode });
    }
    options.heard(greeting);
    return { header: encodeGreeting(options.self(greeting)) };
  };
}

/** Returns the greeting that describes this replica. */
export function greetingOf(
  identity: ReplicaIdentity,
  program: Pick<FirstBootOptions, 'configurationDigest' | 'commands' | 'mustJoin'>,
): Greeting {
  const { replicaId, slot, cluster } = identity;
  const { configurationDigest, commands } = program;
  const joinsOnly = identity.joinsOnly !== undefined || program.mustJoin !== undefined;
  return { slot, replicaId, configurationDigest, cluster, joinsOnly, commands };
}

function encodeGreeting(greeting: Greeting): Uint8Array {
  const { cluster, configurationDigest, joinsOnly, commands, answer, list } = greeting;
  return Buffer.from(
    JSON.stringify({
      ...memberToJson(greeting),
      configurationDigest,
      cluster: cluster === undefined ? null : clusterToJson(cluster),
      joinsOnly,
      commands,
      list,
      ...(answer === undefined ? {} : { answer: answerToJson(answer) }),
    }),
  );
}

function decodeGreeting(header: Uint8Array): Greeting | undefined {
  const json: object | undefined = jsonFields(asBuffer(header));
  const member = memberFromJson(json);
  if (member === undefined || json === undefined) return undefined;
  if (!('configurationDigest' in json) || typeof json.configurationDigest !== 'string') return undefined;
  const cluster = 'cluster' in json && json.cluster !== null ? clusterFromJson(json.cluster) : undefined;
  const joinsOnly = 'joinsOnly' in json && json.joinsOnly === true;
  const { configurationDigest } = json;
  const answer = 'answer' in json ? answerFromJson(member.replicaId, json.answer) : undefined;
  const list = 'list' in json ? replicaListFromJson(json.list) : undefined;
  return { ...member, configurationDigest, cluster, joinsOnly, commands: commandsIn(json), answer, list };
}

interface AnswerJson {
  readonly term: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly voters: readonly string[];
  readonly removed: readonly string[];
  readonly takesPart: boolean;
  readonly known: { readonly term: number; readonly vote: string; readonly index: number } | null;
}

function answerToJson(answer: PeerAnswer): AnswerJson {
  const { term, lastTerm, lastIndex, configuration, takesPart, known } = answer;
  const { voters, removed } = configuration;
  return {
    ...{ term, lastTerm, lastIndex, takesPart },
    voters: voters.map(String),
    removed: removed.slice(0, maxRemoved).map(String),
    known: known === undefined ? null : { ...known, vote: known.vote.toString() },
  };
}

/** Decodes an answer without further checks, because replicas of one cluster authenticate each other. */
function answerFromJson(id: ReplicaId, json: unknown): PeerAnswer {
  const { term, lastTerm, lastIndex, voters, removed, takesPart, known } = json as AnswerJson;
  const configuration = { voters: voters.map(BigInt), learners: [], removed: removed.map(BigInt) };
  const position = known === null ? undefined : { ...known, vote: BigInt(known.vote) };
  return { id, term, lastTerm, lastIndex, configuration, takesPart, known: position };
}

/**
 * Returns the newest command version that the sender supports. A sender that reports no version supports only the
 * first.
 */
export function commandsIn(json: object): number {
  return 'commands' in json && Number.isSafeInteger(json.commands)
    ? Number(json.commands)
    : firstCommandVersion;
}

/** Waits between two rounds of greetings. Rejects when aborted. */
export async function pause(signal: AbortSignal): Promise<void> {
  await sleep(pauseMs, { signal });
  signal.throwIfAborted();
}
