import { sleep, type Clock } from '../../base/time/clock.ts';
import { Allowance } from './allowance.ts';
import type { RateLimit } from './rows.ts';

/**
 * Number of transfers that share the bytes of a tenant at its limit. Clients send about ten parts of an object at once.
 * Further ones are refused, because they would wait with memory and connections that other tenants need.
 */
const sharingTransfers = 16;
/** New transfers are refused while the running ones wait longer than this for their next piece. */
const maxBacklogS = 2;
const minPieceBytes = 1024;
/** Most bytes that a transfer is expected to take before it has taken any. */
const maxClaimBytes = 1024 ** 2;
/** A waiting transfer notices a new share or limit after this time. */
const longestSleepMs = 500;

/** A running upload, download or copy under one limit. */
export interface MeteredTransfer {
  /** Counts bytes, and returns the ticket for `Meter.wait`. */
  take(bytes: number): number;
  end(): void;
}

/** Holds one tenant to its limit at one gateway. */
export class Meter {
  readonly requests: Allowance;
  readonly bytes: Allowance;
  readonly #clock: Clock;
  readonly #onUse: () => void;
  #limit: RateLimit;
  #transfers = 0;
  /** Bytes that transfers will take at their start. Without this, any number could begin in the same moment. */
  #claimedBytes = 0;

  constructor(limit: RateLimit, { clock, onUse }: { readonly clock: Clock; readonly onUse: () => void }) {
    this.#clock = clock;
    this.#onUse = onUse;
    this.requests = new Allowance(() => clock.monotonicMs());
    this.bytes = new Allowance(() => clock.monotonicMs());
    this.#limit = limit;
    this.setLimit(limit);
  }

  get limit(): RateLimit {
    return this.#limit;
  }

  /** Most bytes to take at once, so that each running transfer moves about once a second. Infinity without a limit. */
  get pieceBytes(): number {
    return Math.max(minPieceBytes, Math.floor(this.bytes.share / sharingTransfers));
  }

  setLimit(limit: RateLimit): void {
    this.#limit = limit;
    this.requests.setLimit(limit.requestsPerSecond);
    this.bytes.setLimit(limit.bytesPerSecond);
  }

  /** Returns whether a further request is within the limit. It takes nothing. */
  allowsRequest(): boolean {
    return this.requests.balance() >= 1 || this.#refuse(this.requests);
  }

  /** Returns whether a further transfer may begin. It takes nothing. */
  allowsTransfer(): boolean {
    const balance = this.bytes.balance();
    if (balance === Infinity) return true;
    const isCrowded = this.#transfers >= sharingTransfers && balance <= this.#claimedBytes;
    return (!isCrowded && balance > -maxBacklogS * this.bytes.share) || this.#refuse(this.bytes);
  }

  countRequest(): void {
    this.requests.take(1);
    this.#onUse();
  }

  /** @param sizeBytes Infinity if it isn't known */
  beginTransfer(sizeBytes: number): MeteredTransfer {
    let claimBytes = Math.min(sizeBytes, this.pieceBytes, maxClaimBytes);
    this.#claimedBytes += claimBytes;
    this.#transfers += 1;
    const dropClaim = (): void => {
      this.#claimedBytes -= claimBytes;
      claimBytes = 0;
    };
    return {
      take: (bytes) => {
        dropClaim();
        this.#onUse();
        return this.bytes.take(bytes);
      },
      end: () => {
        dropClaim();
        this.#transfers -= 1;
      },
    };
  }

  /** Resolves when the limit allows the bytes of a ticket, or when the signal aborts. */
  async wait(ticket: number, signal: AbortSignal): Promise<void> {
    for (let ms = this.bytes.waitMs(ticket); ms > 0 && !signal.aborted; ms = this.bytes.waitMs(ticket)) {
      this.#onUse();
      await sleep(Math.min(Math.ceil(ms), longestSleepMs), { clock: this.#clock, signal });
    }
  }

  #refuse(allowance: Allowance): false {
    allowance.noteRefusal();
    this.#onUse();
    return false;
  }
}
