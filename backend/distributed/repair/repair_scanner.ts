import { CorruptRecordError } from '../../../base/bytes/cbor_record.ts';
import { Job } from '../../../base/async/job.ts';
import { PassPace } from '../../../base/async/pass_pace.ts';
import { essential, maxRowLocks, type Operation } from '../../../s3db/database.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { leasedRound } from '../../jobs/leased_loop.ts';
import type { ContentPage } from '../content_index.ts';
import { decodeLocator, InvalidLocatorError, type ContentLayout } from '../locator.ts';
import { domainsName, isCrowded } from '../transfer/crowding.ts';
import { comparePage } from './page_comparison.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { crowdedOperation, repairOperation } from '../transfer/repair_rows.ts';
import { nodesInQueue } from './repair_sample.ts';
import {
  advanced,
  allWantedPrefix,
  cursorRow,
  decodeWanted,
  isAwaited,
  isForLater,
  leftOf,
  notBegun,
  onePerNode,
  withDomains,
  withLap,
  withNarrowLap,
  type ScanCursor,
} from './scan_cursor.ts';
import { deleteRow, putRow, tryInBatches, unchanged } from '../../state/state_rows.ts';

interface RepairScannerOptions extends RepairPorts {
  /** Time between the starts of two regular scans (default 12 hours). */
  readonly everyMs?: number;
  /** Lowest speed of the regular scan in objects per second (default 2000). It is higher if the interval needs that. */
  readonly floorPerSecond?: number;
}

/** The cursor, and the row from which it was read. */
interface StoredCursor {
  readonly cursor: ScanCursor;
  readonly row: Uint8Array | undefined;
}

/** Rows for the repair queue that one page has led to. */
interface Findings {
  readonly short: readonly Operation[];
  readonly crowded: readonly Operation[];
  /** Nodes that didn't answer. */
  readonly silent: readonly number[];
}

/** Time for which a scan waits for the nodes that have requested it, and after which a failing node is asked again. */
const patienceMs = 30_000;
const contentsPerPage = 1000;
/** Up to this number of findings in a page, each one's row is read again. That is less to read than a range of marks. */
const maxLookups = 16;

/**
 * Compares the content in the metadata with the shards on the nodes and queues missing shards for repair. An interrupted
 * scan continues where it stopped.
 *
 * The regular scan asks all nodes, and is paced by its interval. A node that may have lost data requests a scan (see
 * `PositionKeeper`). That one runs at full speed and asks only the nodes concerned, while the regular one waits. A node
 * that merely comes back needs none, because each write that it has missed has queued its own repair.
 *
 * A scan also queues content that is crowded in one failure domain, as earlier versions or other members left it.
 */
export class RepairScanner {
  readonly job: Job;
  readonly #options: RepairScannerOptions;
  readonly #everyMs: number;
  readonly #pace: PassPace;
  /** Time when each node that counted as up last failed to answer, by the monotonic clock. */
  readonly #failedMs = new Map<number, number>();
  /** Time since which none of the nodes answers that have requested the scan. */
  #stalledMs: number | undefined;
  #queued = 0;

  constructor(options: RepairScannerOptions) {
    const { everyMs = 12 * 60 * 60_000, floorPerSecond = 2000, clock } = options;
    this.job = new Job({
      name: 'heal-scan',
      isRepair: true,
      scope: 'store',
      unit: 'objects',
      pauseRisk: 'shards that a node has lost are not found',
      interval: {
        ms: () => everyMs,
        remedy:
          'look for a slow node or a slow database; the rebuilding of a lost node also goes before this scan',
      },
      clock,
    });
    this.#options = options;
    this.#everyMs = everyMs;
    this.#pace = new PassPace({ intervalMs: everyMs, floorPerSecond, clock });
  }

  /** Number of repairs that this scanner has queued so far. */
  get queued(): number {
    return this.#queued;
  }

  /**
   * Continues the current scan. Starts a new one if it is time, a node has requested it, or the failure domains have
   * changed. Works for about `turnMs` milliseconds (default: until the scan ends). With `onlyUrgent`, it works only on
   * a requested scan.
   * @returns whether the scan should continue at once
   */
  async scanIfDue(
    run: LeasedRun & { readonly turnMs?: number; readonly onlyUrgent?: boolean },
  ): Promise<boolean> {
    const { turnMs = Infinity, onlyUrgent = false } = run;
    return leasedRound(this.job, run, (round) => this.#scan(round, { turnMs, onlyUrgent }));
  }

  async #scan(
    run: LeasedRun,
    turn: { readonly turnMs: number; readonly onlyUrgent: boolean },
  ): Promise<boolean> {
    const { contents, clock } = this.#options;
    const found = { short: 0, crowded: 0 };
    let endMs: number | undefined;
    let inQueue: ReadonlySet<number> | undefined;
    try {
      for (let mayBegin = true; !run.signal.aborted && (await run.keep()); mayBegin = false) {
        const { cursor, row } = await this.#plan({ mayBegin });
        const isUrgent = isAwaited(cursor);
        this.job.reached(cursor.at && 1 - leftOf(cursor));
        if (cursor.at === undefined || (turn.onlyUrgent && !isUrgent)) return false;
        // The time counts from here, so that a turn reads a page however slow the metadata is.
        endMs ??= clock.monotonicMs() + turn.turnMs;
        if (clock.monotonicMs() >= endMs) return true;
        // Content that also lacks a shard on a node which is still being filled must be queued as more urgent.
        const others = cursor.narrow && (inQueue ??= await this.#nodesInQueue());
        const isAsked = (id: number): boolean =>
          others === undefined || others.has(id) || cursor.requests.some(({ node }) => node === id);
        // Each page costs a write, so a very small one would save nothing.
        const limit = Math.max(this.job.atOnce(contentsPerPage), contentsPerPage / 8);
        const page = await contents.list({ startAfter: cursor.at, limit });
        const { short, crowded, silent } = await this.#check(page, isAsked);
        if (this.#waitsFor(cursor, silent)) return false;
        const next = advanced(cursor, { silent, next: page.next, nowMs: clock.nowMs() });
        // Another process may have had the lease meanwhile. Overwriting its row could lose requests that it took.
        if (!(await this.#commit({ cursor: next, row }, [...short, ...crowded]))) return true;
        this.#queued += short.length;
        found.short += short.length;
        found.crowded += crowded.length;
        this.job.did(page.contents.length);
        if (isUrgent || next.at === undefined) continue;
        await this.#pace.take(page.contents.length, { share: 1 - leftOf(next), signal: run.signal });
      }
      return false;
    } finally {
      this.#logFindings(found);
    }
  }

  #logFindings({ short, crowded }: { readonly short: number; readonly crowded: number }): void {
    const { logger } = this.#options;
    if (short > 0)
      logger.warn({ contents: short }, 'a scan found content with missing shards; it is queued for repair');
    if (crowded > 0) {
      logger.info(
        { contents: crowded },
        'a scan found content with too many shards in one failure domain; it is queued for repair',
      );
    }
  }

  /** Reads the cursor, and starts or extends its scan for new requests, new failure domains, or because it is time. */
  async #plan({ mayBegin }: { readonly mayBegin: boolean }): Promise<StoredCursor> {
    const { state, nodes, clock } = this.#options;
    const { items } = await state.scan({ table: 'state', prefix: allWantedPrefix, limit: 1000 });
    const row = await state.get('state', cursorRow.key);
    const stored = row === undefined ? notBegun : cursorRow.decode(row);
    const members = nodes();
    const isUp = new Map(members.map((node) => [node.id, node.state() === 'up']));
    const wanted = items
      .filter((item) => !isForLater(item) || isUp.get(decodeWanted(item).node) !== false)
      // The batch also has the cursor. The next page of the scan takes the other requests.
      .slice(0, maxRowLocks - 1);
    let cursor = stored;
    if (
      wanted.length > 0 ||
      stored.requests.some(({ node }) => isUp.get(node) && this.#asksAgain(stored, node))
    ) {
      const earlier = stored.requests.filter(({ node }) => isUp.has(node));
      const requests = onePerNode([...earlier, ...wanted.map(decodeWanted)]);
      const isForAll = [...isUp].every(([id, up]) => !up || requests.some(({ node }) => node === id));
      cursor = isForAll ? withLap({ ...stored, requests }) : withNarrowLap(stored, requests);
    } else if (mayBegin && stored.at === undefined && this.#isDue(stored)) cursor = withLap(stored);
    cursor = withDomains(cursor, members);
    if (cursor === stored) return { cursor, row };
    if (cursor.narrow === undefined) cursor = { ...cursor, begunMs: clock.nowMs() };
    const value = cursorRow.encode(cursor);
    await state.batch({
      conditions: [
        essential,
        unchanged(cursorRow.key, row),
        ...wanted.map((one) => unchanged(one.key, one.value)),
      ],
      operations: [putRow(cursorRow.key, value), ...wanted.map(({ key }) => deleteRow(key))],
    });
    return { cursor, row: value };
  }

  #isDue({ begunMs, finishedMs }: ScanCursor): boolean {
    // A time "in the future" was recorded by a clock that was wrong then: it mustn't stop later scans.
    return Math.abs(this.#options.clock.nowMs() - (begunMs ?? finishedMs)) >= this.#everyMs;
  }

  /**
   * Returns whether a node that is up gets another scan now, after it has missed a part of its last one. If it failed
   * although it was up, it may go on failing, and must not keep the scan for other nodes from ending.
   */
  #asksAgain(cursor: ScanCursor, node: number): boolean {
    const isServed = cursor.requests.some((request) => request.node === node && !request.isMissed);
    if (isServed && cursor.at !== undefined) return false;
    const failedMs = this.#failedMs.get(node);
    if (failedMs === undefined) return true;
    return !isAwaited(cursor) && this.#options.clock.monotonicMs() - failedMs >= patienceMs;
  }

  /** Returns whether the page is to be repeated later, so that a short silence doesn't cost a whole further scan. */
  #waitsFor(cursor: ScanCursor, silent: readonly number[]): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const isStalled =
      isAwaited(cursor) && cursor.requests.every(({ node, isMissed }) => isMissed || silent.includes(node));
    if (isStalled && nowMs - (this.#stalledMs ??= nowMs) < patienceMs) return true;
    this.#stalledMs = undefined;
    return false;
  }

  /** Stores the findings, then the cursor. Resolves with false if the cursor's row is no longer the one that was read. */
  #commit({ cursor, row }: StoredCursor, findings: readonly Operation[]): Promise<boolean> {
    return tryInBatches(this.#options.state, {
      conditions: [essential, unchanged(cursorRow.key, row)],
      operations: [...findings, cursorRow.put(cursor)],
    });
  }

  async #nodesInQueue(): Promise<ReadonlySet<number>> {
    const { state, nodes, logger } = this.#options;
    try {
      return await nodesInQueue(state);
    } catch (error) {
      if (!(error instanceof CorruptRecordError || error instanceof InvalidLocatorError)) throw error;
      logger.info({ err: error }, 'a row of the repair queue is damaged; the scan asks all nodes');
      return new Set(nodes().map(({ id }) => id));
    }
  }

  async #check(page: ContentPage, isAsked: (node: number) => boolean): Promise<Findings> {
    const { nodes, clock, timing, logger } = this.#options;
    const locators = new Map(page.contents.map(({ locator }) => [decodeLocator(locator), locator]));
    const contents = [...locators.keys()].filter((content) => content.sizeBytes > 0);
    const { missing, silent } = await comparePage(contents, { nodes, clock, isAsked, callMs: timing.callMs });
    for (const [node, error] of silent) {
      if (error === undefined) this.#failedMs.delete(node);
      else {
        this.#failedMs.set(node, clock.monotonicMs());
        logger.info({ err: error, node }, 'cannot scan a node; it is skipped for now');
      }
    }
    const members = nodes();
    const mayBeCrowded = domainsName(members) !== undefined;
    const found = contents.filter(
      (content) => missing.has(content) || (mayBeCrowded && isCrowded(members, content)),
    );
    const current = await this.#currentLocators(found, locators);
    const short: Operation[] = [];
    const crowded: Operation[] = [];
    found.forEach((content, i) => {
      const locator = current[i];
      if (locator === undefined) return;
      const now = locator === locators.get(content) ? content : decodeLocator(locator);
      const indexes = missing.get(content);
      if (indexes !== undefined) short.push(repairOperation(now, { locator, missing: indexes }));
      if (mayBeCrowded && isCrowded(members, now)) crowded.push(crowdedOperation(now, locator));
    });
    return { short, crowded, silent: [...silent.keys()] };
  }

  /**
   * Returns the locator of each content, or undefined if it was deleted: it has a row until its garbage collection, but
   * needs no repair. Among many findings, content that was moved or collected since the page was read is not noticed.
   * That does no harm, because a row of the queue is only a hint.
   */
  async #currentLocators(
    found: readonly ContentLayout[],
    listed: ReadonlyMap<ContentLayout, Uint8Array>,
  ): Promise<(Uint8Array | undefined)[]> {
    const { contents } = this.#options;
    const ids = found.map(({ contentId }) => contentId);
    if (ids.length <= maxLookups) return Promise.all(ids.map((id) => contents.find(id)));
    const isDeleted = await contents.areDeleted(ids);
    return found.map((content, i) => (isDeleted[i] === true ? undefined : listed.get(content)));
  }
}
