import { leasedRound } from '../../leased_loop.ts';
import { Job } from '../../../base/job.ts';
import { essential, type Operation } from '../../../s3db/database.ts';
import { ConditionFailedError } from '../../../s3db/errors.ts';
import type { LeasedRun } from '../../lease.ts';
import type { RepairPorts } from './repair_ports.ts';
import { decodeLocator } from '../locator.ts';
import type { ContentLayout } from '../locator.ts';
import type { Pace } from '../../../base/pace.ts';
import type { ShardNode } from '../ports.ts';
import { isCrowded } from './crowding.ts';
import { crowdedOperation, repairOperation } from './repair_rows.ts';
import {
  advanced,
  cursorKey,
  decodeCursor,
  decodeWanted,
  encodeCursor,
  leftOf,
  notBegun,
  onePerNode,
  wantedPrefix,
  withDomains,
  withLap,
  type ScanCursor,
} from './scan_cursor.ts';
import { contentIdBefore, shardName } from '../shard_order.ts';
import { shardLength } from '../stripes.ts';
import { withDeadline } from '../waiting.ts';

interface RepairScannerOptions extends RepairPorts {
  /** Limits the rows read per second on all nodes together, so that clients don't notice the scan. */
  readonly pace: Pace;
  /** Time between two scans (default 12 hours). A scan also starts whenever a node comes back. */
  readonly everyMs?: number;
}

/**
 * Time after which a scan is repeated if a node that had requested it didn't answer. If the node went down, the scan is
 * repeated as soon as it comes back.
 */
const askAgainMs = 30_000;
const contentsPerPage = 500;
/** Number of shards to read from a node beyond those that it should have, for shards that no metadata references. */
const moreShards = 20;
/** Number of rows in one batch, far below the database's limit. */
const operationsPerBatch = 500;

/**
 * Compares the content in the metadata with the shards on the nodes and queues missing shards for repair. This is how a
 * node that came back with an empty or different disk is filled again. Both sides list content in order of ID, so a few
 * pages of each are enough instead of one request per shard. An interrupted scan continues where it stopped.
 *
 * A scan also queues content that is crowded in one failure domain, as earlier versions or other members left it.
 */
export class RepairScanner {
  readonly job: Job;
  readonly #options: RepairScannerOptions;
  readonly #everyMs: number;
  /** Nodes that were up at the last check. */
  #up: ReadonlySet<number> | undefined;
  #restart = false;
  #queued = 0;

  constructor(options: RepairScannerOptions) {
    this.job = new Job({
      name: 'heal-scan',
      scope: 'store',
      unit: 'objects',
      pauseRisk: 'shards that a node has lost are not found',
      clock: options.clock,
    });
    this.#options = options;
    this.#everyMs = options.everyMs ?? 12 * 60 * 60_000;
  }

  /** Number of repairs that this scanner has queued so far. */
  get queued(): number {
    return this.#queued;
  }

  /**
   * Continues the current scan. Starts a new one if it is time, a node came back or requested it, or the failure
   * domains have changed. Works for about `turnMs` milliseconds (default: until the scan ends).
   * @returns whether the scan should continue at once
   */
  async scanIfDue(run: LeasedRun & { readonly turnMs?: number }): Promise<boolean> {
    const endMs = this.#options.clock.monotonicMs() + (run.turnMs ?? Infinity);
    this.#noticeReturns();
    return leasedRound(this.job, run, (round) => this.#scan(round, endMs));
  }

  async #scan(run: LeasedRun, endMs: number): Promise<boolean> {
    const { state, clock, logger } = this.#options;
    await this.#takeRequests();
    let row = await state.get('state', cursorKey);
    let cursor = row === undefined ? notBegun : decodeCursor(row);
    if (this.#restart || (cursor.at === undefined && this.#isDue(cursor))) cursor = withLap(cursor);
    this.#restart = false;
    cursor = withDomains(cursor, this.#options.nodes());
    let found = 0;
    let crowded = 0;
    while (cursor.at !== undefined) {
      if (run.signal.aborted || !(await run.keep())) return false;
      if (clock.monotonicMs() >= endMs) break;
      const page = await this.#options.contents.list({ startAfter: cursor.at, limit: contentsPerPage });
      const checked = await this.#check(page.contents);
      found += checked.found;
      crowded += checked.crowded;
      cursor = advanced(cursor, { ...checked, next: page.next, nowMs: clock.nowMs() });
      const next = encodeCursor(cursor);
      // Another process may have had the lease meanwhile. Overwriting its row could lose requests that it took.
      if (!(await this.#replaceCursor(row, next))) return true;
      row = next;
      this.job.did(page.contents.length);
      this.job.reached(cursor.at && 1 - leftOf(cursor));
      await this.#options.pace.take(contentsPerPage, run.signal);
    }
    if (found > 0)
      logger.warn({ contents: found }, 'a scan found content with missing shards; it is queued for repair');
    if (crowded > 0) {
      logger.info(
        { contents: crowded },
        'a scan found content with too many shards in one failure domain; it is queued for repair',
      );
    }
    return cursor.at !== undefined;
  }

  /** Stores the cursor. Resolves with false if the row is no longer the one that was read. */
  async #replaceCursor(before: Uint8Array | undefined, value: Uint8Array): Promise<boolean> {
    const row = { table: 'state', key: cursorKey };
    const unchanged = before === undefined ? { ...row, exists: false } : { ...row, equals: before };
    try {
      await this.#options.state.batch({
        conditions: [essential, unchanged],
        operations: [{ type: 'put', ...row, value }],
      });
      return true;
    } catch (error) {
      if (error instanceof ConditionFailedError) return false;
      throw error;
    }
  }

  #isDue({ finishedMs, requests }: ScanCursor): boolean {
    const { clock, nodes } = this.#options;
    // A scan that ended "in the future" was recorded by a clock that was wrong then: it mustn't stop later scans.
    const sinceMs = Math.abs(clock.nowMs() - finishedMs);
    if (sinceMs >= this.#everyMs) return true;
    const up = new Set(nodes().flatMap((node) => (node.state() === 'up' ? [node.id] : [])));
    return sinceMs >= askAgainMs && requests.some(({ node }) => up.has(node));
  }

  /** Reads the nodes' requests for a scan and extends the current scan so that it covers all content once more. */
  async #takeRequests(): Promise<void> {
    const { state, nodes } = this.#options;
    const wanted = await state.scan({ table: 'state', prefix: wantedPrefix, limit: 1000 });
    if (wanted.items.length === 0) return;
    const row = await state.get('state', cursorKey);
    const cursor = withLap(row === undefined ? notBegun : decodeCursor(row));
    const members = new Set(nodes().map((node) => node.id));
    const earlier = cursor.requests.filter(({ node }) => members.has(node));
    const requests = onePerNode([...earlier, ...wanted.items.map(decodeWanted)]);
    await state.batch({
      conditions: [
        essential,
        ...wanted.items.map(({ key, value }) => ({ table: 'state', key, equals: value })),
      ],
      operations: [
        { type: 'put', table: 'state', key: cursorKey, value: encodeCursor({ ...cursor, requests }) },
        ...wanted.items.map(({ key }): Operation => ({ type: 'delete', table: 'state', key })),
      ],
    });
  }

  /** Starts a new scan if a node came back, because it may have lost data. */
  #noticeReturns(): void {
    const up = new Set(
      this.#options
        .nodes()
        .filter((node) => node.state() === 'up')
        .map((node) => node.id),
    );
    if (this.#up !== undefined && [...up].some((id) => this.#up?.has(id) === false)) this.#restart = true;
    this.#up = up;
  }

  /**
   * Queues the repairs for one page of content. Resolves with the numbers of objects (or parts of multipart objects)
   * that lack shards and that are crowded, and with the nodes that didn't answer.
   */
  async #check(
    page: readonly { readonly contentId: Uint8Array; readonly locator: Uint8Array }[],
  ): Promise<{ readonly found: number; readonly crowded: number; readonly silent: readonly number[] }> {
    const contents = page
      .map(({ locator }) => decodeLocator(locator))
      .filter((content) => content.sizeBytes > 0);
    const first = contents[0]?.contentId;
    const last = contents.at(-1)?.contentId;
    if (first === undefined || last === undefined) return { found: 0, crowded: 0, silent: [] };
    // The rows were read before the nodes are asked. Since a row is written after its shards, its shards must exist.
    const members = this.#options.nodes();
    const held = new Map<number, ReadonlyMap<string, number> | undefined>();
    await Promise.all(
      members.map(async (node) => {
        held.set(
          node.id,
          node.state() === 'up'
            ? await this.#shardsOf(node, { first, last, contents: contents.length })
            : undefined,
        );
      }),
    );
    const known = new Set(members.map((node) => node.id));
    const short: Operation[] = [];
    const crowded: Operation[] = [];
    await Promise.all(
      contents.map(async (content) => {
        const missing = missingOf(content, { held, known });
        if (missing.length === 0 && !isCrowded(members, content)) return;
        // Deleted content has a row until its garbage collection. It needs no repair.
        const locator = await this.#options.contents.find(content.contentId);
        if (locator === undefined) return;
        // The content may have been moved since the page was read.
        const now = decodeLocator(locator);
        if (missing.length > 0) short.push(repairOperation(now, { locator, missing }));
        if (isCrowded(members, now)) crowded.push(crowdedOperation(now, locator));
      }),
    );
    const operations = [...short, ...crowded];
    for (let from = 0; from < operations.length; from += operationsPerBatch) {
      await this.#options.state.batch({
        conditions: [essential],
        operations: operations.slice(from, from + operationsPerBatch),
      });
    }
    this.#queued += short.length;
    const silent = [...held].flatMap(([id, shards]) => (shards === undefined ? [id] : []));
    return { found: short.length, crowded: crowded.length, silent };
  }

  /**
   * Returns the sizes of the node's shards for the content IDs `first` to `last`, by content ID and shard index.
   * Undefined if the node doesn't answer.
   */
  async #shardsOf(
    node: ShardNode,
    range: { readonly first: Uint8Array; readonly last: Uint8Array; readonly contents: number },
  ): Promise<ReadonlyMap<string, number> | undefined> {
    const { clock, timing, logger } = this.#options;
    const sizes = new Map<string, number>();
    // Start after index 255 of the previous content ID, so that all shards of the first content are included.
    let startAfter = { contentId: contentIdBefore(range.first) ?? range.first, index: 255 };
    // A node has at most one shard of each content, so a single request is usually enough.
    const limit = range.contents + moreShards;
    try {
      for (;;) {
        const stats = await withDeadline(node.storage.scan({ startAfter, limit }), {
          clock,
          ms: timing.callMs,
        });
        for (const stat of stats) {
          if (Buffer.compare(stat.contentId, range.last) > 0) return sizes;
          sizes.set(shardName(stat), stat.sizeBytes);
        }
        const end = stats.at(-1);
        if (end === undefined || stats.length < limit) return sizes;
        startAfter = { contentId: end.contentId, index: end.index };
      }
    } catch (error) {
      logger.info({ err: error, node: node.id }, 'cannot scan a node; it is skipped for now');
      return undefined;
    }
  }
}

function missingOf(
  content: ContentLayout,
  nodes: {
    readonly held: ReadonlyMap<number, ReadonlyMap<string, number> | undefined>;
    readonly known: ReadonlySet<number>;
  },
): number[] {
  const sizeBytes = shardLength(content);
  return content.placement.flatMap((id, index) => {
    if (id === null || !nodes.known.has(id)) return [index];
    const shards = nodes.held.get(id);
    // The node didn't answer, so it isn't known whether the shard is missing.
    if (shards === undefined) return [];
    return shards.get(shardName({ contentId: content.contentId, index })) === sizeBytes ? [] : [index];
  });
}
