import { backoffMs, type Backoff } from '../../base/async/backoff.ts';
import type { ReplicaId, Status } from '../raft/types.ts';

interface PreferredLeaderOptions {
  /**
   * Minimum time for which this replica has led, and the preferred one has been ready to lead, before leadership is
   * transferred. Default 2 s.
   */
  readonly settleMs?: number;
  /**
   * Minimum time between two transfers. Doubles with each transfer, up to 20 times this value. Starts again with this
   * value after a long time without transfers. Default 30 s.
   */
  readonly pauseMs?: number;
}

const defaultSettleMs = 2000;
const defaultPauseMs = 30_000;
const maxPauseFactor = 20;
/**
 * Maximum number of entries that a replica may lack when leadership is transferred to it. With more, it is still
 * catching up and could not lead at once.
 */
const maxLagEntries = 1000;

/**
 * Decides when a leader transfers leadership to a preferred replica (`leader = true` in its `[[db]]`). It waits until
 * the cluster is stable, and longer after each transfer. So a preferred replica that cannot keep the leadership does
 * not cause constant changes.
 */
export class PreferredLeader {
  readonly #settleMs: number;
  readonly #backoff: Backoff;
  #leadingSinceMs: number | undefined;
  readonly #fitSinceMs = new Map<ReplicaId, number>();
  #nextMs = -Infinity;
  #transfers = 0;

  constructor(options: PreferredLeaderOptions = {}) {
    this.#settleMs = options.settleMs ?? defaultSettleMs;
    const firstMs = options.pauseMs ?? defaultPauseMs;
    this.#backoff = { firstMs, maxMs: maxPauseFactor * firstMs };
  }

  /**
   * Returns the replica to transfer leadership to; undefined if no transfer is due. Must be called about once a second.
   * @param preferred the preferred replicas that are connected
   */
  choose(status: Status, preferred: readonly ReplicaId[], nowMs: number): ReplicaId | undefined {
    if (status.role !== 'leader' || preferred.includes(status.id)) {
      this.#leadingSinceMs = undefined;
      this.#fitSinceMs.clear();
      return undefined;
    }
    this.#leadingSinceMs ??= nowMs;
    const fit = new Set(preferred.filter((id) => isFit(status, id)));
    for (const id of this.#fitSinceMs.keys()) if (!fit.has(id)) this.#fitSinceMs.delete(id);
    for (const id of fit) if (!this.#fitSinceMs.has(id)) this.#fitSinceMs.set(id, nowMs);
    const settled = (sinceMs: number): boolean => nowMs - sinceMs >= this.#settleMs;
    if (nowMs < this.#nextMs || !settled(this.#leadingSinceMs) || status.transferee !== 0n) return undefined;
    const [chosen] = [...this.#fitSinceMs].find(([, sinceMs]) => settled(sinceMs)) ?? [];
    if (chosen === undefined) return undefined;
    // After a long time without transfers, start again with the shortest pause.
    if (nowMs - this.#nextMs > this.#backoff.maxMs) this.#transfers = 0;
    this.#nextMs = nowMs + backoffMs(this.#transfers++, this.#backoff);
    return chosen;
  }
}

function isFit(status: Status, id: ReplicaId): boolean {
  const progress = status.progress.find((one) => one.id === id);
  if (progress === undefined || progress.learner || !progress.live) return false;
  return progress.state === 'replicate' && status.lastIndex - progress.match <= maxLagEntries;
}
