import { given } from '../../base/given.ts';
import { RaftDriver } from '../../s3db/driver/driver.ts';
import { NotLeaderError } from '../../s3db/driver/driver_errors.ts';
import type { DriverClock, RaftNetwork } from '../../s3db/driver/driver_ports.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { ConfigurationChange, Message, ReplicaId, Status } from '../../s3db/raft/types.ts';
import { ViolationError, watch } from './checks.ts';
import type { Watched } from './checks.ts';
import type { Disk } from './disk.ts';
import type { Machine } from './machine.ts';
import type { Life, ReadAnswer, Surroundings, WriteAnswer } from './replica.ts';
import { DiskFailedError, ModelLog, never, type NewLog, type SimulatedLog } from './log.ts';
import { ModelState, type NewState, type ReplicaPlace, type SimulatedState } from './state.ts';

/** One run of a replica with the real driver on simulated storage, network and clock. */
export class DrivenLife implements Life {
  readonly id: ReplicaId;
  readonly disk: Disk;
  readonly watched: Watched;
  readonly #driver: RaftDriver;
  readonly #state: SimulatedState;
  readonly #log: SimulatedLog;
  readonly #world: Surroundings;
  readonly #snapshots = new Map<ReplicaId, (sent: boolean) => void>();
  readonly #answers = new Set<(answer: WriteAnswer) => void>();
  #tick: () => void = () => undefined;
  #dead = false;

  constructor(
    id: ReplicaId,
    disk: Disk,
    world: Surroundings,
    parts: { readonly newState?: NewState; readonly newLog?: NewLog } = {},
  ) {
    this.id = id;
    this.disk = disk;
    this.#world = world;
    const { log, hardState } = disk.recover();
    this.watched = watch(id, disk);
    const place: ReplicaPlace = {
      ...{ id, disk, world, watched: this.watched },
      after: (delay, run) => this.#after(delay, run),
      snapshotAt: (index) => this.#driver.snapshotAt(index),
    };
    this.#state = parts.newState?.(place) ?? new ModelState(place);
    this.#log = parts.newLog?.(place) ?? new ModelLog(place);
    const { settings, random } = world;
    this.#driver = new RaftDriver({
      id,
      recovered: { hardState, log },
      ...given({ logToMatch: world.logToMatch }),
      storage: this.#log,
      state: this.#state,
      network: this.#network(),
      clock: this.#clock(),
      random: () => random.float(),
      timing: {
        tickMs: world.tick / 1000,
        electionTicks: settings.electionTicks,
        heartbeatTicks: settings.heartbeatTicks,
      },
      retention: {
        entries: settings.retainedEntries * random.pick([0, 1, 1, 4]),
        bytes: 2 ** 20,
      },
      onFatal: (failure) => {
        // The process needs some time to end. What was handed to the disk may still be written.
        if (failure.cause instanceof DiskFailedError)
          this.#after(3 * settings.disk.syncDelay, () => world.failed());
        else world.violated(failure.cause instanceof Error ? failure.cause : failure);
      },
      onChange: () => {
        world.checks.state(this.watched, this.#driver);
        world.checks.configuration(this.watched, this.#driver);
      },
    });
    this.#driver.start();
  }

  get hangs(): boolean {
    return this.#log.hangs;
  }

  status(): Status {
    return this.#driver.status();
  }

  tick(): void {
    this.#tick();
  }

  step(message: Message): void {
    this.#driver.step(message);
  }

  receiveSnapshot(message: Extract<Message, { type: 'snapshot' }>, machine: Machine): void {
    this.#state.stage(machine, () => {
      if (!this.#dead) this.#driver.step({ ...message, meta: machine.meta });
    });
  }

  snapshotStatus(to: ReplicaId, outcome: 'sent' | 'failed'): void {
    this.#snapshots.get(to)?.(outcome === 'sent');
    this.#snapshots.delete(to);
  }

  write(data: Uint8Array, answer: (answer: WriteAnswer) => void): void {
    this.#answers.add(answer);
    const settle = (outcome: WriteAnswer): void => {
      if (this.#answers.delete(answer)) answer(outcome);
    };
    const entry = this.status().role === 'leader' ? this.#state.entryOf(data) : data;
    this.#driver.propose(entry, this.#deadlineMs()).then(
      (outcome) => {
        if (outcome.kind === 'applied') settle({ kind: 'applied', index: outcome.index, result: 'done' });
        else if (outcome.kind === 'conditionFailed') {
          settle({ kind: 'applied', index: this.disk.machine.index, result: 'refused' });
        }
      },
      (error: unknown) => {
        const refused = error instanceof NotLeaderError || error instanceof UnavailableError;
        settle({ kind: refused ? 'refused' : 'unknown' });
      },
    );
  }

  read(answer: (answer: ReadAnswer) => void): void {
    const floor = this.#world.checks.committed;
    this.#driver.readBarrier(this.#deadlineMs()).then(
      async () => {
        const machine = await this.#state.read();
        if (machine.index < floor) {
          this.#world.violated(
            new ViolationError(`a read at ${machine.index}, begun when ${floor} was committed`),
          );
        } else if (!this.#dead) {
          answer({ kind: 'state', machine });
        }
      },
      () => answer({ kind: 'refused' }),
    );
  }

  change(change: ConfigurationChange): string {
    return this.#hasFailed ? 'failed' : this.#driver.proposeConfiguration(change);
  }

  transfer(to: ReplicaId): void {
    if (!this.#hasFailed) this.#driver.transferLeadership(to);
  }

  kill(): void {
    this.#dead = true;
    for (const answer of this.#answers) answer({ kind: 'unknown' });
    this.#state.kill();
    this.#log.kill();
    this.disk.crash(this.#world.random);
  }

  /** Whether the process is about to end. */
  get #hasFailed(): boolean {
    return this.#driver.failure !== undefined;
  }

  #deadlineMs(): number {
    const { timeline, settings } = this.#world;
    return (timeline.now + settings.workload.deadline) / 1000;
  }

  #after(delay: number, run: () => void): void {
    this.#world.timeline.after(delay, () => {
      if (!this.#dead) run();
    });
  }

  #clock(): DriverClock {
    return {
      monotonicMs: () => this.#world.timeline.now / 1000,
      every: (_intervalMs, tick) => {
        this.#tick = tick;
        return () => {
          this.#tick = () => undefined;
        };
      },
      soon: (run) => this.#after(0, run),
      next: (run) => this.#after(0, run),
    };
  }

  #network(): RaftNetwork {
    return {
      send: (message) => {
        if (this.#dead) return;
        this.#world.checks.sent(this.watched, message);
        this.#world.send(message);
      },
      sendSnapshot: (message) => {
        if (this.#dead) return never();
        if (this.disk.machine.index < message.meta.index)
          throw new ViolationError('a snapshot of what is not applied');
        return new Promise((resolve) => {
          this.#snapshots.set(message.to, resolve);
          this.#state.snapshot((machine) => {
            if (!this.#dead) this.#world.sendSnapshot(message, machine);
          });
        });
      },
    };
  }
}
