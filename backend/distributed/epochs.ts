import type { Logger } from '../../base/logger.ts';
import { encode } from 'cborg';
import { decodeList } from '../../base/bytes/cbor_record.ts';

import { essential, type Batch, type Condition } from '../../s3db/database.ts';
import { ConditionFailedError, UnavailableError } from '../../s3db/errors.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { GlobalState } from '../state/global_state.ts';
import { decodeMembers, maxMembersAttempts, membersKey } from './members/members.ts';
import { uint64Bytes } from '../state/fields.ts';
import { stateKey } from '../state/keys.ts';
import { putRow, scanPages, tryBatch, unchanged } from '../state/state_rows.ts';

const version = 2;
const defaultLeaseMs = 30 * 60_000;
/**
 * Minimum time between two checks that the current epoch's row still exists. Each removal of content requests such a
 * check.
 */
const confirmEveryMs = 1000;
/** Whether shards are real work shows in the batch that references them. */
const noChange: Batch = { conditions: [], operations: [] };

/** Key prefix of the epoch rows in table `state`. FORMAT.md describes key and value. */
export const epochPrefix: Uint8Array = stateKey('epoch/');

/** Decoded epoch row. While the row exists, no audit deletes shards of the epoch. */
interface EpochRow {
  readonly holder: string;
  readonly startedMs: number;
  /**
   * Duration of the lease. If the row isn't renewed for this long, its holder counts as dead and an audit may remove
   * the row.
   */
  readonly leaseMs: number;
  /**
   * Version of the member set when the epoch started. No shard of this epoch is placed according to an older version.
   */
  readonly membersVersion: number;
}

export interface EpochsOptions {
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Name of this process in its epoch rows, for operators. */
  readonly holder: string;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Time until a new epoch starts (default one hour). */
  readonly rollMs?: number;
  /**
   * Time for which a row stays valid without renewal (default 30 minutes). It is renewed after a third of this time.
   */
  readonly leaseMs?: number;
  /**
   * Time for which an epoch is kept after its last write, because the metadata batch of that write may still be on the
   * way (default one minute).
   */
  readonly lingerMs?: number;
  /**
   * Returns the version of the member set that writes use now. An epoch is valid for that version and later ones.
   * Without this function, epochs don't depend on the members.
   */
  readonly membersVersion?: () => number;
  /** Reads the members row, so that `membersVersion` returns its version. */
  readonly refreshMembers?: () => Promise<unknown>;
}

/** Use of an epoch by one write. */
export interface EpochUse {
  readonly epoch: bigint;
  /**
   * Requires that the epoch's row still exists. It must be in the metadata batch that references the written shards.
   */
  readonly condition: Condition;
  /**
   * Ends the write's use of the epoch. Call it when the write has returned or failed. The metadata batch that
   * references the shards must follow within `lingerMs`. After that, it may be refused, because the epoch's row is
   * gone.
   */
  release(): void;
}

interface Epoch {
  readonly id: bigint;
  readonly key: Uint8Array;
  /** All uses of the epoch get this same object. */
  readonly condition: Condition;
  readonly startedMs: number;
  /** Start of the epoch. This field, `leasedUntilMs` and `lastUseMs` are times of the monotonic clock. */
  readonly sinceMs: number;
  /**
   * Number of times the row was renewed. It is part of the row, so that each renewal changes the row and others see
   * that the holder is alive.
   */
  renewals: number;
  leasedUntilMs: number;
  lastUseMs: number;
  uses: number;
  readonly membersVersion: number;
}

/**
 * Manages the epochs of one process. The age of a shard doesn't show whether it is an orphan or part of a running
 * upload. So every shard carries the epoch in which it was written, and every batch that references shards requires the
 * row of that epoch to exist. Once the row is gone, unreferenced shards of the epoch can never be referenced, and an
 * audit may delete them. A new epoch starts every hour; the old row is removed after its last upload. Rows of a dead
 * process expire and are removed by the audit.
 *
 * An epoch also shows which version of the member set was used to place its shards: a new version starts a new epoch.
 * The epoch row is written on condition that the members row still has the version that this process knows, so a
 * process that missed a change can't start an epoch. Once all epoch rows have the newest version, no content can be
 * committed later with shards on a member that accepts no more shards.
 */
export class Epochs {
  readonly #options: EpochsOptions;
  readonly #rollMs: number;
  readonly #leaseMs: number;
  readonly #lingerMs: number;
  readonly #epochs = new Map<bigint, Epoch>();
  #current: Epoch | undefined;
  #starting: Promise<Epoch> | undefined;
  #stopTimer: (() => void) | undefined;
  #renewing: Promise<void> | undefined;
  #closed = false;
  #checkRequested = false;
  #confirmedMs = -Infinity;
  #confirming: Promise<void> | undefined;

  private constructor(options: EpochsOptions) {
    this.#options = options;
    this.#rollMs = options.rollMs ?? 60 * 60_000;
    this.#leaseMs = options.leaseMs ?? defaultLeaseMs;
    this.#lingerMs = options.lingerMs ?? 60_000;
  }

  /** Starts the renewal timer. The first write starts the first epoch, so a process that only reads needs no row. */
  static open(options: EpochsOptions): Epochs {
    const epochs = new Epochs(options);
    epochs.#schedule();
    return epochs;
  }

  /**
   * Returns the current epoch for a new write. Starts one if necessary.
   * @throws UnavailableError when a new row is needed and can't be written
   */
  async acquire(): Promise<EpochUse> {
    if (this.#closed) throw new UnavailableError('the data store is closed');
    // Repair and the archive write shards without a client that has woken the disks.
    const waking = this.#options.state.sleep?.wake(noChange);
    if (waking !== undefined) await waking;
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#checkRequested && nowMs - this.#confirmedMs >= confirmEveryMs) {
      this.#confirming ??= this.#confirm().finally(() => (this.#confirming = undefined));
      await this.#confirming;
    }
    let epoch = this.#current;
    if (epoch === undefined || this.#isOver(epoch) || nowMs >= epoch.leasedUntilMs) {
      this.#starting ??= this.#start().finally(() => {
        this.#starting = undefined;
      });
      epoch = await this.#starting;
    }
    epoch.uses += 1;
    return this.#use(epoch);
  }

  /**
   * Makes the next write check first whether the current epoch's row still exists. Call it when content is removed: the
   * reason may be that the content's metadata batch was refused because this row is missing. The row can be missing
   * because an audit removed it, or because the database was restored from a backup.
   */
  doubt(): void {
    this.#checkRequested = true;
  }

  /** Stops renewing the epoch rows. Removes the rows that no write uses any more; the others expire. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#stopTimer?.();
    await this.#renewing;
    for (const epoch of this.#epochs.values()) {
      if (epoch.uses === 0) await this.#remove(epoch);
    }
  }

  /** Renews active epochs and removes finished ones. A timer calls this; tests call it directly. */
  async tend(): Promise<void> {
    for (const epoch of [...this.#epochs.values()]) {
      if (this.#sleeps(epoch)) continue;
      const nowMs = this.#options.clock.monotonicMs();
      const over = epoch !== this.#current || this.#isOver(epoch);
      if (over && epoch.uses === 0 && nowMs - epoch.lastUseMs >= this.#lingerMs) await this.#remove(epoch);
      else if (epoch.leasedUntilMs - nowMs <= (this.#leaseMs * 2) / 3) await this.#renew(epoch);
    }
  }

  /**
   * Returns whether the row stays as it is, because the disks sleep. It then only keeps orphans for longer, and no write
   * uses it after its lease. An epoch of older members must still end, because a drain waits for that.
   */
  #sleeps({ uses, membersVersion }: Epoch): boolean {
    const isCurrent = membersVersion === (this.#options.membersVersion?.() ?? membersVersion);
    return this.#options.state.sleep?.isAsleep === true && uses === 0 && isCurrent;
  }

  async #confirm(): Promise<void> {
    const { state, clock, logger } = this.#options;
    const epoch = this.#current;
    if (epoch !== undefined && (await state.get('state', epoch.key)) === undefined) {
      this.#forget(epoch);
      logger.warn({ epoch: epoch.id.toString() }, 'an epoch was taken away');
    }
    this.#checkRequested = false;
    this.#confirmedMs = clock.monotonicMs();
  }

  #isOver(epoch: Epoch): boolean {
    const { clock, membersVersion } = this.#options;
    if (clock.monotonicMs() - epoch.sinceMs >= this.#rollMs) return true;
    return membersVersion !== undefined && membersVersion() !== epoch.membersVersion;
  }

  #schedule(): void {
    const everyMs = Math.max(Math.floor(Math.min(this.#leaseMs / 3, this.#lingerMs)), 1);
    this.#stopTimer = this.#options.clock.after(everyMs, () => {
      this.#renewing = this.tend().then(() => {
        if (!this.#closed) this.#schedule();
      });
    });
  }

  #use(epoch: Epoch): EpochUse {
    let released = false;
    return {
      epoch: epoch.id,
      condition: epoch.condition,
      release: () => {
        if (released) return;
        released = true;
        epoch.uses -= 1;
        epoch.lastUseMs = this.#options.clock.monotonicMs();
      },
    };
  }

  async #start(): Promise<Epoch> {
    for (let attempt = 0; attempt < maxMembersAttempts; attempt += 1) {
      // Read the clock before writing the row, so that the lease never ends later here than for other processes.
      const sinceMs = this.#options.clock.monotonicMs();
      const startedMs = this.#options.clock.nowMs();
      const id = mintId(startedMs, this.#options.randomBytes(3));
      const key = epochKey(id);
      const members = await this.#members();
      if (members === undefined) continue;
      const { membersVersion, conditions } = members;
      const value = this.#value({ startedMs, renewals: 0, membersVersion });
      const isStarted = await tryBatch(this.#options.state, {
        conditions: [essential, unchanged(key, undefined), ...conditions],
        operations: [putRow(key, value)],
      });
      // Another process uses the same number, or the members have just changed.
      if (!isStarted) continue;
      const epoch: Epoch = {
        id,
        key,
        condition: { table: 'state', key, exists: true },
        startedMs,
        sinceMs,
        renewals: 0,
        membersVersion,
        leasedUntilMs: sinceMs + this.#leaseMs,
        lastUseMs: sinceMs,
        uses: 0,
      };
      this.#epochs.set(id, epoch);
      this.#current = epoch;
      return epoch;
    }
    throw new UnavailableError(
      `could not start an epoch in ${maxMembersAttempts} attempts: each time its number was taken or the members changed`,
    );
  }

  /**
   * Returns the version of the member set that this process knows, and the condition that this version is still
   * current. Returns undefined if the version was outdated and had to be read again.
   */
  async #members(): Promise<
    { readonly membersVersion: number; readonly conditions: readonly Condition[] } | undefined
  > {
    const { membersVersion, refreshMembers, state } = this.#options;
    if (membersVersion === undefined) return { membersVersion: 0, conditions: [] };
    const row = await state.get('state', membersKey);
    const version = row === undefined ? undefined : decodeMembers(row).version;
    if (row === undefined || version !== membersVersion()) {
      await refreshMembers?.();
      return undefined;
    }
    return { membersVersion: version, conditions: [unchanged(membersKey, row)] };
  }

  async #renew(epoch: Epoch): Promise<void> {
    const sinceMs = this.#options.clock.monotonicMs();
    epoch.renewals += 1;
    const value = this.#value(epoch);
    try {
      await this.#options.state.batch({
        conditions: [essential, { table: 'state', key: epoch.key, exists: true }],
        operations: [putRow(epoch.key, value)],
      });
      epoch.leasedUntilMs = sinceMs + this.#leaseMs;
    } catch (error) {
      if (error instanceof ConditionFailedError) {
        // An audit removed the row because this process seemed dead. Running writes of this epoch will fail; the next
        // write starts a new epoch.
        this.#forget(epoch);
        this.#options.logger.warn({ epoch: epoch.id.toString() }, 'an epoch was taken away');
      } else {
        this.#options.logger.warn(
          { err: error, epoch: epoch.id.toString() },
          'could not renew an epoch; will retry',
        );
      }
    }
  }

  async #remove(epoch: Epoch): Promise<void> {
    // Make sure that no write starts under this epoch while its row is being removed.
    if (this.#current === epoch) this.#current = undefined;
    try {
      await this.#options.state.delete('state', epoch.key);
      this.#epochs.delete(epoch.id);
    } catch (error) {
      this.#options.logger.warn(
        { err: error, epoch: epoch.id.toString() },
        'could not remove an epoch; will retry',
      );
    }
  }

  #forget(epoch: Epoch): void {
    this.#epochs.delete(epoch.id);
    if (this.#current === epoch) this.#current = undefined;
  }

  #value(epoch: Pick<Epoch, 'startedMs' | 'renewals' | 'membersVersion'>): Uint8Array {
    const { startedMs, renewals, membersVersion } = epoch;
    return encode([version, this.#options.holder, startedMs, this.#leaseMs, membersVersion, renewals]);
  }
}

/** Returns whether all writes that can still be committed use this version of the member set or a newer one. */
export async function isFenced(state: GlobalState, membersVersion: number): Promise<boolean> {
  for await (const page of scanPages(state, { table: 'state', prefix: epochPrefix, limit: 1000 })) {
    if (page.items.some((item) => decodeEpochRow(item.value).membersVersion < membersVersion)) return false;
  }
  return true;
}

/** Returns the key of an epoch's row. */
export function epochKey(epoch: bigint): Uint8Array {
  return stateKey('epoch/', uint64Bytes(epoch));
}

/** @throws Error when the bytes are not an epoch row that this version can read */
export function decodeEpochRow(value: Uint8Array): EpochRow {
  const fields = decodeList(value, { kind: 'epoch', versions: [1, version] });
  const holder = fields.text();
  const startedMs = fields.number();
  // Version 1 stored the time of expiry by the holder's clock here, not the length of the lease.
  const leaseMs = fields.number();
  if (fields.version === 1) return { holder, startedMs, leaseMs: defaultLeaseMs, membersVersion: 0 };
  return { holder, startedMs, leaseMs, membersVersion: fields.number() };
}

/** Returns the epoch whose row has this key. */
export function epochOfKey(key: Uint8Array): bigint {
  return Buffer.from(key).readBigUInt64BE(epochPrefix.length);
}

/**
 * Returns a new epoch ID: the time in milliseconds and 22 random bits, below 2^63. IDs are never reused, so a removed
 * epoch stays removed.
 */
function mintId(nowMs: number, random: Uint8Array): bigint {
  const bits = Buffer.from(random).readUIntBE(0, 3) & 0x3fffff;
  return (BigInt(nowMs) << 22n) | BigInt(bits);
}
