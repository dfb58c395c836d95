import { maxSkewMs } from '../../auth/authenticate.ts';
import type { Logger } from '../../base/logger.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import type { CallResponse, Handlers, Peer } from '../../transport/transport.ts';

const method = 'clock';
const intervalMs = 30_000;
/**
 * Difference between two machines' clocks above which a warning is logged. These clocks order the versions of an object
 * and decide whether a signature has expired.
 */
const warnAboveMs = 5_000;

/** Handles requests of other nodes for the time. The answer is 8 bytes with milliseconds since 1970. */
export function clockHandlers(clock: () => number): Handlers {
  return {
    calls: {
      [method]: async () => {
        const header = Buffer.alloc(8);
        header.writeBigUInt64BE(BigInt(Math.round(clock())));
        return { header };
      },
    },
  };
}

/**
 * Returns why this gateway can't serve requests if its clock is wrong: most peers agree that it is too far off. Clients
 * sign with the right time, which this gateway then refuses.
 */
export function clockObstacles(skewsMs: ReadonlyMap<string, number>): string[] {
  const skews = [...skewsMs.values()].sort((a, b) => a - b);
  const median = skews[Math.floor(skews.length / 2)] ?? 0;
  if (Math.abs(median) <= maxSkewMs) return [];
  const minutes = Math.round(Math.abs(median) / 60_000);
  return [`this machine's clock is ${minutes} minutes ${median > 0 ? 'behind' : 'ahead'}: set it by NTP`];
}

export interface SkewWatchOptions {
  readonly peers: () => readonly Peer[];
  readonly clock: () => number;
  readonly logger: Logger;
}

/** Regularly compares this machine's clock with those of all peers and warns if they differ too much. */
export class SkewWatch {
  readonly #options: SkewWatchOptions;
  readonly #timer: NodeJS.Timeout;
  readonly #skewsMs = new Map<string, number>();

  constructor(options: SkewWatchOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.check(), intervalMs);
    this.#timer.unref();
  }

  /**
   * Difference between each peer's clock and this machine's clock in milliseconds, by peer ID. Positive if the peer's
   * clock is ahead.
   */
  get skewsMs(): ReadonlyMap<string, number> {
    return this.#skewsMs;
  }

  /** Asks every peer once. The last value of a peer that doesn't answer is kept. */
  async check(): Promise<void> {
    const peers = this.#options.peers();
    for (const id of this.#skewsMs.keys()) {
      if (!peers.some((peer) => peer.id === id)) this.#skewsMs.delete(id);
    }
    await Promise.all(peers.map((peer) => this.#checkPeer(peer)));
  }

  /** Asks every peer now, and returns a line for each whose clock is behind this machine's by more than is normal. */
  async findEarlierClocks(): Promise<string[]> {
    const lines = await Promise.all(
      this.#options.peers().map(async (peer) => {
        const aheadMs = -((await this.#checkPeer(peer)) ?? 0);
        if (aheadMs <= warnAboveMs) return [];
        return [`this host's clock is ${readableSeconds(aheadMs / 1000)} ahead of that of ${peer.id}`];
      }),
    );
    return lines.flat();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** Returns how far the peer's clock is ahead, or undefined if the peer doesn't answer. */
  async #checkPeer(peer: Peer): Promise<number | undefined> {
    const { clock, logger } = this.#options;
    try {
      const skewMs = await measureSkew(peer, clock);
      this.#skewsMs.set(peer.id, skewMs);
      if (Math.abs(skewMs) > warnAboveMs) {
        logger.warn(
          { peer: peer.id, skewMs: Math.round(skewMs) },
          'clocks are more than 5 s apart: set both by NTP',
        );
      }
      return skewMs;
    } catch (error) {
      logger.debug({ peer: peer.id, err: error }, "the peer's clock could not be read");
      return undefined;
    }
  }
}

/** Measures how far the peer's clock is ahead. Assumes that the answer takes half of the round trip. */
async function measureSkew(peer: Peer, clock: () => number): Promise<number> {
  const before = clock();
  const response = await peer.call(method, {}, { deadlineMs: 2000 });
  const after = clock();
  await drain(response);
  const theirs = Number(Buffer.from(response.header).readBigUInt64BE());
  return theirs - (before + after) / 2;
}

async function drain(response: CallResponse): Promise<void> {
  for await (const _ of response.body);
}
