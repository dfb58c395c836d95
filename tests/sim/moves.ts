/** Replica moves in the simulation. The rules and the steps of a join are the real ones; this stands for `ReplicaMover`. */
import { nextJoinStep } from '../../s3db/cluster/membership.ts';
import {
  endedMove,
  moveRules,
  nextMove,
  nextRemoval,
  stayingReplicas,
  successorOf,
  type Move,
  type MoveRecord,
  type MoveView,
  type Place,
  type SeenReplica,
} from '../../s3db/cluster/move_rules.ts';
import type { ConfigurationChange, LogIndex, ReplicaId, Status } from '../../s3db/raft/types.ts';
import { ViolationError } from './checks.ts';
import type { Random } from './random.ts';
import type { Life } from './replica.ts';
import type { Settings } from './settings.ts';

interface World {
  readonly settings: Settings;
  readonly random: Random;
  readonly now: () => number;
  /** Runs a function later, unless the faults have ended by then. */
  readonly after: (time: number, run: () => void) => void;
  readonly leader: () => Life | undefined;
  readonly change: (change: ConfigurationChange) => void;
  readonly isRunning: (id: ReplicaId) => boolean;
  readonly lastIndexOf: (id: ReplicaId) => LogIndex;
  /** Whether a majority is left without the replica. Otherwise the faults have taken more than any protocol survives. */
  readonly canSpare: (id: ReplicaId) => boolean;
  readonly add: (slot: number) => ReplicaId;
  readonly switchOff: (id: ReplicaId) => void;
  readonly overwritesRecord: boolean;
}

const disksPerHost = 2;
const maxLagEntries = 10;
const hostOf = (node: number): number => Math.floor(node / disksPerHost);
const placeOf = (node: number): Place => ({ host: `${hostOf(node)}`, disk: `${node}` });

/** Hosts that move replicas, each by its own late view. Each replica begins on its own host, and two hosts are spare. */
export class Moves {
  /** Number of moves that were completed. */
  done = 0;
  readonly #world: World;
  readonly #hosts: number;
  readonly #holders = new Map<number, { readonly id: ReplicaId; readonly node: number }>();
  readonly #slots = new Map<ReplicaId, number>();
  readonly #troubleSince = new Map<ReplicaId | Move, number>();
  /** Commit index that each move has seen when it began. */
  readonly #begunAt = new Map<Move, LogIndex>();
  readonly #started = new Set<Move>();
  /** End of the leader's log when a learner was first seen in its term. */
  readonly #seenAt = new Map<ReplicaId, Pick<Status, 'term' | 'lastIndex'>>();
  readonly #listed = new Set<ReplicaId>();
  #record: MoveRecord = { retired: [], leaving: [] };

  constructor(world: World) {
    this.#world = world;
    this.#hosts = world.settings.size + 2;
    for (let slot = 1; slot <= world.settings.size; slot++)
      this.#hold(slot, BigInt(slot), (slot - 1) * disksPerHost);
  }

  /** Lets the new replicas ask to join, and one host take a turn. */
  turn(): void {
    const { random } = this.#world;
    this.#join();
    const host = random.below(this.#hosts);
    const record = this.#record;
    this.#withMajority((leader) => {
      const status = leader.status();
      const view = this.#view(status, { host, record });
      this.#retire(view, status);
      if (record.move !== undefined) this.#goOn(record.move, { host, view });
      this.#begin(view, { host, commit: status.commit });
      // An operator removes a disk that works.
      if (record.move === undefined && random.chance(0.05))
        this.#write(record, { ...record, leaving: [`${random.pick(status.configuration.voters)}`] });
    });
  }

  #hold(slot: number, id: ReplicaId, node: number): void {
    this.#holders.set(slot, { id, node });
    this.#slots.set(id, slot);
  }

  #join(): void {
    const { leader, isRunning, change } = this.#world;
    const configuration = leader()?.status().configuration;
    if (configuration === undefined) return;
    for (const [slot, { id }] of this.#holders) {
      const step = nextJoinStep(configuration, { slot, replicaId: id }, (one) => this.#slots.get(one));
      if (step !== undefined && isRunning(id)) change(step);
    }
  }

  /** The record is a row of the database, so only a leader with a majority can read or write it. */
  #withMajority(run: (leader: Life) => void): void {
    const leader = this.#world.leader();
    leader?.read(({ kind }) => {
      if (kind === 'state') this.#world.after(0, () => this.#world.leader() === leader && run(leader));
    });
  }

  /** Runs a step a little later, and sometimes much later, as a process does that was suspended. */
  #late(run: () => void): void {
    const { random, settings, after } = this.#world;
    after(random.around(random.chance(0.1) ? settings.faults.duration : settings.network.delay), run);
  }

  #write(from: MoveRecord, to: MoveRecord, written?: () => void): void {
    this.#late(() =>
      this.#withMajority(() => {
        if (this.#record !== from && !this.#world.overwritesRecord) return;
        this.#record = to;
        written?.();
        this.#checkLayout();
      }),
    );
  }

  #view(status: Status, { host, record }: { readonly host: number; readonly record: MoveRecord }): MoveView {
    const { settings, isRunning } = this.#world;
    const { voters } = status.configuration;
    const learners = status.configuration.learners.filter((id) => this.#isListed(id, status));
    const replicas = [...this.#holders].flatMap(([slot, holder]): SeenReplica[] => {
      const id = [...voters, ...learners].find((one) => this.#slots.get(one) === slot);
      if (id === undefined) return [];
      const progress = status.progress.find((one) => one.id === holder.id);
      const isCurrent = progress?.state === 'replicate' && status.lastIndex - progress.match <= maxLagEntries;
      const state = progress?.live !== true ? 'down' : isCurrent ? 'current' : 'filling';
      const troubleMs = this.#lasted(id, state === 'down' || record.leaving.includes(`${id}`));
      return [
        {
          ...{ slot, incarnation: `${id}`, place: placeOf(holder.node), isVoter: voters.includes(id) },
          state,
          troubleMs,
          hasFailedDisk: !isRunning(holder.id),
          isOwn: hostOf(holder.node) === host,
        },
      ];
    });
    const isStalled = (successorOf({ record, replicas })?.state ?? 'down') === 'down';
    const wait = settings.electionTicks * settings.tick;
    return {
      record,
      replicas,
      freeSlot: Math.max(...this.#holders.keys(), ...record.retired) + 1,
      stalledMs: record.move === undefined ? 0 : this.#lasted(record.move, isStalled),
      policy: {
        movesDead: true,
        replicas: 0,
        failedMs: wait,
        silentMs: 2 * wait,
        headStartMs: wait,
        giveUpMs: 4 * wait,
      },
    };
  }

  /** Movers see a learner in the replica list. That row is written after the entry that adds it, so a crash can't undo it. */
  #isListed(id: ReplicaId, { term, lastIndex, commit }: Status): boolean {
    if (this.#seenAt.get(id)?.term !== term) this.#seenAt.set(id, { term, lastIndex });
    if (commit >= (this.#seenAt.get(id)?.lastIndex ?? lastIndex)) this.#listed.add(id);
    return this.#listed.has(id);
  }

  #lasted(subject: ReplicaId | Move, isInTrouble: boolean): number {
    const now = this.#world.now();
    if (!isInTrouble) this.#troubleSince.delete(subject);
    else if (!this.#troubleSince.has(subject)) this.#troubleSince.set(subject, now);
    return now - (this.#troubleSince.get(subject) ?? now);
  }

  #begin(view: MoveView, { host, commit }: { readonly host: number; readonly commit: LogIndex }): void {
    const targets = Array.from({ length: this.#hosts * disksPerHost }, (_, node) => ({
      node,
      place: placeOf(node),
      isOffered: hostOf(node) === host,
    }));
    const move = nextMove(view, targets);
    if (move === undefined) return;
    this.#write(view.record, { ...view.record, move }, () => this.#begunAt.set(move, commit));
  }

  #goOn(move: Move, { host, view }: { readonly host: number; readonly view: MoveView }): void {
    const ended = endedMove(view);
    if (ended === undefined) {
      if (hostOf(move.node) === host) this.#start(move, view);
      return;
    }
    const successor = successorOf(view)?.incarnation;
    const needed = (this.#begunAt.get(move) ?? 0) - maxLagEntries;
    if (ended.isDone && this.#world.lastIndexOf(BigInt(successor ?? 0)) < needed)
      throw new ViolationError(`slot ${move.from} is given up before its successor has the log`);
    this.#write(view.record, ended.record, () => (this.done += Number(ended.isDone)));
  }

  #start(move: Move, view: MoveView): void {
    const { isRunning, canSpare, switchOff, add } = this.#world;
    if (this.#started.has(move)) return;
    const old = this.#holders.get(move.slot)?.id;
    if (old !== undefined) {
      const source = view.replicas.find(({ incarnation }) => incarnation === move.former);
      if (source === undefined || !moveRules.mayMoveInPlace(source)) return;
      if (isRunning(old)) throw new ViolationError(`replica ${old} works, and loses its directory`);
      if (!canSpare(old)) return;
      switchOff(old);
    }
    this.#started.add(move);
    this.#hold(move.slot, add(move.slot), move.node);
    this.#checkLayout();
  }

  #retire(view: MoveView, { id: leader, configuration, progress }: Status): void {
    const { canSpare, switchOff, change, settings, random } = this.#world;
    // A removed replica runs on for a while, as one does whose host returns.
    for (const id of configuration.removed) if (random.chance(0.1) && canSpare(id)) switchOff(id);
    const id = this.#holders.get(nextRemoval(view) ?? 0)?.id;
    if (id === undefined) return;
    const isLiveVoter = progress.some((one) => one.id === id && one.live && !one.learner);
    if (isLiveVoter && configuration.voters.length <= settings.size && view.record === this.#record)
      throw new ViolationError(`voter ${id} works, and is removed before another one votes`);
    const heir = stayingReplicas(view).find(({ isVoter, state }) => isVoter && state === 'current');
    if (id !== leader) this.#late(() => canSpare(id) && change({ type: 'remove', id }));
    else if (heir?.incarnation !== undefined) this.#world.leader()?.transfer(BigInt(heir.incarnation));
  }

  /** Apart from the one that is being filled, the replicas stay as many as they were, each on its own host. */
  #checkLayout(): void {
    const { move, retired } = this.#record;
    const hosts = [...this.#holders]
      .filter(([slot]) => !retired.includes(slot) && (slot !== move?.slot || slot === move.from))
      .map(([, { node }]) => hostOf(node));
    if (hosts.length !== this.#world.settings.size)
      throw new ViolationError(`moves have left ${hosts.length} replicas`);
    if (new Set(hosts).size < hosts.length)
      throw new ViolationError('moves have put two replicas on one host');
  }
}
