import { isMember, quorumSize } from '../../s3db/raft/configuration.ts';
import { decodeConfiguration } from '../../s3db/raft/configuration_codec.ts';
import type { RaftOptions } from '../../s3db/raft/core.ts';
import { PeerMemory } from '../../s3db/raft/peer_memory.ts';
import {
  diskContents,
  ReturnCheck,
  type DiskContents,
  type PeerAnswer,
} from '../../s3db/raft/return_check.ts';
import type { Configuration, LogIndex, Message, ReplicaId } from '../../s3db/raft/types.ts';
import { Checks, ViolationError } from './checks.ts';
import { Client, beginningOf, callsOfGroup, groupModel, storeModel } from './clients.ts';
import type { History } from './clients.ts';
import { Disk } from './disk.ts';
import { checkLinearizable } from './linearizability.ts';
import { mix } from './machine.ts';
import type { Machine } from './machine.ts';
import { Moves } from './moves.ts';
import { Network } from './network.ts';
import type { Address } from './network.ts';
import { Random } from './random.ts';
import { CoreLife } from './replica.ts';
import type { Life, Surroundings } from './replica.ts';
import { drawSettings } from './settings.ts';
import type { Overrides, Settings } from './settings.ts';
import { Timeline } from './timeline.ts';

/** Replacements for the simulator's own parts, for mutants. Mutants of the core don't need them. */
export interface Parts {
  readonly newDisk?: (snapshot: ConstructorParameters<typeof Disk>[0]) => Disk;
  readonly newLife?: (id: ReplicaId, disk: Disk, world: Surroundings) => Life;
  /** Resolves when no replica does real work, such as reading a file. Simulated time stands still until then. */
  readonly settled?: () => Promise<void>;
  /** Whether leaders keep the log for a follower that installs a snapshot, so that it needs no second one. */
  readonly keepsLogForFollowers?: boolean;
  /** A replica that lost its disk starts again with an empty disk and its old id. */
  readonly forgetsIdentity?: boolean;
  /** A replica starts although its disk is damaged. */
  readonly acceptsDamage?: boolean;
  /** A snapshot is installed although a part of it was lost. */
  readonly acceptsPartialSnapshots?: boolean;
  /** A replica restarts without asking the others whether its disk is up to date. */
  readonly asksNobody?: boolean;
  /** Replicas don't remember each other's logs. */
  readonly forgetsPeers?: boolean;
  /** A host writes the record of moves although another has changed it. */
  readonly overwritesMoves?: boolean;
  /** The new replica of a move founds a cluster. */
  readonly foundsAfterMove?: boolean;
}

/** One replica over all its restarts: its address, its disk, and its current run, if any. */
interface Seat {
  readonly id: ReplicaId;
  readonly address: Address;
  disk: Disk;
  readonly speed: number;
  /** What the replica remembers of the others, in memory and on its disk. */
  memory: PeerMemory;
  saved: { readonly at: number; readonly positions: ReturnType<PeerMemory['entries']> };
  life: Life | undefined;
  /** Set while the replica asks the others whether it may take part again. */
  returning: ReturnCheck | undefined;
  /** Set if its disk is an older copy. */
  outdated: Outdated | undefined;
  /** Whether it votes, for a long time, only for logs that reach as far as one it has heard of. */
  awaitsLog: boolean;
  pausedUntil: number;
  /** Whether the replica must not be started again. */
  gone: boolean;
  /** Whether the replica was never started. */
  isNew: boolean;
}

interface Outdated {
  /** The lost disk; undefined once the replica takes part with the older copy. */
  lost: Disk | undefined;
  /**
   * Commit index of the whole cluster when the disk was replaced. With all entries up to it, the replica has caught up.
   */
  readonly committed: LogIndex;
}

export interface Outcome {
  readonly settings: Settings;
  readonly events: number;
  readonly hash: number;
  readonly violation: Error | undefined;
  /** Number of histories (one for each group of keys) whose check took too long. */
  readonly undecided: number;
  readonly counts: {
    readonly committed: number;
    readonly terms: number;
    readonly calls: number;
    readonly unknown: number;
    readonly snapshots: number;
    readonly restarts: number;
    readonly changes: number;
    readonly olderCopies: number;
    readonly setAside: number;
    readonly moves: number;
  };
}

const MAX_SEATS = 9;
/** Microseconds between two saves of what replicas remember of each other. */
const saveEvery = 300_000;
/** Number of election timeouts for which a majority waits for a silent replica. */
const patienceElections = 3;
/**
 * The same for a replica with an older copy of its disk: longer than any fault, but shorter than the time to recover.
 * The log that it waits for may have been lost with entries that nobody had committed.
 */
const longPatienceElections = 150;
/** Number of calls whose order is checked across all groups. */
const wholeStoreCalls = 150;

/** A cluster with clients and faults, all determined by one seed. */
export class Simulation {
  readonly settings: Settings;
  readonly #parts: Parts;
  readonly #timeline = new Timeline();
  readonly #random: Random;
  readonly #network: Network;
  readonly #checks: Checks;
  readonly #seats = new Map<ReplicaId, Seat>();
  readonly #clients: Client[] = [];
  readonly #history: History = [];
  #moves: Moves | undefined;
  #nextId = 1n;
  #acknowledged = 0;
  #calm = false;
  #events = 0;
  #hash = 0;
  #snapshots = 0;
  #restarts = 0;
  #changes = 0;
  #olderCopies = 0;
  #setAside = 0;
  #undecided = 0;
  #violation: Error | undefined;

  constructor(seed: number, options: { overrides?: Overrides; parts?: Parts } = {}) {
    this.settings = drawSettings(seed, options.overrides);
    this.#parts = options.parts ?? {};
    this.#random = new Random(seed + 2 ** 40);
    this.#network = new Network({
      settings: this.settings.network,
      timeline: this.#timeline,
      random: this.#random.fork(),
      deliver: (to, message) => this.#deliver(to, message),
    });
    this.#checks = new Checks({ disks: () => this.#disks(), onLeader: (id) => this.#troubleFor(id) });
    this.#begin();
  }

  /** Runs to the end, or to the first violation. */
  run(): Outcome {
    try {
      for (const _ of this.#steps());
    } catch (error) {
      this.#caught(error);
    }
    return this.#outcome();
  }

  /** Like `run`, for replicas that use promises: between two events, all pending promise callbacks run. */
  async runAsync(): Promise<Outcome> {
    try {
      for (const _ of this.#steps()) {
        await new Promise(setImmediate);
        await this.#parts.settled?.();
      }
    } catch (error) {
      this.#caught(error);
    }
    return this.#outcome();
  }

  *#steps(): Generator<void> {
    for (let i = 0; i < this.settings.events; i++) {
      this.#step();
      yield;
    }
    yield* this.#recover();
    this.#undecided = this.#checkHistory();
  }

  #caught(error: unknown): void {
    if (!(error instanceof Error)) throw error;
    this.#violation ??= error;
  }

  #outcome(): Outcome {
    return {
      settings: this.settings,
      events: this.#events,
      hash: this.#hash,
      violation: this.#violation,
      undecided: this.#undecided,
      counts: {
        committed: this.#checks.ledger.length - 1,
        terms: Math.max(...[...this.#seats.values()].map((seat) => seat.disk.hardState.term)),
        calls: this.#history.length,
        unknown: this.#history.filter((call) => call.returned === Infinity).length,
        snapshots: this.#snapshots,
        restarts: this.#restarts,
        changes: this.#changes,
        olderCopies: this.#olderCopies,
        setAside: this.#setAside,
        moves: this.#moves?.done ?? 0,
      },
    };
  }

  #step(): void {
    if (this.#violation !== undefined) throw this.#violation;
    if (!this.#timeline.step()) throw new Error('nothing is left to happen');
    this.#events++;
    this.#hash = mix(this.#hash, this.#timeline.now);
  }

  // --- Birth

  #begin(): void {
    const { size, workload, faults } = this.settings;
    const voters = Array.from({ length: size }, (_, i) => BigInt(i + 1));
    for (const address of voters.keys())
      this.#start(this.#seat(address, { voters, learners: [], removed: [] }));
    for (let id = 1; id <= workload.clients; id++) this.#addClient(id);
    this.#every(faults.crash, () => this.#crashSome());
    this.#every(faults.pause, () => this.#pauseSome());
    this.#every(faults.partition, () => this.#partition());
    this.#every(faults.clog, () => this.#clog());
    this.#every(faults.destruction, () => this.#destroySome());
    if (faults.moves === 0) this.#every(faults.membership, () => this.#changeMembership());
    this.#every(faults.transfer, () => this.#transfer());
    this.#every(faults.olderCopy, () => this.#bringBackOlderCopy());
    if (faults.moves > 0) this.#beginMoves();
    else if (faults.destruction + faults.olderCopy > 0 && faults.membership === 0)
      this.#every(faults.duration, () => this.#changeMembership());
  }

  #beginMoves(): void {
    const moves = new Moves({
      settings: this.settings,
      random: this.#random.fork(),
      now: () => this.#timeline.now,
      after: (time, run) => this.#timeline.after(time, () => this.#calm || run()),
      leader: () => this.#leader(),
      change: (change) => {
        if (this.#leader()?.change(change) === 'proposed') this.#changes++;
      },
      isRunning: (id) => this.#seats.get(id)?.life !== undefined,
      lastIndexOf: (id) => {
        const seat = this.#seats.get(id);
        // A disk that has failed since may have lost what it had.
        return seat?.outdated === undefined ? (seat?.life?.status().lastIndex ?? Infinity) : Infinity;
      },
      canSpare: (id) => this.#majorityWithout((seat) => seat.id === id),
      add: (slot) => {
        const voters = this.#parts.foundsAfterMove === true ? [this.#nextId] : [];
        const seat = this.#seat(slot - 1, { voters, learners: [], removed: [] });
        this.#start(seat);
        return seat.id;
      },
      switchOff: (id) => {
        const seat = this.#seats.get(id);
        seat?.life?.kill();
        if (seat !== undefined) Object.assign(seat, { life: undefined, returning: undefined, gone: true });
      },
      overwritesRecord: this.#parts.overwritesMoves === true,
    });
    this.#moves = moves;
    this.#every(this.settings.faults.moves, () => moves.turn());
  }

  #addClient(id: number): void {
    const client = new Client({
      id,
      settings: this.settings,
      timeline: this.#timeline,
      random: this.#random.fork(),
      history: this.#history,
      anyReplica: () => {
        const lives = this.#lives();
        return lives.length === 0 ? undefined : this.#random.pick(lives);
      },
      leader: () => this.#leader(),
      calm: () => this.#calm,
      acknowledged: (index) => {
        this.#acknowledged = Math.max(this.#acknowledged, index);
      },
      highestAcknowledged: () => this.#acknowledged,
      staleRead: (message) => {
        throw new ViolationError(message);
      },
    });
    this.#clients.push(client);
    client.start();
  }

  #seat(address: Address, configuration: Configuration): Seat {
    const id = this.#nextId++;
    const snapshot = { index: 0, term: 0, configuration };
    const disk = this.#parts.newDisk?.(snapshot) ?? new Disk(snapshot);
    const speed = 1 + (2 * this.#random.float() - 1) * this.settings.clockSkew;
    const seat: Seat = {
      ...{ id, address, disk, speed },
      memory: new PeerMemory(),
      saved: { at: 0, positions: [] },
      life: undefined,
      returning: undefined,
      outdated: undefined,
      awaitsLog: false,
      pausedUntil: 0,
      gone: false,
      isNew: true,
    };
    this.#seats.set(id, seat);
    this.#network.addressOf.set(id, address);
    return seat;
  }

  #start(seat: Seat): void {
    if (seat.life !== undefined || seat.returning !== undefined || seat.gone) return;
    // The replica's last writes may have become durable after the crash.
    if (seat.outdated !== undefined && hasCaughtUp(seat, seat.outdated)) seat.outdated = undefined;
    if (seat.disk.destroyed && this.#parts.forgetsIdentity !== true && this.#parts.acceptsDamage !== true)
      return;
    // If no disk can be an older copy, all replicas start at once. With the others' consent they would do the same,
    // only later.
    if (seat.isNew || this.settings.faults.olderCopy === 0 || this.#parts.asksNobody === true)
      this.#enter(seat);
    else this.#return(seat);
  }

  #enter(seat: Seat, logToMatch?: RaftOptions['logToMatch']): void {
    seat.isNew = false;
    const life: Life = this.#newLife(seat, logToMatch);
    seat.life = life;
    const tick = (): void => {
      this.#during(seat, life, () => life.tick());
      if (seat.life === life) this.#timeline.after(this.settings.tick * seat.speed, tick);
    };
    this.#timeline.after(this.#random.below(this.settings.tick), tick);
  }

  #newLife(seat: Seat, logToMatch: RaftOptions['logToMatch']): Life {
    const world: Surroundings = {
      settings: this.settings,
      timeline: this.#timeline,
      random: this.#random.fork(),
      checks: this.#checks,
      send: (message) => {
        this.#note(message);
        this.#network.send(seat.address, message);
      },
      sendSnapshot: (message, machine) => this.#sendSnapshot(seat, message, machine),
      failed: () => this.#crash(seat),
      violated: (error) => {
        this.#violation ??= error;
      },
      mayHang: () => this.#majorityWithout((other) => other === seat),
      calm: false,
      tick: this.settings.tick * seat.speed,
      logToMatch,
    };
    Object.defineProperty(world, 'calm', { get: () => this.#calm });
    return this.#parts.newLife?.(seat.id, seat.disk, world) ?? new CoreLife(seat.id, seat.disk, world);
  }

  /** Runs a function for a replica's current run: now, or after its pause. Does nothing if that run has ended. */
  #during(seat: Seat, life: Life | undefined, run: (life: Life) => void): void {
    if (life === undefined || seat.life !== life) return;
    if (seat.pausedUntil > this.#timeline.now) {
      this.#timeline.after(seat.pausedUntil - this.#timeline.now, () => this.#during(seat, life, run));
    } else {
      run(life);
    }
  }

  // --- Messages

  #note(message: Message): void {
    this.#hash = mix(
      mix(mix(this.#hash, message.type.length), Number(message.from) * 64 + Number(message.to)),
      message.term,
    );
  }

  #deliver(to: Address, message: Message): void {
    for (const seat of this.#seats.values()) {
      if (seat.address !== to) continue;
      this.#during(seat, seat.life, (life) => {
        this.#remember(seat, message);
        life.step(message);
      });
    }
  }

  #remember(seat: Seat, message: Message): void {
    if (this.settings.faults.olderCopy === 0) return;
    seat.memory.observe(message);
    if (this.#timeline.now < seat.saved.at + saveEvery) return;
    seat.saved = { at: this.#timeline.now, positions: seat.memory.entries() };
  }

  // --- Starting again

  /** Simulates `s3db/cluster/cluster_return.ts`. */
  #return(seat: Seat): void {
    const check = new ReturnCheck(contentsOf(seat));
    seat.returning = check;
    const { electionTicks, tick } = this.settings;
    const patience = patienceElections * electionTicks * tick;
    let majoritySince: number | undefined;
    const ask = (): void => {
      if (seat.returning !== check) return;
      const { now } = this.#timeline;
      // If the replicas that know what a disk has lost are away for longer than the timeout, no protocol can notice the
      // loss. So there is no timeout in that case.
      const isPatienceOver =
        seat.outdated === undefined && majoritySince !== undefined && now >= majoritySince + patience;
      const verdict = check.verdict({ everyoneAnswered: false, isPatienceOver });
      if (verdict.kind === 'enter') {
        seat.returning = undefined;
        seat.disk.hardState = verdict.hardState;
        if (seat.outdated !== undefined) seat.outdated.lost = undefined;
        seat.awaitsLog = seat.outdated !== undefined && verdict.logToMatch !== undefined;
        const ticks = (seat.awaitsLog ? longPatienceElections : patienceElections) * electionTicks;
        this.#enter(seat, verdict.logToMatch === undefined ? undefined : { ...verdict.logToMatch, ticks });
        return;
      }
      if (verdict.kind === 'outdated' && verdict.majorityIsLeft) {
        this.#quarantine(seat);
        return;
      }
      if (verdict.kind === 'wait' && verdict.majorityIsPresent) majoritySince ??= now;
      for (const other of this.#seats.values()) if (other !== seat) this.#ask(seat, other);
      this.#timeline.after(2 * tick, ask);
    };
    ask();
  }

  #ask(seat: Seat, other: Seat): void {
    const check = seat.returning;
    this.#network.carry(seat.address, other.address, () => {
      const answer = this.#answer(other, seat.id);
      if (answer === undefined) return;
      this.#network.carry(other.address, seat.address, () => check?.heard(answer));
    });
  }

  /** Returns a replica's answer, or undefined if it is down or paused. */
  #answer(seat: Seat, asking: ReplicaId): PeerAnswer | undefined {
    if (seat.gone || seat.pausedUntil > this.#timeline.now) return undefined;
    const known = this.#parts.forgetsPeers === true ? undefined : seat.memory.of(asking);
    if (seat.life !== undefined) {
      const { id, term, lastTerm, lastIndex, configuration } = seat.life.status();
      return { id, term, lastTerm, lastIndex, configuration, takesPart: true, known };
    }
    if (seat.returning === undefined) return undefined;
    const contents = contentsOf(seat);
    return { ...contents, term: contents.hardState.term, takesPart: false, known };
  }

  /** Gives up a replica whose disk is an older copy. A new replica must take its place. */
  #quarantine(seat: Seat): void {
    this.#setAside++;
    seat.returning = undefined;
    seat.disk = seat.outdated?.lost ?? seat.disk;
    seat.disk.destroyed = true;
    seat.outdated = undefined;
  }

  /**
   * Sends a snapshot in several chunks, one after another. The sender learns the outcome; the receiver installs all or
   * nothing.
   */
  #sendSnapshot(from: Seat, message: Extract<Message, { type: 'snapshot' }>, machine: Machine): void {
    const to = this.#seats.get(message.to);
    const sender = from.life;
    const chunks = this.#random.between(1, 4);
    let delay = 0;
    let lost = to?.life === undefined || this.#network.isCut(from.address, to.address);
    for (let i = 0; i < chunks && to !== undefined; i++) {
      delay += this.#network.delay(from.address, to.address);
      if (this.#random.chance(this.settings.network.snapshotChunkLoss) && !this.#calm) {
        lost = true;
        if (this.#parts.acceptsPartialSnapshots === true) {
          lost = false;
          for (const key of [...machine.values.keys()].slice(0, 1)) machine.values.delete(key);
        }
      }
    }
    const receiver = to?.life;
    this.#timeline.after(delay, () => {
      let outcome: 'sent' | 'failed' = 'failed';
      if (!lost && to !== undefined && to.life === receiver) {
        outcome = 'sent';
        this.#snapshots++;
        this.#during(to, receiver, (life) => life.receiveSnapshot(message, machine));
      }
      // The report isn't delayed as long as the snapshot, because the links may work again by now.
      const report = Math.min(delay, 10 * this.settings.network.delay);
      this.#timeline.after(report, () =>
        this.#during(from, sender, (life) => life.snapshotStatus(message.to, outcome)),
      );
    });
  }

  // --- Who is there

  *#disks(): Iterable<readonly [ReplicaId, Disk]> {
    for (const { id, disk, outdated } of this.#seats.values()) {
      yield [id, disk];
      if (outdated?.lost !== undefined) yield [id, outdated.lost];
    }
  }

  #lives(): Life[] {
    const lives: Life[] = [];
    for (const { life, pausedUntil } of this.#seats.values()) {
      if (life !== undefined && pausedUntil <= this.#timeline.now) lives.push(life);
    }
    return lives;
  }

  #leader(): Life | undefined {
    let best: Life | undefined;
    for (const life of this.#lives()) {
      const { role, term } = life.status();
      if (role === 'leader' && (best === undefined || best.status().term < term)) best = life;
    }
    return best;
  }

  #someSeat(): Seat | undefined {
    const seats = [...this.#seats.values()].filter((seat) => seat.life !== undefined);
    return seats.length === 0 ? undefined : this.#random.pick(seats);
  }

  /** Returns all configurations that may still become active somewhere. */
  #configurations(): Configuration[] {
    const found: Configuration[] = [];
    for (const seat of this.#seats.values()) {
      if (seat.gone) continue;
      if (seat.life !== undefined) found.push(seat.life.status().configuration);
      for (const disk of [seat.disk, seat.outdated?.lost]) {
        if (disk === undefined) continue;
        found.push(disk.snapshot.configuration);
        for (const entry of disk.entries)
          if (entry.type === 'config') found.push(decodeConfiguration(entry.data));
      }
    }
    // A learner may be promoted before its leader notices that the learner is lost.
    const promoted = found.flatMap((configuration) =>
      configuration.learners.map((id) => ({ ...configuration, voters: [...configuration.voters, id] })),
    );
    return [...found, ...promoted].filter(({ voters }) => voters.length > 0);
  }

  /** Returns whether, without the given replicas, every configuration still has a majority of working voters. */
  #majorityWithout(lost: (seat: Seat) => boolean): boolean {
    return this.#configurations().every((configuration) => {
      const left = configuration.voters.filter((id) => {
        const seat = this.#seats.get(id);
        if (seat === undefined || seat.gone || seat.disk.destroyed || lost(seat)) return false;
        if (seat.life?.hangs === true) return false;
        return seat.outdated === undefined || hasCaughtUp(seat, seat.outdated);
      });
      return left.length >= quorumSize(configuration);
    });
  }

  // --- Misfortunes

  #every(mean: number, run: () => void): void {
    if (mean === 0) return;
    this.#timeline.after(this.#random.around(mean), () => {
      if (this.#calm) return;
      run();
      this.#every(mean, run);
    });
  }

  #duration(): number {
    return this.#random.around(this.settings.faults.duration);
  }

  #crash(seat: Seat): void {
    if (seat.life === undefined) return;
    seat.life.kill();
    seat.life = undefined;
    seat.memory = new PeerMemory(seat.saved.positions);
    seat.awaitsLog = false;
    this.#restarts++;
    this.#timeline.after(this.#duration(), () => this.#start(seat));
  }

  #crashSome(): void {
    // Sometimes all replicas crash at once, as in a power cut.
    if (this.#random.chance(0.1)) {
      for (const seat of this.#seats.values()) this.#crash(seat);
      return;
    }
    const seat = this.#random.chance(0.4) ? this.#seats.get(this.#leader()?.id ?? 0n) : this.#someSeat();
    if (seat !== undefined) this.#crash(seat);
  }

  /**
   * Crashes or isolates a new leader while its first entries are being replicated, as in figure 8 of the Raft paper.
   */
  #troubleFor(leader: ReplicaId): void {
    if (!this.#random.chance(this.settings.faults.newLeader) || this.#calm) return;
    const crashes = this.#random.chance(0.5);
    const { network, disk } = this.settings;
    this.#timeline.after(this.#random.around(2 * (network.delay + disk.syncDelay)), () => {
      const seat = this.#seats.get(leader);
      if (seat === undefined || this.#calm) return;
      if (crashes) this.#crash(seat);
      else this.#isolate([seat.address]);
      // A leader that survives this may be hit again.
      this.#timeline.after(2 * this.#duration(), () => {
        if (this.#leader()?.id === leader) this.#troubleFor(leader);
      });
    });
  }

  #isolate(side: readonly Address[]): void {
    const others = this.#addresses().filter((address) => !side.includes(address));
    this.#cutFor(
      side.flatMap((a) =>
        others.flatMap((b): [Address, Address][] => [
          [a, b],
          [b, a],
        ]),
      ),
    );
  }

  #cutFor(links: readonly (readonly [Address, Address])[]): void {
    for (const [from, to] of links) this.#network.cut(from, to);
    this.#timeline.after(this.#duration(), () => {
      for (const [from, to] of links) this.#network.mend(from, to);
    });
  }

  #pauseSome(): void {
    const seat = this.#someSeat();
    if (seat !== undefined) seat.pausedUntil = this.#timeline.now + this.#duration();
  }

  #addresses(): Address[] {
    return [...new Set([...this.#seats.values()].filter((seat) => !seat.gone).map((seat) => seat.address))];
  }

  #partition(): void {
    const addresses = this.#random.shuffled(this.#addresses());
    const side = new Set(addresses.slice(0, this.#random.between(1, Math.ceil(addresses.length / 2))));
    const kind = this.#random.below(4);
    const links: [Address, Address][] = [];
    for (const from of addresses) {
      for (const to of addresses) {
        if (from === to) continue;
        const across = side.has(from) !== side.has(to);
        // The partition affects both directions, only outgoing or incoming messages, or random links.
        if (kind === 0 && across) links.push([from, to]);
        else if (kind === 1 && across && side.has(from)) links.push([from, to]);
        else if (kind === 2 && across && side.has(to)) links.push([from, to]);
        else if (kind === 3 && this.#random.chance(0.3)) links.push([from, to]);
      }
    }
    this.#cutFor(links);
  }

  #clog(): void {
    const addresses = this.#addresses();
    const one = this.#random.pick(addresses);
    const [out, into] = this.#random.pick([
      [true, false],
      [false, true],
      [true, true],
    ] as const);
    for (const other of addresses) {
      if (out && this.#random.chance(0.7)) this.#network.clog(one, other, this.#duration());
      if (into && this.#random.chance(0.7)) this.#network.clog(other, one, this.#duration());
    }
  }

  #destroySome(): void {
    const seat = this.#someSeat();
    if (seat === undefined || !this.#majorityWithout((other) => other === seat)) return;
    if (this.#parts.forgetsIdentity === true) {
      this.#forget(seat);
      return;
    }
    this.#crash(seat);
    seat.disk.destroyed = true;
    if (this.#parts.acceptsDamage === true) flipBit(seat.disk, this.#random);
  }

  /** Copies a replica's disk and brings the copy back after a later crash. */
  #bringBackOlderCopy(): void {
    const seat = this.#someSeat();
    if (seat === undefined) return;
    const copy = seat.disk.copy();
    const { saved } = seat;
    this.#timeline.after(this.#random.between(0, 3) * this.#duration(), () => {
      if (this.#calm || seat.life === undefined || seat.gone || seat.outdated !== undefined) return;
      if (!this.#majorityWithout((other) => other === seat)) return;
      this.#crash(seat);
      this.#network.endConnections(seat.id);
      seat.outdated = { lost: seat.disk, committed: this.#checks.committed };
      seat.disk = copy;
      seat.saved = saved;
      seat.memory = new PeerMemory(saved.positions);
      this.#olderCopies++;
    });
  }

  #forget(seat: Seat): void {
    this.#crash(seat);
    const { configuration } = seat.disk.snapshot;
    this.#seats.set(seat.id, {
      ...seat,
      disk: new Disk({ index: 0, term: 0, configuration }),
      life: undefined,
    });
    const reborn = this.#seats.get(seat.id);
    seat.gone = true;
    this.#timeline.after(this.#duration(), () => reborn !== undefined && this.#start(reborn));
  }

  #changeMembership(): void {
    const leader = this.#leader();
    if (leader === undefined) return;
    const { configuration } = leader.status();
    const propose = (change: Parameters<Life['change']>[0]): void => {
      if (leader.change(change) === 'proposed') this.#changes++;
    };
    // Urgent changes come first: remove a destroyed replica, then promote a learner. Otherwise the change is random.
    const destroyed = [...this.#seats.values()].find(
      ({ id, disk }) => disk.destroyed && isMember(configuration, id),
    );
    if (destroyed !== undefined && this.#random.chance(0.7)) {
      propose({ type: 'remove', id: destroyed.id });
      return;
    }
    const learner = configuration.learners[0];
    if (learner !== undefined && this.#random.chance(0.5)) {
      propose({ type: 'promote', id: learner });
      return;
    }
    this.#retire(configuration);
    const wanted = this.#random.between(3, 7);
    if (configuration.voters.length + configuration.learners.length < wanted) this.#addReplica(propose);
    else if (this.settings.faults.membership > 0 && configuration.voters.length > 1) {
      const id = this.#random.pick(configuration.voters);
      // An operator doesn't remove a healthy voter if a damaged cluster still needs it.
      if (this.#majorityWithout((seat) => seat.id === id)) propose({ type: 'remove', id });
    }
  }

  /** Switches off replicas that the committed configuration lists as removed. */
  #retire(configuration: Configuration): void {
    for (const seat of this.#seats.values()) {
      if (!configuration.removed.includes(seat.id) || seat.gone || !this.#random.chance(0.3)) continue;
      if (!this.#majorityWithout((other) => other === seat)) continue;
      seat.life?.kill();
      seat.life = undefined;
      seat.gone = true;
    }
  }

  #addReplica(propose: (change: Parameters<Life['change']>[0]) => void): void {
    const used = new Set(
      [...this.#seats.values()].filter((seat) => seat.life !== undefined).map((seat) => seat.address),
    );
    const free = Array.from({ length: MAX_SEATS }, (_, i) => i).filter((address) => !used.has(address));
    if (free.length === 0) return;
    // Proposes a replica again that is still waiting to be added.
    const configurations = this.#configurations();
    const waiting = [...this.#seats.values()].find(
      ({ id, gone, disk }) =>
        !gone &&
        !disk.destroyed &&
        !configurations.some((known) => isMember(known, id) || known.removed.includes(id)),
    );
    const seat = waiting ?? this.#seat(this.#random.pick(free), { voters: [], learners: [], removed: [] });
    this.#start(seat);
    propose({ type: 'addLearner', id: seat.id });
  }

  #transfer(): void {
    const leader = this.#leader();
    if (leader !== undefined) leader.transfer(this.#random.pick(leader.status().configuration.voters));
  }

  // --- The second phase

  /**
   * Ends all faults while a majority is up. The cluster must then elect a leader and commit entries, and all running
   * replicas must catch up.
   */
  *#recover(): Generator<void> {
    this.#calm = true;
    this.#network.heal();
    const down = new Set<Seat>();
    // The log that a replica waits for may be on any disk.
    const isLogAwaited = [...this.#seats.values()].some((seat) => seat.awaitsLog);
    for (const seat of this.#random.shuffled([...this.#seats.values()])) {
      if (
        this.#random.chance(0.5) &&
        !isLogAwaited &&
        this.#majorityWithout((other) => other === seat || down.has(other))
      )
        down.add(seat);
    }
    for (const seat of this.#seats.values()) {
      seat.pausedUntil = 0;
      if (down.has(seat)) {
        seat.life?.kill();
        seat.life = undefined;
        seat.returning = undefined;
        seat.gone = true;
      } else {
        this.#start(seat);
      }
    }
    // Several elections may fail, and snapshots and long logs take time with small windows.
    const { electionTicks, tick } = this.settings;
    const bound = this.#timeline.now + 400 * electionTicks * tick;
    const target = this.#checks.ledger.length;
    while (!this.#hasRecovered(target)) {
      if (this.#timeline.now > bound) throw new ViolationError(`no recovery: ${this.#describe()}`);
      this.#step();
      yield;
    }
    for (const client of this.#clients) client.stop();
  }

  #hasRecovered(target: number): boolean {
    const leader = this.#leader();
    if (leader === undefined || leader.status().commit <= target) return false;
    const { configuration, term, progress } = leader.status();
    const follows = new Set(progress.filter(({ state }) => state === 'replicate').map(({ id }) => id));
    return [...this.#seats.values()].every(({ id, life, returning, outdated }) => {
      if (returning !== undefined && outdated === undefined) return !isMember(configuration, id);
      if (life === undefined || life.hangs || !isMember(configuration, id)) return true;
      if (this.#parts.keepsLogForFollowers === true && id !== leader.id && !follows.has(id)) return false;
      const status = life.status();
      return status.term === term && status.applied > target;
    });
  }

  #describe(): string {
    const lines = [...this.#seats.values()].map(({ id, life, gone, disk, returning }) => {
      if (life === undefined)
        return `${id}: ${returning === undefined ? 'down' : 'asks'}${gone ? ' for good' : ''}${disk.destroyed ? ', destroyed' : ''}`;
      const { role, term, leader, commit, applied, lastIndex, configuration } = life.status();
      return `${id}: ${role} term ${term} leader ${leader} commit ${commit} applied ${applied} last ${lastIndex} voters ${configuration.voters.join()} learners ${configuration.learners.join()}`;
    });
    return lines.join('; ');
  }

  // --- Afterwards

  #checkHistory(): number {
    let undecided = 0;
    for (let group = 0; group < this.settings.workload.groups; group++) {
      const verdict = checkLinearizable(callsOfGroup(this.#history, group), groupModel, 200_000);
      if (verdict === 'violation')
        throw new ViolationError(`the history of group ${group} is not linearizable`);
      if (verdict === 'undecided') undecided++;
    }
    // A read of everything must see all groups at the same moment. This search grows fast, so it covers only the
    // beginning.
    const beginning = beginningOf(this.#history, wholeStoreCalls);
    const verdict = checkLinearizable(beginning, storeModel(this.settings.workload.groups), 200_000);
    if (verdict === 'violation') throw new ViolationError('the history of all groups is not linearizable');
    return undecided;
  }
}

/**
 * Returns whether the replica takes part again and has everything that was committed when its disk became an older
 * copy.
 */
function hasCaughtUp({ disk }: Seat, { lost, committed }: Outdated): boolean {
  return lost === undefined && disk.machine.index >= committed;
}

function contentsOf({ id, disk }: Seat): DiskContents {
  return diskContents(id, disk.recover());
}

function flipBit(disk: Disk, random: Random): void {
  const at = random.below(Math.max(1, disk.entries.length));
  const entry = disk.entries[at];
  if (entry === undefined || entry.data.length === 0 || entry.type !== 'command') return;
  const data = Uint8Array.from(entry.data);
  data[data.length - 1]! ^= 1;
  disk.entries[at] = { ...entry, data };
}
