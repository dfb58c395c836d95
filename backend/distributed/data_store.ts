import assert from 'node:assert/strict';
import type { Logger } from '../../base/logger.ts';
import type { Batch, Operation } from '../../s3db/database.ts';
import type { Clock } from '../../base/time/clock.ts';
import type {
  ContentCheck,
  ContentId,
  ContentRange,
  DataStore,
  Locator,
  ReadContentOptions,
  WriteContentOptions,
  WrittenContent,
} from '../data_store.ts';
import type { GlobalState } from '../state/global_state.ts';
import { CachedContent } from './read/cached_content.ts';
import { readContent } from './read/content_reader.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { Healer } from './wrong_shards/healer.ts';
import { EngineContentIndex, type ContentIndex } from './content_index.ts';
import { ReadAheadMemory } from './read/read_ahead.ts';
import { acquireForWrite, writeContent } from './write/write_content.ts';
import { WriteMemory } from './write/write_memory.ts';
import { Epochs } from './epochs.ts';
import { checkShape, shardCount, type Codec, type CodeShape } from './erasure/codec.ts';
import { CodecFactory } from './erasure/codec_factory.ts';
import { inlineId, rangeWithin, readInline, writeInline } from './inline_content.ts';
import { decodeLocator, encodeLocator, type ContentLayout } from './locator.ts';
import { domainsAmong, domainsFor } from './placement/failure_domains.ts';
import { membersAt } from './placement/member_lists.ts';
import { Placer } from './placement/placer.ts';
import { Pace, type Rate, type Turn } from '../../base/async/pace.ts';
import { defaultTiming, type Membership, type ShardNode, type Timing } from './ports.ts';
import { HedgeDelay } from './read/hedge_delay.ts';
import { RepairReporter } from './repair/repair_reporter.ts';
import { removalOperation } from './audit/removal_queue.ts';
import { crowdedOperation, queueKeysOf, repairOperation } from './transfer/repair_rows.ts';
import type { RepairerOptions } from './transfer/placing.ts';
import { Repairer } from './repair/repairer.ts';
import { ShardMover } from './transfer/shard_mover.ts';
import { SlowNodes } from './slow_nodes.ts';
import { withDeadline } from './waiting.ts';
import { movedRow } from './recode/recode_row.ts';
import { isFileLocator, type FormerFiles } from './former_files.ts';

/** Time that the removal of content waits for each node. */
const removalMs = 2000;

export interface DistributedDataStoreOptions {
  /** Erasure code for new content. Existing content keeps the code it was written with. */
  readonly rs: CodeShape | (() => CodeShape);
  /** Erasure codes of the storage classes that have their own. */
  readonly storageClasses?: ReadonlyMap<string, CodeShape>;
  readonly nodes: Membership;
  /** Database for epoch rows and repair rows. */
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Name of this process in its epoch rows. */
  readonly holder: string;
  readonly timing?: Partial<Timing>;
  /** Memory for shards of running writes that are not durable yet (default 512 MiB). */
  readonly writeMemoryBytes?: number | undefined;
  /** Whether large content gets the blocks of smaller content, to save memory. */
  readonly avoidsBigBlocks?: boolean | undefined;
  /** Memory for content that running reads have fetched ahead (default 256 MiB). */
  readonly readAheadBytes?: number | undefined;
  /** Returns the version of the member set that `nodes` is based on. */
  readonly membersVersion?: () => number;
  /** Reads the members row and updates `nodes` and `membersVersion`. */
  readonly refreshMembers?: () => Promise<unknown>;
  /** Maximum size of new content that is stored in the metadata instead of in shards. Default: 0. */
  readonly inlineBytes?: number;
  /** Returns the content bytes per stripe of new content. Absent or 0: chosen by its size. */
  readonly stripeBytes?: () => number;
  /** Rate in bytes per second at which `heal` reads shards. Default: no limit. */
  readonly healRate?: Rate;
  /** Awaited before a series of damaged reads is queued for repair. */
  readonly repairTurn?: Turn;
  /** Content that the store has kept from the filesystem backend. */
  readonly files?: FormerFiles;
  /** Time limits for epochs. See `EpochsOptions`. */
  readonly epochs?: { readonly rollMs?: number; readonly leaseMs?: number; readonly lingerMs?: number };
}

/**
 * Stores content as Reed-Solomon shards on shard nodes. A resolved write is durable on at least K + 1 nodes (K if M =
 * 0), and on K + M nodes if that many are up (with erasure sets: in its set). A read needs any K shards. Content that
 * lacks shards or has too many in one failure domain is queued for repair by the batch that commits it.
 */
export class DistributedDataStore implements DataStore {
  readonly #options: DistributedDataStoreOptions;
  readonly #timing: Timing;
  readonly #codecs: CodecFactory;
  readonly #codecOfClass: ReadonlyMap<string, Codec>;
  readonly #epochs: Epochs;
  readonly #hedgeDelay: HedgeDelay;
  /** Nodes that are slow to store, send and delete shards. */
  readonly #slowNodes: {
    readonly writes: SlowNodes;
    readonly reads: SlowNodes;
    readonly removals: SlowNodes;
  };
  readonly #writeMemory: WriteMemory;
  readonly #readAhead: ReadAheadMemory;
  readonly #reporter: RepairReporter;
  readonly #healer: Healer;
  /** Running deletions of shards that writes left behind. */
  readonly #cleanUps = new Set<Promise<void>>();
  readonly #placer: Placer;

  private constructor(options: DistributedDataStoreOptions, codecs: CodecFactory) {
    this.#options = options;
    this.#timing = { ...defaultTiming, ...options.timing };
    this.#codecs = codecs;
    checkShape(this.code);
    this.#codecOfClass = new Map(
      [...(options.storageClasses ?? [])].map(([name, shape]) => [name, codecs.codec(shape)]),
    );
    this.#hedgeDelay = new HedgeDelay(this.#timing);
    const { clock } = options;
    this.#slowNodes = {
      writes: new SlowNodes(clock),
      reads: new SlowNodes(clock),
      removals: new SlowNodes(clock),
    };
    this.#writeMemory = new WriteMemory(options.writeMemoryBytes);
    this.#readAhead = new ReadAheadMemory(options.readAheadBytes);
    this.#placer = new Placer(options);
    this.#reporter = new RepairReporter({
      ...options,
      locate: (id) => new EngineContentIndex(options.state).locate(id),
    });
    this.#epochs = Epochs.open({ ...options, ...options.epochs });
    const pace = new Pace({ perSecond: options.healRate ?? Infinity, clock });
    this.#healer = new Healer(this.#repairOptions({ contents: new EngineContentIndex(options.state), pace }));
  }

  /** @throws RangeError for an impossible erasure code; Error when the erasure kernel was not built */
  static async open(options: DistributedDataStoreOptions): Promise<DistributedDataStore> {
    const codecs = await CodecFactory.open((bytes) => bufferPool.take(bytes));
    if (codecs.kind === 'crate') {
      options.logger.warn({}, 'no SIMD in this runtime: erasure coding is several times slower');
    }
    return new DistributedDataStore(options, codecs);
  }

  /** Erasure code that new content gets now, unless its storage class has one of its own. */
  get code(): CodeShape {
    const { rs } = this.#options;
    return typeof rs === 'function' ? rs() : rs;
  }

  #codecFor(storageClass = ''): Codec {
    return this.#codecOfClass.get(storageClass) ?? this.#codecs.codec(this.code);
  }

  /** @throws UnavailableError when too few nodes accept their shards */
  async write(
    id: ContentId,
    body: AsyncIterable<Uint8Array>,
    options: WriteContentOptions = {},
  ): Promise<WrittenContent> {
    const inlineBytes = options.avoidsInline === true ? 0 : (this.#options.inlineBytes ?? 0);
    const { sizeBytes: announcedBytes = 0, signal } = options;
    const rest = await writeInline(id, body, { sizeBytes: announcedBytes, signal, inlineBytes });
    if ('locator' in rest) return rest;
    // The code is chosen under an epoch, so that a process that missed a change reads it first, and so that recoding
    // waits for this write. The shards may get a later epoch.
    const use = options.sizeBytes === 0 ? undefined : await acquireForWrite(this.#epochs);
    try {
      const code = this.#codecFor(options.storageClass);
      const written = await this.writeShards(id, rest, { ...options, code, memory: this.#writeMemory });
      const { conditions } = written;
      if (use === undefined || conditions.every((one) => one === use.condition)) return written;
      return { ...written, conditions: [...conditions, use.condition] };
    } finally {
      use?.release();
    }
  }

  get codecs(): CodecFactory {
    return this.#codecs;
  }

  /** Like `write`, but with the given code, and never into the locator. */
  async writeShards(
    id: ContentId,
    body: AsyncIterable<Uint8Array>,
    options: WriteContentOptions & { readonly code: CodeShape; readonly memory: WriteMemory },
  ): Promise<WrittenContent> {
    const { clock, logger, nodes } = this.#options;
    const codec = this.#codecs.codec(options.code);
    const content = {
      contentId: id,
      data: codec.data,
      parity: codec.parity,
      sizeBytes: options.sizeBytes ?? 0,
    };
    const { layout, missing, conditions } = await writeContent(body, {
      id,
      codec,
      sizeBytes: options.sizeBytes,
      stripeBytes: this.#options.stripeBytes?.(),
      signal: options.signal,
      epochs: this.#epochs,
      candidates: () => {
        const members = nodes();
        const order = this.#placer.forWrite(members, content);
        const domains = domainsAmong(members, { ...content, nodes: order });
        return { order, members, domains, isFull: (node) => this.#placer.isFull(node, content) };
      },
      pool: bufferPool,
      cleanUps: this.#cleanUps,
      clock,
      timing: this.#timing,
      slowNodes: this.#slowNodes.writes,
      memory: options.memory,
      avoidsBigBlocks: this.#options.avoidsBigBlocks,
      logger,
    });
    const locator = encodeLocator(layout);
    const operations = missing.length === 0 ? [] : [repairOperation(layout, { locator, missing })];
    if (domainsFor(nodes(), layout).isLessProtected(layout.placement)) {
      operations.push(crowdedOperation(layout, locator));
    }
    return { locator, sizeBytes: layout.sizeBytes, conditions, operations };
  }

  /** @throws ContentMissingError, ContentDamagedError, UnavailableError, InvalidLocatorError, RangeError */
  async read(locator: Locator, options: ReadContentOptions = {}): Promise<AsyncIterable<Uint8Array>> {
    options.signal?.throwIfAborted();
    const inline = readInline(locator, options.range);
    if (inline !== undefined) return inline;
    if (isFileLocator(locator)) return this.#files.read(locator, options);
    const content = decodeLocator(locator);
    const range = rangeWithin(content.sizeBytes, options.range);
    if (range.lengthBytes === 0) return nothing();
    const { signal } = options;
    const readFromNodes = (rest: ContentRange): Promise<AsyncIterable<Uint8Array>> =>
      this.#readFromNodes(content, { range: rest, signal });
    const nodes = this.#nodesOf(content);
    return CachedContent.open({ content, range, nodes, signal, readFromNodes }) ?? readFromNodes(range);
  }

  #readFromNodes(
    content: ContentLayout,
    options: { readonly range: ContentRange; readonly signal: AbortSignal | undefined },
  ): Promise<AsyncIterable<Uint8Array>> {
    return readContent({
      content,
      range: options.range,
      codec: this.#codecs.codec(content),
      nodes: () => this.#nodesOf(content),
      clock: this.#options.clock,
      timing: this.#timing,
      hedgeDelay: this.#hedgeDelay,
      slowNodes: this.#slowNodes.reads,
      memory: this.#readAhead,
      signal: options.signal,
      locate: () => new EngineContentIndex(this.#options.state).locate(content.contentId),
      onFaulty: (indexes) => {
        this.#reporter.report(content, indexes);
      },
    });
  }

  heal(id: ContentId, isRight: ContentCheck, onRight?: () => Promise<void>): void {
    this.#healer.add(id, isRight, onRight);
  }

  async isWhole(locator: Locator): Promise<boolean> {
    const { state, nodes, clock, logger } = this.#options;
    const content = decodeLocator(locator);
    const { contentId, placement } = content;
    // Content in the metadata is protected by the archive, which has the store's code.
    if (placement.length === 0)
      return nodes().filter((node) => node.state() === 'up').length >= shardCount(this.code);
    // A shard whose write was not acknowledged may be there without being synced. The queue has its content then.
    if ((await Promise.all(queueKeysOf(content).map((key) => state.exists('state', key)))).includes(true))
      return false;
    const found = this.#nodesOf(content).map(async (node, index) => {
      if (node?.state() !== 'up') return undefined;
      return withDeadline(node.storage.stat({ contentId, index }), { clock, ms: this.#timing.callMs }).catch(
        (error: unknown) =>
          logger.info({ err: error, node: node.id }, 'could not ask for a shard; it counts as missing'),
      );
    });
    return !(await Promise.all(found)).includes(undefined);
  }

  isStoredAs(locator: Locator, storageClass: string): boolean {
    if (isFileLocator(locator)) return false;
    const { data, parity, placement } = decodeLocator(locator);
    const codec = this.#codecFor(storageClass);
    return placement.length === 0 || (data === codec.data && parity === codec.parity);
  }

  async adopt(
    locators: readonly Locator[],
    { storageClass, isRetry }: { readonly storageClass: string; readonly isRetry: boolean },
  ): Promise<Batch & { readonly isStoredAlike: boolean }> {
    if (locators.every((locator) => this.isInline(locator)))
      return { isStoredAlike: true, conditions: [], operations: [] };
    if (isRetry) this.#epochs.doubt();
    // As for a write, the code is looked at under an epoch.
    const use = await acquireForWrite(this.#epochs);
    use.release();
    const isStoredAlike = locators.every((locator) => this.isStoredAs(locator, storageClass));
    const operations = isStoredAlike ? [] : [movedRow.put({ token: this.#options.randomBytes(8) })];
    return { isStoredAlike, conditions: [use.condition], operations };
  }

  isInline(locator: Locator): boolean {
    return inlineId(locator) !== undefined;
  }

  /**
   * Deletes the shards of the content. Nodes that are down, or don't answer in time, delete theirs later: the returned
   * operations queue this (see `RemovalQueue`).
   */
  async remove(locator: Locator): Promise<readonly Operation[]> {
    if (isFileLocator(locator)) return this.#files.remove(locator);
    const content = decodeLocator(locator);
    const { contentId } = content;
    if (content.placement.length === 0) return [];
    const waking = this.#options.state.sleep?.wake();
    if (waking !== undefined) await waking;
    this.#epochs.doubt();
    const { clock } = this.#options;
    const slowNodes = this.#slowNodes.removals;
    const later: Operation[] = [];
    await Promise.all(
      this.#nodesOf(content).map(async (node, index) => {
        if (node === undefined) return;
        if (node.state() !== 'down' && !slowNodes.avoid(node.id)) {
          try {
            const deletion = node.storage.delete({ contentId, index });
            await withDeadline(deletion, { clock, ms: Math.min(removalMs, this.#timing.callMs) });
            slowNodes.wasInTime(node.id);
            return;
          } catch (error) {
            slowNodes.wasLate(node.id);
            this.#options.logger.info(
              { err: error, node: node.id },
              'could not delete a shard; it is queued',
            );
          }
        }
        later.push(removalOperation({ node: node.id, contentId, index }));
      }),
    );
    return later;
  }

  /**
   * Returns the workers that rebuild and move shards. They work at the given pace. The shards that they write belong to
   * the epochs of this store (see `Epochs`).
   */
  repairTools(options: { readonly contents: ContentIndex; readonly pace: Pace }): {
    readonly repairer: Repairer;
    readonly mover: ShardMover;
  } {
    const shared = this.#repairOptions(options);
    return { repairer: new Repairer(shared), mover: new ShardMover(shared) };
  }

  #repairOptions(options: Pick<RepairerOptions, 'contents' | 'pace'>): RepairerOptions {
    const { clock, logger, state, nodes } = this.#options;
    return {
      contents: options.contents,
      pace: options.pace,
      epochs: this.#epochs,
      codecs: this.#codecs,
      state,
      nodes,
      order: (content: ContentLayout) => this.#placer.forRepair(nodes(), content),
      timing: this.#timing,
      clock,
      logger,
    };
  }

  /**
   * Waits until the shards of failed writes are removed, then releases the epochs. Does not close `state`, which
   * belongs to the caller.
   */
  async close(): Promise<void> {
    await withDeadline(Promise.all(this.#cleanUps), {
      clock: this.#options.clock,
      ms: this.#timing.callMs,
    }).catch((error: unknown) => {
      this.#options.logger.warn(
        { err: error },
        'closing although some shards of failed writes are not removed yet; an audit will delete them',
      );
    });
    await this.#healer.close();
    await this.#reporter.close();
    await this.#epochs.close();
  }

  get #files(): FormerFiles {
    assert(this.#options.files !== undefined, 'content is a file, but the store was opened without files');
    return this.#options.files;
  }

  #nodesOf(content: ContentLayout): (ShardNode | undefined)[] {
    return membersAt(this.#options.nodes(), content.placement);
  }
}

async function* nothing(): AsyncGenerator<Uint8Array, void, undefined> {
  // Empty content, or an empty range of it.
}
