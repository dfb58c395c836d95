import type { AppliedState } from '../../s3db/driver/driver_ports.ts';
import type { Entry, ReplicaId, SnapshotMeta } from '../../s3db/raft/types.ts';
import type { Outcome } from '../../s3db/tables/request_memory.ts';
import { ViolationError } from './checks.ts';
import type { Watched } from './checks.ts';
import type { Disk } from './disk.ts';
import type { Machine, Result } from './machine.ts';
import type { Surroundings } from './replica.ts';

/** The applied state during one run of a replica with the real driver. */
export interface SimulatedState extends AppliedState {
  /** Returns the data of the log entry for a client's command. Only a leader calls this. */
  entryOf(command: Uint8Array): Uint8Array;
  /** Calls `ready` with a snapshot of the state, to send it to another replica. */
  snapshot(ready: (machine: Machine) => void): void;
  /** Stages a received snapshot. Calls `done` when it can be installed. */
  stage(machine: Machine, done: () => void): void;
  /** Returns all values, for a read whose barrier has passed. */
  read(): Promise<Machine>;
  /** Ends the process at once. */
  kill(): void;
}

/** The replica that a state or a log belongs to. */
export interface ReplicaPlace {
  readonly id: ReplicaId;
  readonly disk: Disk;
  readonly world: Surroundings;
  readonly watched: Watched;
  /** Calls `run` after some simulated time, unless the process has ended by then. */
  after(delay: number, run: () => void): void;
  /** Returns the core's metadata for a snapshot at an index. */
  snapshotAt(index: number): SnapshotMeta;
}

export type NewState = (place: ReplicaPlace) => SimulatedState;

/** The model of the state machine, on a disk that loses nothing. */
export class ModelState implements SimulatedState {
  readonly #place: ReplicaPlace;
  readonly #staged = new Map<number, Machine>();

  constructor(place: ReplicaPlace) {
    this.#place = place;
  }

  get applied(): { readonly index: number; readonly term: number } {
    const { index, term } = this.#place.disk.machine;
    return { index, term };
  }

  apply(entries: readonly Entry[], onOutcome: Parameters<AppliedState['apply']>[1]): Promise<void> {
    return this.#slowly(() => this.#apply(entries, onOutcome));
  }

  install(snapshot: SnapshotMeta): Promise<void> {
    return this.#slowly(() => this.#install(snapshot), this.#place.world.settings.disk.installDelay);
  }

  entryOf(command: Uint8Array): Uint8Array {
    return command;
  }

  snapshot(ready: (machine: Machine) => void): void {
    ready(this.#place.disk.machine.clone());
  }

  stage(machine: Machine, done: () => void): void {
    this.#staged.set(machine.index, machine);
    done();
  }

  async read(): Promise<Machine> {
    return this.#place.disk.machine;
  }

  kill(): void {
    // Everything that was applied is on the disk.
  }

  #slowly(run: () => void, moreDelay = 0): Promise<void> {
    const { settings, random } = this.#place.world;
    return new Promise((resolve, reject) => {
      this.#place.after(random.around(settings.disk.applyDelay) + moreDelay, () => {
        try {
          run();
          resolve();
        } catch (error) {
          reject(error instanceof Error ? error : new Error(String(error)));
        }
      });
    });
  }

  #apply(entries: readonly Entry[], onOutcome: Parameters<AppliedState['apply']>[1]): void {
    const { disk, world, watched } = this.#place;
    for (const entry of entries) {
      const result = disk.machine.apply(entry);
      world.checks.applied(watched);
      if (result !== undefined) onOutcome(entry, outcomeOf(result, entry.index));
    }
  }

  #install(snapshot: SnapshotMeta): void {
    const { disk, world, watched } = this.#place;
    const staged = this.#staged.get(snapshot.index);
    if (staged === undefined) throw new ViolationError('the core installs what was not staged');
    for (const index of this.#staged.keys()) if (index <= snapshot.index) this.#staged.delete(index);
    disk.machine = staged;
    world.checks.applied(watched);
  }
}

function outcomeOf(result: Result, index: number): Outcome {
  switch (result) {
    case 'done':
      return { kind: 'applied', index };
    case 'refused':
      return { kind: 'conditionFailed', condition: 0 };
    case 'stale':
      return { kind: 'expired' };
  }
}
