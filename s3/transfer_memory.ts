import { ClientCounts } from '../base/http/client_counts.ts';
import { S3Error } from './errors.ts';

export type Direction = 'upload' | 'download' | 'copy';

/** Content up to this size isn't counted: it takes less memory than its connection. */
const tinyBytes = 16 * 1024;
const smallBytes = 256 * 1024;
/** Content is in memory about twice: as it is stored, and as it is sent. */
const copies = 2;
/** How full the memory may be for a transfer to begin. */
const usualShare = 0.8;
/** Further shares, which slow bulk transfers can't take: one for small content, and one for modest access keys. */
const reserveShare = 0.1;
/** An access key is modest while it holds less than this share. */
const modestShare = 1 / 32;
/** Shares of what signed requests get: for all anonymous clients together, and for one of them. */
const anonymousShare = 0.5;
const clientShare = 0.375;
/** Transfers may take larger steps while these and all reservations fill no more than this share. */
const spareShare = 0.5;
/** One transfer may wait for each of this many bytes of the limit, because its connection buffers content meanwhile. */
const bytesPerWaiter = 512 * 1024;

interface TransferMemoryOptions {
  readonly limitBytes: number;
  /** Returns the most that one transfer holds at a time. */
  readonly mostBytes: (direction: Direction, sizeBytes: number) => number;
  /** Time after which a waiting transfer is refused. Default: 10 seconds. */
  readonly maxWaitMs?: number;
}

export interface Transfer {
  readonly direction: Direction;
  /** Infinity if it isn't known. */
  readonly sizeBytes: number;
  /** Access key, or the network of an anonymous client. */
  readonly owner: string;
  readonly isAnonymous: boolean;
}

/** Gives memory back. It must be called once. */
export type Release = () => void;

/** Returns whether a transfer of this size must reserve memory. */
export function needsMemory(sizeBytes: number): boolean {
  return sizeBytes > tinyBytes;
}

/**
 * Memory for the content of running uploads and downloads. A transfer reserves all that it may need before it begins, so
 * none is refused halfway, and none waits while it holds memory.
 */
export class TransferMemory {
  readonly #options: TransferMemoryOptions;
  readonly #memory: FairShares;
  readonly #queuePlaces: FairShares;
  /** In the order of arrival. */
  readonly #waiting = new Map<Transfer, (release: Release) => void>();
  #refused = 0;
  #spareBytes = 0;

  constructor(options: TransferMemoryOptions) {
    this.#options = options;
    this.#memory = new FairShares(options.limitBytes);
    this.#queuePlaces = new FairShares(options.limitBytes / bytesPerWaiter);
  }

  /** Changes the limit. Transfers keep what they have reserved. */
  setLimit(limitBytes: number): void {
    this.#memory.limit = limitBytes;
    this.#queuePlaces.limit = limitBytes / bytesPerWaiter;
  }

  stats(): Readonly<Record<'limitBytes' | 'reservedBytes' | 'waiting' | 'refused', number>> {
    return {
      limitBytes: this.#memory.limit,
      reservedBytes: this.#memory.used,
      waiting: this.#waiting.size,
      refused: this.#refused,
    };
  }

  /** Reserves memory if there is some now. */
  tryReserve(transfer: Transfer): Release | undefined {
    if (!this.#memory.hasRoom(transfer)) return undefined;
    const bytes = Math.min(
      copies * transfer.sizeBytes,
      this.#options.mostBytes(transfer.direction, transfer.sizeBytes),
    );
    const release = this.#memory.take(transfer, bytes);
    return () => {
      release();
      for (const [waiting, admit] of this.#waiting) {
        const reserved = this.tryReserve(waiting);
        if (reserved !== undefined) admit(reserved);
      }
    };
  }

  /** Lends memory beyond a transfer's reservation, while much is free. It keeps no other transfer out, so hold it briefly. */
  takeSpare(bytes: number): Release | undefined {
    if (this.#memory.used + this.#spareBytes + bytes > this.#memory.limit * spareShare) return undefined;
    this.#spareBytes += bytes;
    return () => void (this.#spareBytes -= bytes);
  }

  /**
   * Waits for the memory that `tryReserve` didn't find.
   * @throws S3Error SlowDown if too many wait, the time is up, or the signal aborts
   */
  async wait(transfer: Transfer, signal: AbortSignal): Promise<Release> {
    const mayWait = !signal.aborted && this.#queuePlaces.hasRoom(transfer);
    const release = mayWait ? await this.#queue(transfer, signal) : undefined;
    if (release !== undefined) return release;
    if (!signal.aborted) this.#refused += 1;
    throw new S3Error('SlowDown', 'Other transfers use all memory of the server. Please try again.');
  }

  #queue(transfer: Transfer, signal: AbortSignal): Promise<Release | undefined> {
    return new Promise((resolve) => {
      const leave = this.#queuePlaces.take(transfer, 1);
      const end = (release?: Release): void => {
        leave();
        clearTimeout(timer);
        signal.removeEventListener('abort', giveUp);
        this.#waiting.delete(transfer);
        resolve(release);
      };
      const giveUp = (): void => end();
      const timer = setTimeout(giveUp, this.#options.maxWaitMs ?? 10_000);
      signal.addEventListener('abort', giveUp);
      this.#waiting.set(transfer, end);
    });
  }
}

/**
 * An amount of which neither anonymous clients nor one access key can take all. Room doesn't depend on how much a
 * transfer wants, so that smaller ones can't starve it. The last one may therefore exceed a share.
 */
class FairShares {
  used = 0;
  limit: number;
  readonly #ofKeys = new ClientCounts();
  readonly #ofClients = new ClientCounts();
  #anonymous = 0;

  constructor(limit: number) {
    this.limit = limit;
  }

  hasRoom({ owner, isAnonymous, sizeBytes }: Transfer): boolean {
    const usual = this.limit * (usualShare + (sizeBytes <= smallBytes ? reserveShare : 0));
    if (isAnonymous)
      return (
        this.used < usual &&
        this.#anonymous < usual * anonymousShare &&
        this.#ofClients.of(owner) < usual * clientShare
      );
    const isModest = this.#ofKeys.of(owner) < this.limit * modestShare;
    return this.used < usual + (isModest ? this.limit * reserveShare : 0);
  }

  take({ owner, isAnonymous }: Transfer, amount: number): Release {
    const release = (isAnonymous ? this.#ofClients : this.#ofKeys).add(owner, amount);
    this.used += amount;
    if (isAnonymous) this.#anonymous += amount;
    return () => {
      release();
      this.used -= amount;
      if (isAnonymous) this.#anonymous -= amount;
    };
  }
}
