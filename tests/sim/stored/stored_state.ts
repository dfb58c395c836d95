import type { AppliedState } from '../../../s3db/driver/driver_ports.ts';
import type { Entry, SnapshotMeta } from '../../../s3db/raft/types.ts';
import type { StateMachine } from '../../../s3db/state/state_machine.ts';
import type { Outcome } from '../../../s3db/tables/request_memory.ts';
import { LogClock } from '../../../s3db/time/log_clock.ts';
import { encodeBatch } from '../../../s3db/wire/command.ts';
import { ViolationError } from '../checks.ts';
import { decodeCommand, type Machine } from '../machine.ts';
import type { SimulatedState, ReplicaPlace } from '../state.ts';
import { batchOf, numberOf, readsOfAll } from './commands.ts';
import { FollowedMachine } from './followed_machine.ts';
import { followed, openState, StoredDisk, type StoredWorld } from './stored_world.ts';

/** The process ended while it received a snapshot. */
class EndedError extends Error {
  override readonly name = 'EndedError';
}

/** Milliseconds since 1970 at the start of a simulation. */
const beginningMs = Date.UTC(2026, 5, 1);
const dayMs = 86_400_000;
/** How far log time may be ahead of the time that has really passed. */
const maxAheadMs = 10_000;
/** Chance that the whole state is compared with those of other replicas after a round of entries. */
const comparisons = 0.02;
/** Mean simulated time between two changes of a clock, in microseconds. */
const clockSteps = 3_000_000;

type OnOutcome = Parameters<AppliedState['apply']>[1];

/**
 * The real state machine on a real Level database, during one run of a replica. The model in `disk.machine` follows it
 * and checks it. Work takes simulated time, so that a crash, another snapshot or a read can come between its steps.
 */
export class StoredState implements SimulatedState {
  readonly #place: ReplicaPlace;
  readonly #world: StoredWorld;
  readonly #disk: StoredDisk;
  readonly #clock: LogClock;
  #state: StateMachine | undefined;
  /** Work that was requested and hasn't begun. */
  #next: (() => Promise<void>) | undefined;
  #staging: Promise<void> | undefined;
  /** Ends the reception of a snapshot because the process ends. */
  #endStaging: () => void = () => undefined;
  readonly #staged = new Map<number, FollowedMachine>();
  #dead = false;

  constructor(place: ReplicaPlace, world: StoredWorld) {
    if (!(place.disk instanceof StoredDisk)) throw new Error('the disk is not one of a StoredWorld');
    this.#place = place;
    this.#world = world;
    this.#disk = place.disk;
    this.#clock = new LogClock({
      logTimeMs: () => this.#opened().applied.logTimeMs,
      readClocks: async () =>
        this.#disk.machine.configuration.voters.map((id) => ({
          machine: String(id),
          wallMs: this.#wallMs(id),
        })),
      wall: () => this.#wallMs(place.id),
      monotonic: () => place.world.timeline.now / 1000,
    });
    this.#stepClock();
    void world.run(() => this.#open());
  }

  get applied(): { readonly index: number; readonly term: number } {
    const { index, term } = this.#disk.machine;
    return { index, term };
  }

  entryOf(data: Uint8Array): Uint8Array {
    const command = decodeCommand(data);
    const name = `${command.client} ${command.request}`;
    const createdMs = this.#world.createdMs.get(name) ?? this.#clock.nowMs();
    this.#world.createdMs.set(name, createdMs);
    const requestId = Buffer.alloc(16);
    requestId.writeUIntBE(createdMs, 0, 6);
    requestId.writeUInt32BE(command.client, 6);
    requestId.writeUInt32BE(command.request, 10);
    const body = encodeBatch(batchOf(command));
    return this.#opened().encodeCommand({ timestampMs: this.#clock.stampMs(), requestId, body });
  }

  apply(entries: readonly Entry[], onOutcome: OnOutcome): Promise<void> {
    return this.#later(0, async () => {
      const outcomes = new Map<number, Outcome>();
      const report: OnOutcome = (entry, outcome) => {
        outcomes.set(entry.index, outcome);
        if (!this.#dead) onOutcome(entry, outcome);
      };
      // Replicas on hard disks must have the same states as the others.
      // The model's disk has all applied entries, but a copy of the real directory would lack those that are held.
      const { id, world } = this.#place;
      const mayHold = id % 2n === 0n && world.settings.faults.olderCopy === 0;
      await this.#opened().apply(entries, report, { mayHold });
      for (const entry of entries) {
        followed(this.#place).follow(entry, outcomes.get(entry.index), this.#world.outcomes);
        this.#place.world.checks.applied(this.#place.watched);
      }
      this.#checkTime();
      if (this.#place.world.random.chance(comparisons)) await this.#compare();
    });
  }

  install(snapshot: SnapshotMeta): Promise<void> {
    const { installDelay } = this.#place.world.settings.disk;
    return this.#later(installDelay, async () => {
      const staged = this.#staged.get(snapshot.index);
      if (staged === undefined) throw new ViolationError('the core installs what was not staged');
      await this.#opened().install(snapshot);
      for (const index of this.#staged.keys()) if (index <= snapshot.index) this.#staged.delete(index);
      this.#disk.machine = staged;
      this.#place.world.checks.applied(this.#place.watched);
      await this.#compare();
    });
  }

  snapshot(ready: (machine: Machine) => void): void {
    void this.#world.run(async () => {
      const snapshot = await this.#opened().openSnapshot((index) => this.#place.snapshotAt(index));
      const pieces: Uint8Array[] = [];
      for await (const piece of snapshot.pieces()) pieces.push(Uint8Array.from(piece));
      await snapshot.close();
      const machine = followed(this.#place).clone();
      if (machine instanceof FollowedMachine) machine.pieces = pieces;
      ready(machine);
    });
  }

  stage(machine: Machine, done: () => void): void {
    // A replica refuses a second snapshot while it receives one.
    if (this.#staging !== undefined || !(machine instanceof FollowedMachine)) return;
    const staging = async (): Promise<void> => {
      try {
        const meta = await this.#opened().stage(this.#arriving(machine.pieces));
        this.#staged.set(meta.index, machine);
        if (!this.#dead) done();
      } catch (error) {
        if (!(error instanceof EndedError)) throw error;
      } finally {
        this.#staging = undefined;
      }
    };
    this.#staging = this.#world.run(staging);
  }

  async read(): Promise<Machine> {
    return this.#world.work.run(async () => {
      const { groups } = this.#place.world.settings.workload;
      const read = new FollowedMachine(this.#disk.machine.meta);
      const values = await this.#opened().getMany(readsOfAll(groups));
      for (const [key, value] of values.entries())
        if (value !== undefined) read.values.set(key, numberOf(value));
      return read;
    });
  }

  kill(): void {
    // The last change may have become durable, or not.
    const last = this.#place.world.random.chance(0.5) ? this.#next : undefined;
    this.#dead = true;
    this.#endStaging();
    this.#disk.close(async () => {
      await last?.();
      await this.#staging;
      const state = this.#opened();
      this.#world.open.delete(state);
      await state.close();
    });
  }

  async #open(): Promise<void> {
    await this.#disk.closed;
    this.#state = await openState(this.#disk.directory);
    this.#world.open.add(this.#state);
    await this.#compare();
  }

  #opened(): StateMachine {
    if (this.#state === undefined) throw new Error('the state machine is not open yet');
    return this.#state;
  }

  /** Runs real work after the simulated time that it takes: that of applying entries, and `moreDelay`. */
  #later(moreDelay: number, work: () => Promise<void>): Promise<void> {
    this.#next = work;
    const { settings, random } = this.#place.world;
    return new Promise((resolve, reject) => {
      this.#place.after(random.around(settings.disk.applyDelay) + moreDelay, () => {
        this.#next = undefined;
        this.#world.work.run(work).then(resolve, reject);
      });
    });
  }

  /** Yields the pieces of a snapshot as a slow network delivers them. */
  async *#arriving(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
    const { settings, random, timeline } = this.#place.world;
    for (const piece of pieces) {
      const middle = random.below(piece.length + 1);
      for (const part of [piece.subarray(0, middle), piece.subarray(middle)]) {
        const arrival = new Promise<void>((resolve, reject) => {
          timeline.after(random.around(settings.network.delay), resolve);
          this.#endStaging = () => reject(new EndedError('the process has ended'));
        });
        await this.#world.work.pause(arrival);
        yield part;
      }
    }
  }

  /** Compares the real state with the model, and with the states of other replicas at the same index. */
  async #compare(): Promise<void> {
    const { id, world } = this.#place;
    const state = this.#opened();
    const { machine } = this.#disk;
    const { index, term } = state.applied;
    if (index !== machine.index || (index > 0 && term !== machine.term))
      throw new ViolationError(`replica ${id}: the state is at ${index}, not at ${machine.index}`);
    const values = await state.getMany(readsOfAll(world.settings.workload.groups));
    for (const [key, value] of values.entries()) {
      const found = value === undefined ? 0 : numberOf(value);
      const expected = machine.values.get(key) ?? 0;
      if (found !== expected)
        throw new ViolationError(`replica ${id} has ${found} for ${key} at ${index}, not ${expected}`);
    }
    const digest = await state.digest();
    if ((this.#world.digests.get(index) ?? digest) !== digest)
      throw new ViolationError(`replica ${id} has another state than others at ${index}`);
    this.#world.digests.set(index, digest);
  }

  /** Log time decides what is deleted. So it must not follow a single wrong clock. */
  #checkTime(): void {
    const { logTimeMs } = this.#opened().applied;
    const aheadMs = logTimeMs - this.#trueMs();
    if (aheadMs > maxAheadMs) throw new ViolationError(`log time is ${aheadMs} ms ahead`);
  }

  #trueMs(): number {
    return beginningMs + this.#place.world.timeline.now / 1000;
  }

  #wallMs(id: bigint): number {
    const { wrongClock } = this.#world;
    return this.#trueMs() + (wrongClock?.id === id ? wrongClock.byMs : 0);
  }

  /**
   * Sets this replica's clock wrong by up to ten days, or the wrong one right again. Until the first command is applied,
   * all clocks are right, because a new database takes its time from the first leader's clock.
   */
  #stepClock(): void {
    const { random, calm } = this.#place.world;
    this.#place.after(random.around(clockSteps), () => {
      const byMs = (random.float() * 20 - 10) * dayMs;
      if (this.#world.wrongClock !== undefined || calm) this.#world.wrongClock = undefined;
      else if (this.#opened().applied.logTimeMs > 0) this.#world.wrongClock = { id: this.#place.id, byMs };
      this.#stepClock();
    });
  }
}
