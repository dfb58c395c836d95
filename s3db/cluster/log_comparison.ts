/**
 * Compares the committed entries of a restarted replica with those of the others. They differ only if a majority was
 * started from older copies of its disks, and has used the same indexes again. Raft would then overwrite the replica
 * that has the newer history, or stop it at a committed entry that conflicts.
 */
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { discard } from '../../transport/bodies.ts';
import { TransportError } from '../../transport/errors.ts';
import type { Handler, Peer } from '../../transport/transport.ts';
import { checkOf, type EntryCheck } from '../backup/archive/feed_messages.ts';
import { auditHalted, givenUpReplicas, haltedAsOutdated, reasonOfOutdated } from '../backup/restore.ts';
import type { Batch, Condition } from '../database.ts';
import { UnavailableError, UnknownOutcomeError } from '../errors.ts';
import { asBuffer } from '../key_bytes.ts';
import type { ReplicaId } from '../raft/types.ts';
import type { PeerMemoryFile } from '../replica/peer_memory_file.ts';
import { runsContain, runsDiffer, type RecordedRun } from '../replica/term_history.ts';
import type { StartingPoint } from '../replica/replica_files.ts';
import { mintRequestId } from '../request_id.ts';
import type { StateMachine } from '../state/state_machine.ts';
import { encodeBatch } from '../wire/command.ts';
import type { ClusterReplica } from './cluster_replica.ts';

/** The entries that a replica knows to be committed. */
export interface CommittedLog {
  readonly commit: number;
  /** Resolves with undefined for an entry that was compacted. */
  checkAt(index: number): Promise<EntryCheck | undefined>;
}

/**
 * `agrees`: nothing differs, as far as both logs show. `confirms`: the same, from a working cluster. `differs`: the two
 * have different histories. `lacks`: a working cluster lacks entries of the asking replica. `givenUp`: the histories
 * differ, and an operator has chosen the peer's. `later`: the peer could not tell in time. `ahead`: nothing differs, but
 * the peer would replace the asking replica's entries, and can't show that it has them. `unproven`: the same, from a
 * working cluster.
 */
export type Comparison =
  'agrees' | 'confirms' | 'differs' | 'lacks' | 'givenUp' | 'later' | 'ahead' | 'unproven';

type Checks = readonly (EntryCheck & { readonly index: number })[];

interface Question {
  readonly replicaId: string;
  readonly slot: number;
  readonly clusterId: string;
  readonly checks: Checks;
  /** The last terms of the replica. Release 0.18.0 omits them. */
  readonly terms?: readonly RecordedRun[];
}

interface Answer {
  readonly comparison: Comparison;
  readonly checks: Checks;
  readonly terms?: readonly RecordedRun[];
  readonly isGivenUp: boolean;
}

/** The answering replica, as it is now. */
interface Answerer {
  readonly clusterId: string | undefined;
  readonly member: ClusterReplica | undefined;
  readonly start: StartingPoint | undefined;
  readonly state: StateMachine;
  readonly remembered: Pick<PeerMemoryFile, 'memory' | 'terms'>;
}

export const compareMethod = 'db.compare';
/** Two histories may have the same terms, and the entry with which a term begins has no data. So several are compared. */
const comparedEntries = 4;
const comparedTerms = 16;
const stepMs = 1000;

/** Returns the committed log of a replica that doesn't run yet. */
export function storedLog({ hardState, log }: StartingPoint, state: StateMachine): CommittedLog {
  const { snapshot, entries } = log;
  return {
    commit: Math.min(Math.max(hardState.commit, state.applied.index), snapshot.index + entries.length),
    checkAt: async (index) => {
      const entry = entries[index - snapshot.index - 1];
      if (entry !== undefined) return checkOf(entry);
      return index === snapshot.index ? { term: snapshot.term } : undefined;
    },
  };
}

/** Asks a peer. One whose program lacks the call agrees. */
export async function compareLogs(
  peer: Peer,
  own: { readonly replicaId: ReplicaId; readonly log: CommittedLog } & Required<
    Pick<Question, 'slot' | 'clusterId' | 'terms'>
  >,
  signal: AbortSignal,
): Promise<Comparison> {
  const { replicaId, slot, clusterId, log } = own;
  const question: Question = {
    replicaId: String(replicaId),
    slot,
    clusterId,
    checks: await lastChecks(log),
    terms: own.terms.slice(-comparedTerms),
  };
  try {
    const header = Buffer.from(JSON.stringify(question));
    const reply = await peer.call(compareMethod, { header }, { deadlineMs: 3 * stepMs, signal });
    await discard(reply.body);
    const {
      comparison,
      checks,
      terms = [],
      isGivenUp,
    } = parseJson(asBuffer(reply.header).toString()) as Answer;
    const isDifferent = runsDiffer(own.terms, terms) || (await differs(log, checks));
    const found = isDifferent ? 'differs' : comparison;
    return isGivenUp && (found === 'differs' || found === 'lacks') ? 'givenUp' : found;
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    return error.code === 'protocol' && error.message.includes('there is no handler') ? 'agrees' : 'later';
  }
}

/** Answers `compareLogs`. A working cluster that lacks the other's entries records that it is outdated. */
export function compareHandler(self: () => Answerer): Handler {
  return async (call) => {
    const question = jsonFields(asBuffer(call.header)) as unknown as Question;
    const answer = await answerOf(question, self()).catch((error: unknown): Answer => {
      if (!(error instanceof UnavailableError || error instanceof UnknownOutcomeError)) throw error;
      return { comparison: 'later', checks: [], isGivenUp: false };
    });
    return { header: Buffer.from(JSON.stringify(answer)) };
  };
}

/** Returns the replicas whose history an operator has given up, if it is another one than that of this state. */
export async function readGivenUp(state: Pick<StateMachine, 'get'>): Promise<ReplicaId[]> {
  return idsIn(await state.get(givenUpReplicas.table, givenUpReplicas.key));
}

async function answerOf(question: Question, self: Answerer): Promise<Answer> {
  const { clusterId, member, start, state } = self;
  const isWorking = member !== undefined && member.driver.status().leader !== 0n;
  // After the barrier, this replica has every entry that its cluster has ever committed.
  if (isWorking) await member.replica.readBarrier(stepMs);
  const log = member === undefined ? start && storedLog(start, state) : runningLog(member);
  if (log === undefined || clusterId !== question.clusterId)
    return { comparison: 'agrees', checks: [], isGivenUp: false };
  const isGivenUp = (await readGivenUp(state)).includes(BigInt(question.replicaId));
  const { runs } = self.remembered.terms;
  const isDifferent = runsDiffer(runs, question.terms ?? []) || (await differs(log, question.checks));
  const isUnknown = !isDifferent && (await isUnknownTo(log, question, self));
  if (!isWorking) {
    const comparison = isDifferent ? 'differs' : isUnknown ? 'ahead' : 'agrees';
    return { comparison, checks: await lastChecks(log), terms: runs.slice(-comparedTerms), isGivenUp };
  }
  if (isUnknown) return { comparison: 'unproven', checks: [], isGivenUp };
  const lacks = isDifferent || question.checks.some(({ index }) => index > log.commit);
  if (lacks && !isGivenUp)
    await recordOutdated(member, `database ${question.slot} has changes that it lacks`);
  if (!lacks && isGivenUp) await takeBack(member, BigInt(question.replicaId));
  return { comparison: lacks ? 'lacks' : 'confirms', checks: [], isGivenUp };
}

/** Returns whether the log is compacted past the asking replica's end, and nothing else shows that it had that end. */
async function isUnknownTo(
  log: CommittedLog,
  { checks: [end], terms = [], replicaId }: Question,
  { remembered }: Answerer,
): Promise<boolean> {
  if (end === undefined || end.index > log.commit || (await log.checkAt(end.index)) !== undefined)
    return false;
  const sharedTerm = remembered.memory.of(BigInt(replicaId))?.term ?? 0;
  return !runsContain(remembered.terms.runs, { other: terms, sharedTerm });
}

async function recordOutdated(member: ClusterReplica, reason: string): Promise<void> {
  const { table, key } = auditHalted;
  const [halt, givenUp] = await member.state.getMany([auditHalted, givenUpReplicas]);
  if (halt !== undefined && reasonOfOutdated(halt) !== undefined) return;
  // An operator may accept the state at this moment. The asking replica asks again.
  const conditions = [unchanged({ table, key }, halt), unchanged(givenUpReplicas, givenUp)];
  await write(member, { conditions, operations: [haltedAsOutdated(reason)] });
}

/** The replica has this history, so it counts as a witness again. */
async function takeBack(member: ClusterReplica, id: ReplicaId): Promise<void> {
  const before = await member.state.get(givenUpReplicas.table, givenUpReplicas.key);
  const others = idsIn(before).filter((other) => other !== id);
  await write(member, {
    conditions: [unchanged(givenUpReplicas, before)],
    operations: [{ type: 'put', ...givenUpReplicas, value: Buffer.from(others.join(' ')) }],
  });
}

function idsIn(value: Uint8Array | undefined): ReplicaId[] {
  return (value && asBuffer(value).toString().match(/\d+/g)?.map(BigInt)) ?? [];
}

function unchanged(row: typeof givenUpReplicas, value: Uint8Array | undefined): Condition {
  return value === undefined ? { ...row, exists: false } : { ...row, equals: value };
}

async function write({ replica }: ClusterReplica, batch: Batch): Promise<void> {
  const body = encodeBatch(batch);
  await replica.write({ body, requestId: mintRequestId(replica.timeMs()), isEssential: true }, stepMs);
}

function runningLog({ driver }: ClusterReplica): CommittedLog {
  return {
    commit: driver.status().commit,
    checkAt: async (index) => {
      const entry = (await driver.readCommitted(index - 1, 0))?.entries[0];
      return entry && checkOf(entry);
    },
  };
}

async function lastChecks(log: CommittedLog): Promise<Checks> {
  const checks: Checks[number][] = [];
  for (let index = log.commit; index > Math.max(0, log.commit - comparedEntries); index--) {
    const check = await log.checkAt(index);
    if (check !== undefined) checks.push({ index, ...check });
  }
  return checks;
}

async function differs(log: CommittedLog, checks: Checks): Promise<boolean> {
  const last = log.commit === 0 ? undefined : await log.checkAt(log.commit);
  for (const { index, term, crc } of checks) {
    // Within one history, terms never go down. That also shows where one log was compacted.
    if (last !== undefined && (index - log.commit) * (term - last.term) < 0) return true;
    const own = index <= log.commit ? await log.checkAt(index) : undefined;
    if (own === undefined) continue;
    if (own.term !== term || (own.crc !== undefined && crc !== undefined && own.crc !== crc)) return true;
  }
  return false;
}
