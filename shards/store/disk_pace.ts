import type { Admission } from '../../base/async/admission.ts';
import { ClientActivity } from '../../base/async/client_activity.ts';
import { foregroundClock, type Clock } from '../../base/time/clock.ts';
import { Pace, type Turn } from '../../base/async/pace.ts';

const MIB = 1024 * 1024;
/** Fixed cost of an operation in bytes, which stands for its seek and its CPU time. */
const operationBytes = 128 * 1024;
/** Rate of repair beside clients. It writes 16 TB in 4 * 10^7 shards in 44 hours. */
export const busyRepairBytesPerSecond = 128 * MIB;
/** Short enough that requests get the disk and the thread in between. */
const burstMs = 20;
/** Repair counts as going on for this long after its last operation. */
const repairLingerMs = 2000;

/** Bytes per second, or `auto` for a rate that depends on what else uses the disk. */
export type DiskRate = number | 'auto';

export interface RepairCost {
  readonly bytes: number;
  /** Number of shards that are begun. Default 0. */
  readonly operations?: number;
  readonly isWrite?: boolean;
}

/** What the stores on one thread share with each other and with the gateway there. */
export class SharedThread {
  readonly clients: ClientActivity;
  /**
   * Limits what repair writes to all these stores while there are clients. Each byte has been read, decoded and encoded
   * before, so many disks at their own rates would leave the clients no CPU time.
   */
  readonly rebuilt: Pace;
  readonly admission: Admission | undefined;

  constructor({
    admission,
    clock = foregroundClock,
  }: { readonly admission?: Admission | undefined; readonly clock?: Clock } = {}) {
    this.admission = admission;
    this.clients = new ClientActivity(clock);
    const perSecond = (): number => (this.clients.isIdle ? Infinity : busyRepairBytesPerSecond);
    this.rebuilt = new Pace({ perSecond, burstMs, clock });
  }
}

/**
 * Shares one disk among clients, repair and upkeep, in this order. It is on the node, so it holds however many gateways
 * repair.
 */
export class DiskPace {
  repairRate: DiskRate = 'auto';
  readonly clients: ClientActivity;
  readonly #thread: SharedThread;
  readonly #clock: Clock;
  readonly #repair: Pace;
  #repairedMs = -Infinity;

  constructor(thread?: SharedThread, clock: Clock = foregroundClock) {
    this.#thread = thread ?? new SharedThread({ clock });
    this.clients = this.#thread.clients;
    this.#clock = clock;
    const automatic = (): number => (this.clients.isIdle ? Infinity : busyRepairBytesPerSecond);
    const perSecond = (): number => (this.repairRate === 'auto' ? automatic() : this.repairRate);
    // The gateway that repairs may have no clients of its own.
    const turn: Turn = (signal) => this.#thread.admission?.turn({ isRepair: true, signal });
    this.#repair = new Pace({ perSecond, burstMs, clock, turn });
  }

  /** For scrubbing and compaction. */
  readonly upkeepTurn: Turn = (signal) => this.#thread.admission?.turn({ signal });

  /** Share of the time in which scrubbing and compaction get their turn. */
  get upkeepShare(): number {
    return this.#thread.admission?.share ?? 1;
  }

  /** Who else wants the disk, for the automatic rates of scrubbing and compaction. */
  get use(): 'repair' | 'clients' | 'idle' {
    if (this.#clock.monotonicMs() - this.#repairedMs < repairLingerMs) return 'repair';
    return this.clients.isIdle ? 'idle' : 'clients';
  }

  /**
   * Resolves when repair or rebalancing may do so much more.
   * @throws the signal's reason if it aborts first
   */
  async repair({ bytes, operations = 0, isWrite = false }: RepairCost, signal?: AbortSignal): Promise<void> {
    this.#repairedMs = this.#clock.monotonicMs();
    const cost = bytes + operations * operationBytes;
    const isShared = isWrite && this.repairRate === 'auto';
    await Promise.all([this.#repair.take(cost, signal), isShared && this.#thread.rebuilt.take(cost, signal)]);
  }

  /** Passes on the bytes of one shard at the rate of `repair`. */
  async *paced(
    body: AsyncIterable<Uint8Array>,
    { isWrite, signal }: { readonly isWrite: boolean; readonly signal?: AbortSignal | undefined },
  ): AsyncGenerator<Uint8Array> {
    await this.repair({ bytes: 0, operations: 1, isWrite }, signal);
    for await (const chunk of body) {
      // A chunk is empty once its reader has returned it to the pool.
      const bytes = chunk.length;
      yield chunk;
      await this.repair({ bytes, isWrite }, signal);
    }
  }
}
