import type { Pieces } from '../erasure/codec.ts';

/**
 * Neighbouring stripes that are encoded, sent and appended as one step. The code works byte by byte, so the result is the
 * same as for each stripe alone.
 */
export interface Run {
  /** For each of the K data shards, its blocks in a row. Only in the content's last stripe can bytes be missing; they count as zeros. */
  readonly rows: readonly Pieces[];
  readonly rowBytes: number;
  readonly blockBytes: number;
  readonly contentBytes: number;
}

/** Size of the first buffer for content of unknown size. It grows with the content. */
const firstAllocationBytes = 64 * 1024;

interface RunCutterOptions {
  readonly data: number;
  readonly blockSizeBytes: number;
  /** Announced size of the content. It only affects how much memory is allocated. */
  readonly sizeBytes?: number | undefined;
  /** Returns a buffer of exactly this size that shares its memory with nothing else. */
  readonly allocate?: (sizeBytes: number) => Buffer;
  /** Takes back a buffer that no run refers to. */
  readonly free?: (buffer: Buffer) => void;
  /** Returns the number of stripes of the next run, from 1 to `most`. It begins in a chunk of this size. Default: 1. */
  readonly stripesOfRun?: (next: { readonly most: number; readonly chunkBytes: number }) => number;
}

/**
 * Cuts content into runs. A short last stripe is a run of its own. Each chunk is copied once, because its source may reuse
 * the memory while nodes are still reading the run.
 */
export class RunCutter {
  readonly #options: RunCutterOptions;
  readonly #stripeBytes: number;
  /** Number of content bytes that are in no finished run, according to the announced size. */
  #expectedBytes: number | undefined;
  #buffer: Buffer = Buffer.alloc(0);
  #stripes = 1;
  #filled = 0;

  constructor(options: RunCutterOptions) {
    this.#options = options;
    this.#stripeBytes = options.data * options.blockSizeBytes;
    this.#expectedBytes = options.sizeBytes;
  }

  /** Yields the runs that the chunk completes. */
  *push(chunk: Uint8Array): Generator<Run, void, undefined> {
    const { blockSizeBytes, stripesOfRun } = this.#options;
    for (let at = 0; at < chunk.length;) {
      if (this.#filled === 0) {
        const most = Math.floor((this.#expectedBytes ?? Infinity) / this.#stripeBytes);
        this.#stripes = most > 1 ? (stripesOfRun?.({ most, chunkBytes: chunk.length }) ?? 1) : 1;
      }
      const count = Math.min(chunk.length - at, blockSizeBytes - (this.#filled % blockSizeBytes));
      this.#reserve(this.#filled + count);
      this.#buffer.set(chunk.subarray(at, (at += count)), this.#placeOf(this.#filled));
      this.#filled += count;
      if (this.#filled === this.#stripes * this.#stripeBytes) yield this.#take();
    }
  }

  /** Yields the runs of the bytes that are left. */
  *finish(): Generator<Run, void, undefined> {
    const lastBytes = this.#filled % this.#stripeBytes;
    let last = this.#buffer.subarray(0, lastBytes);
    if (this.#stripes > 1 && lastBytes > 0) {
      // The content is shorter than expected, and its last stripe has shorter blocks.
      const { blockSizeBytes } = this.#options;
      last = this.#allocate(lastBytes);
      for (let at = 0; at < lastBytes; at += blockSizeBytes) {
        const from = this.#placeOf(this.#filled - lastBytes + at);
        this.#buffer.copy(last, at, from, from + blockSizeBytes);
      }
      if (this.#filled === lastBytes) this.#options.free?.(this.#buffer);
    }
    this.#filled -= lastBytes;
    if (this.#filled > 0) yield this.#take();
    if (lastBytes === 0) return;
    const blockBytes = Math.ceil(lastBytes / this.#options.data);
    const rows = this.#rowsOf(last, { strideBytes: blockBytes, rowBytes: blockBytes });
    yield { rows, rowBytes: blockBytes, blockBytes, contentBytes: lastBytes };
  }

  /** Returns where a byte of the run's content lies in the buffer. */
  #placeOf(offset: number): number {
    const { data, blockSizeBytes } = this.#options;
    const block = Math.floor(offset / blockSizeBytes);
    const [stripe, row] = [Math.floor(block / data), block % data];
    return (row * this.#stripes + stripe) * blockSizeBytes + (offset % blockSizeBytes);
  }

  #allocate(sizeBytes: number): Buffer {
    return this.#options.allocate?.(sizeBytes) ?? Buffer.allocUnsafeSlow(sizeBytes);
  }

  /** A single stripe has the content in its order, so its buffer can grow with it. */
  #reserve(sizeBytes: number): void {
    if (sizeBytes <= this.#buffer.length) return;
    const wished =
      this.#filled === 0 ? (this.#expectedBytes ?? firstAllocationBytes) : 2 * this.#buffer.length;
    const grown = this.#allocate(
      this.#stripes > 1
        ? this.#stripes * this.#stripeBytes
        : Math.min(Math.max(sizeBytes, wished), this.#stripeBytes),
    );
    grown.set(this.#buffer.subarray(0, this.#filled));
    this.#options.free?.(this.#buffer);
    this.#buffer = grown;
  }

  #take(): Run {
    const { data, blockSizeBytes: blockBytes } = this.#options;
    const [contentBytes, rowBytes] = [this.#filled, this.#filled / data];
    const rows = this.#rowsOf(this.#buffer, { strideBytes: this.#stripes * blockBytes, rowBytes });
    const expectedBytes = (this.#expectedBytes ?? 0) - contentBytes;
    this.#expectedBytes = expectedBytes > 0 ? expectedBytes : undefined;
    this.#buffer = Buffer.alloc(0);
    this.#filled = 0;
    return { rows, rowBytes, blockBytes, contentBytes };
  }

  #rowsOf(buffer: Buffer, { strideBytes, rowBytes }: { strideBytes: number; rowBytes: number }): Pieces[] {
    return Array.from({ length: this.#options.data }, (_, row) => {
      const bytes = buffer.subarray(row * strideBytes, row * strideBytes + rowBytes);
      return bytes.length === 0 ? [] : [bytes];
    });
  }
}
