import { SegmentNotFoundError } from './errors.ts';
import type { File, FileSystem } from '../base/files/file_system.ts';
import { segmentFileName } from './format.ts';

/** A segment of the log. `sizeBytes` counts only durable bytes. */
export interface Segment {
  readonly id: number;
  sizeBytes: number;
  sealed: boolean;
  /** Set while `sizeBytes` is an estimate, because the file hasn't been opened yet. */
  isEstimated?: true;
}

interface Descriptor {
  readonly file: Promise<File>;
  users: number;
}

/**
 * The segments of a log, and file descriptors to read them. Keeps at most `maxOpenFiles` idle descriptors and closes
 * the least recently used first. A segment's file is deleted only when every call of `hold` for it has been released.
 */
export class SegmentFiles {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #maxOpenFiles: number;
  readonly #segments = new Map<number, Segment>();
  #list: readonly Segment[] | undefined;
  /** Open files by segment ID, the least recently used first. */
  readonly #descriptors = new Map<number, Descriptor>();
  readonly #holders = new Map<number, number>();
  readonly #awaitingRelease = new Map<number, () => void>();

  constructor(options: {
    readonly fileSystem: FileSystem;
    readonly directory: string;
    readonly maxOpenFiles: number;
  }) {
    this.#fileSystem = options.fileSystem;
    this.#directory = options.directory;
    this.#maxOpenFiles = options.maxOpenFiles;
  }

  pathOf(id: number): string {
    return `${this.#directory}/${segmentFileName(id)}`;
  }

  add(segment: Segment): void {
    this.#segments.set(segment.id, segment);
    this.#list = undefined;
  }

  /** Returns all segments, oldest first. */
  list(): readonly Segment[] {
    return (this.#list ??= [...this.#segments.values()]);
  }

  /** Replaces the estimated size of a segment by that of its file. The segment must exist or be held. */
  async measure(segment: Segment): Promise<void> {
    if (segment.isEstimated !== true) return;
    const release = this.#segments.has(segment.id) ? this.hold(segment.id) : undefined;
    try {
      // A descriptor of its own, so that a pass over all segments doesn't push out those that reads use.
      const file = await this.#fileSystem.open(this.pathOf(segment.id), 'read');
      segment.sizeBytes = await file.size().finally(() => file.close());
      delete segment.isEstimated;
    } finally {
      release?.();
    }
  }

  get(id: number): Segment | undefined {
    return this.#segments.get(id);
  }

  /** Prevents the deletion of the segment's file until the returned function is called. */
  hold(id: number): () => void {
    if (!this.#segments.has(id)) throw new SegmentNotFoundError(id);
    this.#holders.set(id, (this.#holders.get(id) ?? 0) + 1);
    let released = false;
    return () => {
      if (released) return;
      released = true;
      const left = (this.#holders.get(id) ?? 1) - 1;
      if (left > 0) {
        this.#holders.set(id, left);
      } else {
        this.#holders.delete(id);
        this.#awaitingRelease.get(id)?.();
      }
    };
  }

  /** Runs `use` with the segment's file open for reading. Keeps the file from being deleted meanwhile. */
  async withFile<T>(id: number, use: (file: File) => Promise<T>): Promise<T> {
    const release = this.hold(id);
    try {
      return await this.useHeld(id, use);
    } finally {
      release();
    }
  }

  /** Like `withFile`, but relies on an earlier `hold` by the caller. The segment may have been dropped since then. */
  async useHeld<T>(id: number, use: (file: File) => Promise<T>): Promise<T> {
    const descriptor = this.#descriptors.get(id) ?? {
      file: this.#fileSystem.open(this.pathOf(id), 'read'),
      users: 0,
    };
    descriptor.users += 1;
    // Moving an entry to the end makes garbage, and the order of use matters only near the limit.
    if (this.#descriptors.size > this.#maxOpenFiles / 2) this.#descriptors.delete(id);
    this.#descriptors.set(id, descriptor);
    try {
      let file: File;
      try {
        file = await descriptor.file;
      } catch (error) {
        // Forget a descriptor that could not be opened, so that the next call tries again.
        if (this.#descriptors.get(id) === descriptor) this.#descriptors.delete(id);
        throw error;
      }
      return await use(file);
    } finally {
      descriptor.users -= 1;
      this.#closeIdle();
    }
  }

  /**
   * Drops a segment: new readers cannot get it any more. Resolves when the last reader is done and the file is durably
   * deleted.
   */
  async drop(id: number): Promise<void> {
    if (!this.#segments.delete(id)) throw new SegmentNotFoundError(id);
    this.#list = undefined;
    if (this.#holders.has(id)) {
      await new Promise<void>((resolve) => this.#awaitingRelease.set(id, resolve));
      this.#awaitingRelease.delete(id);
    }
    const descriptor = this.#descriptors.get(id);
    this.#descriptors.delete(id);
    if (descriptor !== undefined) await closeReader(descriptor);
    await this.#fileSystem.unlink(this.pathOf(id));
    await this.#fileSystem.syncDirectory(this.#directory);
  }

  #closeIdle(): void {
    if (this.#descriptors.size <= this.#maxOpenFiles) return;
    for (const [id, descriptor] of this.#descriptors) {
      if (descriptor.users > 0) continue;
      this.#descriptors.delete(id);
      void closeReader(descriptor);
      if (this.#descriptors.size <= this.#maxOpenFiles) return;
    }
  }
}

/** Closes a descriptor that was only used for reading. Errors are ignored, because no data can be lost. */
async function closeReader(descriptor: Descriptor): Promise<void> {
  await descriptor.file.then((file) => file.close()).catch(() => undefined);
}
