/** The reads of content that are under way in this engine. */
export class RunningReads {
  readonly #monotonicMs: () => number;
  /** Reads by the tag of their content: how many there are, and since when there has been one. */
  readonly #reads = new Map<number, { count: number; readonly sinceMs: number }>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Notes that a read of an object's content begins. Returns the function to call at its end. */
  begin(contentId: Uint8Array): () => void {
    const tag = tagOf(contentId);
    const reads = this.#reads.get(tag) ?? { count: 0, sinceMs: this.#monotonicMs() };
    this.#reads.set(tag, reads);
    reads.count++;
    let hasEnded = false;
    return () => {
      if (!hasEnded && --reads.count === 0) this.#reads.delete(tag);
      hasEnded = true;
    };
  }

  /** Returns whether the content may be being read. */
  has(contentId: Uint8Array): boolean {
    return this.#reads.has(tagOf(contentId));
  }

  /** Returns the tags of the content that has been read for at least this long. */
  tagsOlderThan(ageMs: number): number[] {
    const untilMs = this.#monotonicMs() - ageMs;
    return [...this.#reads].filter(([, { sinceMs }]) => sinceMs <= untilMs).map(([tag]) => tag);
  }
}

/** Returns the first three bytes of the ID, which is a hash. Content with the tag of another one is only kept longer. */
export function tagOf(id: Uint8Array): number {
  return ((id[0] ?? 0) << 16) | ((id[1] ?? 0) << 8) | (id[2] ?? 0);
}
