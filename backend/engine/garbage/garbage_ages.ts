/** Sums up the sizes of garbage by time of deletion. */
export class GarbageAges {
  readonly #stepMs: number;
  readonly #bytes = new Map<number, number>();
  #totalBytes = 0;

  /** @param stepMs granularity of the times: content that was deleted in the same step is kept or removed together */
  constructor(stepMs: number) {
    this.#stepMs = stepMs;
  }

  get totalBytes(): number {
    return this.#totalBytes;
  }

  add(deletedMs: number, sizeBytes: number): void {
    const step = Math.floor(deletedMs / this.#stepMs);
    this.#bytes.set(step, (this.#bytes.get(step) ?? 0) + sizeBytes);
    this.#totalBytes += sizeBytes;
  }

  /**
   * Returns a time in milliseconds since 1970. The garbage fits into the limit if everything that was deleted before
   * this time is removed. -Infinity if everything fits.
   */
  excessBefore(limitBytes: number): number {
    let sumBytes = 0;
    for (const [step, bytes] of [...this.#bytes].sort(([a], [b]) => b - a)) {
      sumBytes += bytes;
      if (sumBytes > limitBytes) return (step + 1) * this.#stepMs;
    }
    return -Infinity;
  }
}
