/**
 * Time without a byte after which a read no longer keeps its content. The S3 server drops a silent client much sooner, so
 * this limits the readers that have no deadline of their own.
 */
const stalledMs = 15 * 60_000;

/** A read that keeps its content from the garbage collector. */
export interface RunningRead {
  /** Notes that the reader has taken more bytes. */
  readonly advanced: () => void;
  readonly ended: () => void;
}

interface ReadTimes {
  readonly beganMs: number;
  /** Time of the first check since the reader last took bytes. So a suspended process finds no read stalled. */
  idleSinceMs: number | undefined;
}

/** The reads of content that are under way in this engine. */
export class RunningReads {
  readonly #monotonicMs: () => number;
  /** Reads by the tag of their content. */
  readonly #reads = new Map<number, Set<ReadTimes>>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Notes that a read of an object's content begins. */
  begin(contentId: Uint8Array): RunningRead {
    const tag = tagOf(contentId);
    const times: ReadTimes = { beganMs: this.#monotonicMs(), idleSinceMs: undefined };
    const reads = (this.#reads.get(tag) ?? new Set<ReadTimes>()).add(times);
    this.#reads.set(tag, reads);
    return {
      advanced: () => {
        times.idleSinceMs = undefined;
      },
      ended: () => {
        if (reads.delete(times) && reads.size === 0) this.#reads.delete(tag);
      },
    };
  }

  /** Returns whether the content may be being read. */
  has(contentId: Uint8Array): boolean {
    return this.#isRead(tagOf(contentId), 0);
  }

  /** Returns the tags of the content of which one read has lasted at least this long. */
  tagsOlderThan(ageMs: number): number[] {
    return [...this.#reads.keys()].filter((tag) => this.#isRead(tag, ageMs));
  }

  #isRead(tag: number, ageMs: number): boolean {
    const nowMs = this.#monotonicMs();
    let isRead = false;
    for (const times of this.#reads.get(tag) ?? []) {
      times.idleSinceMs ??= nowMs;
      isRead ||= nowMs - times.beganMs >= ageMs && nowMs - times.idleSinceMs < stalledMs;
    }
    return isRead;
  }
}

/** Returns the first three bytes of the ID, which is a hash. Content with the tag of another one is only kept longer. */
export function tagOf(id: Uint8Array): number {
  return ((id[0] ?? 0) << 16) | ((id[1] ?? 0) << 8) | (id[2] ?? 0);
}
