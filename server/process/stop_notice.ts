import { sleep } from '../../base/time/clock.ts';

/** A load balancer that asked for the health within this time is given the chance to ask once more. */
const recentMs = 30_000;
/** Time for busy clients to get one more answer, which moves them to another gateway. */
const minWaitMs = 2000;
const maxWaitMs = 3000;
const pollMs = 50;

/**
 * Tells load balancers that this process stops, before it stops accepting connections: `/health` answers 503 at once,
 * and the S3 listener stays open until somebody who asks regularly has seen that, and busy clients have left.
 */
export class StopNotice {
  #askedMs = -Infinity;
  #stoppingSinceMs: number | undefined;

  /** Returns the obstacles for the answer to a health check, which are read by `read` while the process runs. */
  async obstacles(read: () => Promise<readonly string[]>): Promise<readonly string[]> {
    this.#askedMs = performance.now();
    return this.#stoppingSinceMs === undefined ? read() : ['this process is stopping'];
  }

  /** Announces the end. Resolves when the S3 listener may be closed. */
  async announce(): Promise<void> {
    const sinceMs = performance.now();
    const isWatched = sinceMs - this.#askedMs < recentMs;
    this.#stoppingSinceMs = sinceMs;
    while (isWatched && performance.now() < sinceMs + (this.#askedMs < sinceMs ? maxWaitMs : minWaitMs))
      await sleep(pollMs);
  }
}
