import { given } from '../../../base/given.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { sleep, type Clock } from '../../../base/time/clock.ts';
import type { ContentRange, Locator } from '../../data_store.ts';
import { OwnedStream } from '../../../base/async/owned_stream.ts';
import type { Codec } from '../erasure/codec.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import type { ShardNode, Timing } from '../ports.ts';
import type { SlowNodes } from '../slow_nodes.ts';
import { withDeadline } from '../waiting.ts';
import type { HedgeDelay } from './hedge_delay.ts';
import { blockWindow, fullWindow, type ReadAheadMemory, type WindowPlan } from './read_ahead.ts';
import { WindowReader } from './window_reader.ts';

/** A client that takes less than this, after a grace time, gains nothing from reading ahead. */
const slowClient = { bytesPerMs: 1000, graceMs: 1000 };
/** Size from which the time of a read is that of its bytes, not that of a seek. */
const longReadBytes = 4 * 1024 * 1024;
/** Pause before stripes are requested again because too few nodes answered. */
const retryPauseMs = 250;
/** Deadline for asking the metadata whether content has moved. */
const locateMs = 1000;

interface ContentReaderOptions {
  readonly content: ContentLayout;
  /** Range to read. It must lie within the content and not be empty. */
  readonly range: ContentRange;
  readonly codec: Codec;
  /** Returns the node of each shard, or undefined if the node is no longer a member. Called for every window. */
  readonly nodes: () => readonly (ShardNode | undefined)[];
  readonly clock: Clock;
  readonly timing: Timing;
  readonly hedgeDelay: HedgeDelay;
  readonly slowNodes: SlowNodes;
  readonly memory: ReadAheadMemory;
  readonly signal?: AbortSignal | undefined;
  /** Returns the content's locator as the metadata has it now. `content` may come from a cache. */
  readonly locate?: () => Promise<Locator | undefined>;
  /** Called with the indexes of shards that were missing or damaged. */
  readonly onFaulty: (indexes: readonly number[]) => void;
}

/**
 * Reads a range of content. Resolves when its first stripe is available. The rest is read in windows of neighbouring
 * stripes; the next window is fetched ahead. For a slow client, or if memory is short, a window is a single block.
 */
export async function readContent(options: ContentReaderOptions): Promise<AsyncIterable<Uint8Array>> {
  const reader = new ContentReader(options);
  try {
    await reader.begin();
    return new OwnedStream(reader.chunks(), async () => {
      reader.close();
    });
  } catch (error) {
    reader.close();
    throw error;
  }
}

/** A piece of the range that is being fetched or consumed. */
interface OpenWindow {
  readonly plan: WindowPlan;
  readonly reservedBytes: number;
  /** Bytes of the range after this window. */
  readonly followingBytes: number;
  reader: WindowReader;
}

class ContentReader {
  readonly #options: ContentReaderOptions;
  /** The window that is being consumed, and perhaps the next one. */
  readonly #open: OpenWindow[] = [];
  /** Number of bytes of the range for which a window was opened. */
  #plannedBytes = 0;
  /** Time spent waiting for the client to take chunks. */
  #clientMs = 0;
  readonly #onAbort = (): void => {
    this.close();
  };

  constructor(options: ContentReaderOptions) {
    this.#options = options;
    options.signal?.throwIfAborted();
    options.signal?.addEventListener('abort', this.#onAbort);
  }

  /** Resolves when the first stripe has arrived. */
  async begin(): Promise<void> {
    const { nodes, content } = this.#options;
    // Asking a node that is away takes seconds.
    const isShort = nodes().filter((node) => node?.state() === 'up').length < content.data;
    if (isShort && (await this.#hasMoved()))
      throw new UnavailableError('the content has moved to other nodes');
    this.#options.signal?.throwIfAborted();
    const window = this.#current();
    if (window !== undefined) await this.#take(window, 0);
  }

  async *chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    const { clock, signal } = this.#options;
    try {
      for (let window = this.#current(); window !== undefined; window = this.#current()) {
        const { length } = window.plan.parts;
        for (let part = 0; part < length; part += 1) {
          // Fetch the next window while the second half of this one is sent to the client.
          if (part === Math.floor(length / 2)) this.#openFull();
          const pieces = await this.#take(window, part);
          const offeredMs = clock.monotonicMs();
          yield* pieces;
          this.#clientMs += clock.monotonicMs() - offeredMs;
          signal?.throwIfAborted();
        }
        this.#open.shift();
        this.#finish(window);
      }
    } finally {
      this.close();
    }
  }

  /** Stops all requests and releases their memory. */
  close(): void {
    this.#options.signal?.removeEventListener('abort', this.#onAbort);
    // A completed read has nothing open. Return early, because creating an error with its stack is slow.
    if (this.#open.length === 0) return;
    const { signal } = this.#options;
    const reason: unknown = signal?.aborted === true ? signal.reason : undefined;
    const error = reason instanceof Error ? reason : new Error('the read was aborted');
    for (const window of this.#open.splice(0)) {
      window.reader.close(error);
      this.#finish(window);
    }
  }

  /** Returns the window to consume, which it opens if necessary; undefined at the end of the range. */
  #current(): OpenWindow | undefined {
    // An abort closes the windows, which must not look like the end of the range.
    this.#options.signal?.throwIfAborted();
    if (this.#open.length === 0) this.#openFull();
    const rest = this.#rest();
    if (this.#open.length === 0 && rest.lengthBytes > 0) {
      this.#openWindow(blockWindow(this.#options.content, rest), 0);
    }
    return this.#open[0];
  }

  /** Opens the next window with several stripes, if the client is quick and there is memory for it. */
  #openFull(): void {
    const rest = this.#rest();
    const isSlow = this.#clientMs > slowClient.graceMs + this.#plannedBytes / slowClient.bytesPerMs;
    if (rest.lengthBytes === 0 || isSlow) return;
    const plan = fullWindow(this.#options.content, rest);
    if (this.#options.memory.reserve(plan.lengthBytes)) this.#openWindow(plan, plan.lengthBytes);
  }

  #rest(): ContentRange {
    const { offset, lengthBytes } = this.#options.range;
    return { offset: offset + this.#plannedBytes, lengthBytes: lengthBytes - this.#plannedBytes };
  }

  #openWindow(plan: WindowPlan, reservedBytes: number): void {
    this.#plannedBytes += plan.lengthBytes;
    const window = { plan, reservedBytes, followingBytes: this.#rest().lengthBytes };
    this.#open.push({ ...window, reader: this.#fetch(window) });
  }

  #fetch({ plan, followingBytes }: Omit<OpenWindow, 'reader'>): WindowReader {
    const { content, codec, clock, timing, hedgeDelay, slowNodes, nodes, range } = this.#options;
    return new WindowReader({
      content,
      codec,
      nodes: nodes(),
      parts: plan.parts,
      followingBytes,
      isLong: range.lengthBytes > longReadBytes,
      clock,
      timing,
      hedgeDelay,
      slowNodes,
    });
  }

  /**
   * Returns the requested bytes of one stripe. If too few nodes answer, its window is requested again for some time.
   * Without this, one short connection loss would abort the whole download when M nodes are already down.
   */
  async #take(window: OpenWindow, part: number): Promise<readonly Uint8Array[]> {
    const { clock, timing, signal } = this.#options;
    const giveUpMs = clock.monotonicMs() + timing.unavailableMs;
    for (let attempt = 0; ; attempt += 1) {
      try {
        const pieces = await window.reader.take(part);
        signal?.throwIfAborted();
        return pieces;
      } catch (error) {
        signal?.throwIfAborted();
        if (!(error instanceof UnavailableError) || clock.monotonicMs() >= giveUpMs) throw error;
        // The nodes may not be needed any more. The caller then reads at the new place.
        if (attempt === 0 && (await this.#hasMoved())) throw error;
        this.#reportFaults(window);
        await sleep(retryPauseMs, { clock, ...given({ signal }) });
        signal?.throwIfAborted();
        window.reader = this.#fetch(window);
      }
    }
  }

  async #hasMoved(): Promise<boolean> {
    const { locate, content, clock } = this.#options;
    if (locate === undefined) return false;
    try {
      const locator = await withDeadline(locate(), { clock, ms: locateMs });
      return locator !== undefined && decodeLocator(locator).layout !== content.layout;
    } catch (error) {
      // Without the metadata, the known nodes are the only chance.
      if (error instanceof UnavailableError) return false;
      throw error;
    }
  }

  #finish(window: OpenWindow): void {
    this.#options.memory.release(window.reservedBytes);
    this.#reportFaults(window);
  }

  #reportFaults({ reader }: OpenWindow): void {
    const faulty = reader.faulty();
    if (faulty.length > 0) this.#options.onFaulty(faulty);
  }
}
