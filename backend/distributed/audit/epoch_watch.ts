import { removeUnchanged, scanPages, type Row } from '../../state/state_rows.ts';
import { decodeEpochRow, epochOfKey, epochPrefix } from '../epochs.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';

/** Factor for the lease time, to allow for a holder that renews late. */
const leaseGrace = 1.5;

type EpochPorts = Pick<RepairPorts, 'state' | 'clock' | 'logger'>;

/**
 * Tells the audit which epochs have ended. It removes the rows of dead processes: those that stayed unchanged for longer
 * than their lease, measured on this process's own clock.
 */
export class EpochWatch {
  readonly #ports: EpochPorts;
  readonly #onEnd: () => void;
  readonly #startedMs: number;
  /** Epoch rows and the time when this process first saw their current value. */
  readonly #seen = new Map<bigint, { readonly value: Uint8Array; readonly sinceMs: number }>();

  /** @param onEnd called when an epoch is found to have ended */
  constructor(ports: EpochPorts, onEnd: () => void) {
    this.#ports = ports;
    this.#onEnd = onEnd;
    this.#startedMs = ports.clock.nowMs();
  }

  /** Returns the epochs that have not ended. */
  async live(): Promise<ReadonlySet<bigint>> {
    return new Set((await this.#rows()).keys());
  }

  /** Removes the rows of dead processes. */
  async expire(): Promise<void> {
    const { state, clock, logger } = this.#ports;
    const rows = await this.#rows();
    const nowMs = clock.monotonicMs();
    for (const epoch of this.#seen.keys()) if (!rows.has(epoch)) this.#ended(epoch);
    for (const [epoch, { key, value }] of rows) {
      const seen = this.#seen.get(epoch);
      // While the disks sleep, the threads of this process renew no epoch, although they are alive.
      const sleeps = state.sleep?.isAsleep === true && decodeEpochRow(value).startedMs >= this.#startedMs;
      if (seen === undefined || Buffer.compare(seen.value, value) !== 0 || sleeps) {
        this.#seen.set(epoch, { value, sinceMs: nowMs });
        continue;
      }
      const { holder, leaseMs } = decodeEpochRow(value);
      if (nowMs - seen.sinceMs < leaseMs * leaseGrace) continue;
      if (!(await removeUnchanged(state, { key, value }))) continue;
      this.#ended(epoch);
      logger.info({ epoch: String(epoch), holder }, 'removed the epoch of a dead process');
    }
  }

  #ended(epoch: bigint): void {
    this.#seen.delete(epoch);
    this.#onEnd();
  }

  async #rows(): Promise<ReadonlyMap<bigint, Row>> {
    const rows = new Map<bigint, Row>();
    const request = { table: 'state', prefix: epochPrefix, limit: 1000 } as const;
    for await (const page of scanPages(this.#ports.state, request)) {
      for (const row of page.items) rows.set(epochOfKey(row.key), row);
    }
    return rows;
  }
}
