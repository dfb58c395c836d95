import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';

export interface Counts {
  /** Versions and delete markers that were transferred. */
  versions: number;
  /** Versions that the target of an import had already. */
  present: number;
  /** Versions that were not transferred as they should be. */
  problems: number;
  bytes: number;
}

const everyMs = 2000;

/** Counts what is transferred, and reports it at intervals until it is disposed. */
export class Progress implements Disposable {
  readonly counts: Counts = { versions: 0, present: 0, problems: 0, bytes: 0 };
  /** Size of the whole input, if it is known. */
  totalBytes: number | undefined;
  readonly report: (line: string) => void;
  readonly #timer: NodeJS.Timeout;

  constructor(report: (line: string) => void, show: (line: string, share?: number) => void = report) {
    this.report = report;
    const share = (): number | undefined =>
      this.totalBytes === undefined ? undefined : this.counts.bytes / this.totalBytes;
    this.#timer = setInterval(() => show(this.summary(), share()), everyMs).unref();
  }

  problem(text: string): void {
    this.counts.problems++;
    this.report(text);
  }

  async *counting(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      this.counts.bytes += piece.length;
      yield piece;
    }
  }

  summary(): string {
    const { versions, present, problems, bytes } = this.counts;
    return [
      counted(versions, 'version'),
      ...(present === 0 ? [] : [`${present} already present`]),
      ...(problems === 0 ? [] : [`${problems} with problems`]),
      readableBytes(bytes) + (this.totalBytes === undefined ? '' : ` of ${readableBytes(this.totalBytes)}`),
    ].join(', ');
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
