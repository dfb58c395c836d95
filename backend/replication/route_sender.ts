import { setMaxListeners } from 'node:events';
import { backoffMs } from '../../base/async/backoff.ts';
import { given } from '../../base/given.ts';
import type { Waiters } from '../../base/async/waiting.ts';
import type { EngineContext } from '../engine/context.ts';
import {
  queueEntries,
  entriesOfKey,
  entryKey,
  ageOf,
  progressRow,
  queuePrefix,
  type QueueEntry,
  type RouteProgress,
} from '../engine/rows/replication_rows.ts';
import type { Admission } from '../engine/other_site.ts';
import { findBucket } from '../engine/read_bucket.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { lastChangeMs } from '../engine/versions/attributes.ts';
import { headOf, readTarget } from '../engine/versions/targets.ts';
import { RemoteError } from '../remotes/remote.ts';
import { isPaired, type Route } from '../replication_configuration.ts';
import type { Bucket } from '../requests/buckets.ts';
import { scanPages, type Row } from '../state/state_rows.ts';
import { attemptToSend, isDue, messageOf } from './attempt.ts';
import type { Result } from './attempt_result.ts';
import { backfillKeyNow, backfillPage } from './backfill.ts';
import type { ClientPriority } from './client_priority.ts';
import { addWitness, recognizeDestination, type KnownDestination } from './identity.ts';
import { sendLastNotice } from './last_notices.ts';
import { asStore } from './local_versions.ts';
import { Receipts } from './receipts.ts';
import { recheckPage } from './recheck.ts';
import { isWanted, Results, versionOfEntry } from './results.ts';
import { handOver } from './newer_side.ts';
import {
  asSent,
  attemptToDelete,
  isDeletion,
  sourceOfDeletion,
  type DeletionEntry,
} from './send_deletion.ts';
import { updateProgress } from './status.ts';
import { mayCollide } from './unfit_keys.ts';

const keysPerRoute = 16;
const keysPerRemote = 64;
/** Number of further keys of a route that have arrived, and only wait for the paired site's word that it keeps them. */
const maxArrived = 48;
const pageRows = 256;
/** Pause after a page without due entries, so that a long queue of refused versions costs little. */
const idlePageMs = 50;
const probeLifetimeMs = 10_000;
const afterOutage = { firstMs: 250, maxMs: 10_000 };
const logIntervalMs = 60_000;
const lingerMs = 2;
/** Number of results that a batch waits for while transfers are slowed down. */
const resultsPerBatch = 8;

/** Transfers to one remote, on all its routes. */
export interface RemoteLanes {
  running: number;
  readonly freed: Waiters;
}

interface RouteSenderOptions {
  readonly route: Route;
  readonly lanes: RemoteLanes;
  readonly priority: ClientPriority;
  readonly onSent: (sizeBytes: number) => void;
  readonly onError: (error: unknown) => void;
}

/** The place of an entry among those of its key. */
type Turn = 'first' | 'later' | 'out of turn';

/**
 * The last three end the turn of a key. `held` means that the paired site may not get the entry yet, and `checked` that it
 * has only answered a probe.
 */
type Outcome = 'passed' | 'sent below newest' | 'blocked' | 'held' | 'checked';

function endsTurn(outcome: Outcome): boolean {
  return outcome !== 'passed' && outcome !== 'sent below newest';
}

/** Works off the queue of one route: several keys at a time, and the versions of each key in their order. */
export class RouteSender {
  readonly #context: EngineContext;
  readonly #options: RouteSenderOptions;
  readonly #results: Results;
  readonly #stop = new AbortController();
  /** Keys that are being sent. They outlast a sweep, so that a large object delays no other key. */
  readonly #keys = new Map<string, Promise<void>>();
  #arrived = 0;
  #sweeping: Promise<void> | undefined;
  /** Row key at which the sweep continues after an outage. */
  #after: Uint8Array | undefined;
  #epoch = '';
  #probe: { readonly atMs: number; readonly answer: Promise<KnownDestination | RemoteError> } | undefined;
  #outages = 0;
  /** The gap that the last transfer left to clients. */
  #gapMs = 0;
  #pausedUntilMs = -Infinity;
  #recheckAtMs = -Infinity;
  #loggedMs = -Infinity;
  #unreported: Partial<RouteProgress> | undefined;

  constructor(context: EngineContext, options: RouteSenderOptions) {
    this.#context = context;
    this.#options = options;
    this.#results = new Results(context, options.route);
    setMaxListeners(0, this.#stop.signal);
  }

  /** Begins a sweep over the queue, unless one is running. */
  wake(): void {
    this.#sweeping ??= this.#sweep()
      .catch((error: unknown) => this.#failed(error))
      .finally(() => (this.#sweeping = undefined));
  }

  /** Waits for the running sweep and its transfers. */
  async settled(): Promise<void> {
    await this.#sweeping;
    await Promise.all(this.#keys.values());
  }

  /** Stores the last error and success, for the status on other gateways. */
  async report(): Promise<void> {
    const news = this.#unreported;
    this.#unreported = undefined;
    if (news !== undefined) await updateProgress(this.#context, this.#options.route, news);
  }

  async close(): Promise<void> {
    this.#stop.abort();
    this.#options.lanes.freed.wakeAll();
    await this.settled();
  }

  #isHalted(): boolean {
    return this.#stop.signal.aborted || this.#context.monotonicMs() < this.#pausedUntilMs;
  }

  async #sweep(): Promise<void> {
    const { route, priority } = this.#options;
    await this.#readEpoch();
    // The backfill adds one page for each sweep, so that new writes don't queue behind a whole bucket.
    for (let hasMore = true; hasMore && !this.#isHalted();) {
      hasMore = false;
      try {
        if (this.#after === undefined && this.#outages === 0)
          hasMore = await backfillPage(this.#context, route);
      } catch (error) {
        // A full disk stops the backfill, but not the queue.
        const effect =
          "existing objects can't be queued, and don't expire until they are or the rule is disabled";
        this.#failed(new Error(`${effect}: ${messageOf(error)}`, { cause: error }));
      }
      hasMore = (await this.#recheck()) || hasMore;
      do await this.#sweepPage();
      while (this.#after !== undefined && !this.#isHalted());
      if (hasMore) await priority.makeWay(0, this.#stop.signal);
    }
  }

  async #recheck(): Promise<boolean> {
    const { monotonicMs } = this.#context;
    if (this.#after !== undefined || monotonicMs() < this.#recheckAtMs) return false;
    const open = (source: Bucket): Promise<KnownDestination | RemoteError> => this.#destination(source);
    try {
      return await recheckPage(this.#context, {
        route: this.#options.route,
        open,
        signal: this.#stop.signal,
      });
    } catch (error) {
      this.#failed(error);
      this.#recheckAtMs = monotonicMs() + probeLifetimeMs;
      return false;
    }
  }

  async #readEpoch(): Promise<void> {
    const epoch = (await progressRow(this.#options.route).read(this.#context.state))?.epoch ?? '';
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#after = this.#probe = undefined;
    this.#outages = 0;
    this.#pausedUntilMs = this.#recheckAtMs = -Infinity;
  }

  async #sweepPage(): Promise<void> {
    const { route, lanes } = this.#options;
    await this.#readEpoch();
    const { items, next } = await this.#context.state.scan({
      table: 'state',
      prefix: queuePrefix(route),
      limit: pageRows,
      ...given({ startAfter: this.#after }),
    });
    // Without entries nothing probes the destination, and the backfill must not wait for that.
    if (items.length === 0 && this.#after === undefined) this.#outages = 0;
    const seen = new Set<string>();
    let hasStarted = false;
    for (const stored of items) {
      const entry = queueEntries.decode(stored.value);
      if (seen.has(entry.key) || this.#keys.has(entry.key)) continue;
      const due = this.#isDue(entry);
      if (due || entry.failure?.blocksKey === true) seen.add(entry.key);
      if (!due) continue;
      await this.#makeWay(entry);
      while (!this.#hasRoom() && !this.#isHalted()) await lanes.freed.wait(1000);
      if (this.#isHalted()) return;
      this.#start(entry.key);
      this.#after = stored.key;
      hasStarted = true;
    }
    this.#after = next;
    if (!hasStarted && next !== undefined) await this.#context.sleep(idlePageMs, this.#stop.signal);
  }

  async #makeWay({ queuedMs }: QueueEntry): Promise<void> {
    this.#gapMs = await this.#options.priority.makeWay(this.#context.clock() - queuedMs, this.#stop.signal);
  }

  #isDue(entry: QueueEntry): boolean {
    return isDue(entry, { epoch: this.#epoch, nowMs: this.#context.clock() });
  }

  #hasRoom(): boolean {
    // A destination that is down gets one key at a time.
    const room = this.#outages > 0 ? 1 : keysPerRoute + Math.min(this.#arrived, maxArrived);
    return this.#keys.size < room && this.#options.lanes.running < keysPerRemote;
  }

  #start(key: string): void {
    const { lanes } = this.#options;
    lanes.running++;
    const rivals = [...this.#keys].filter(([other]) => mayCollide(key, other)).map(([, sent]) => sent);
    const sending = Promise.all(rivals)
      .then(async () => {
        const outcome = await this.#sendKey(key);
        if (outcome === 'held' || outcome === 'checked') await this.#sendAwaited(key);
        if (outcome === 'held') this.#hold();
      })
      .catch((error: unknown) => {
        this.#probe = undefined;
        this.#failed(error);
        this.#pause();
      })
      .finally(() => {
        this.#keys.delete(key);
        lanes.running--;
        lanes.freed.wakeAll();
      });
    this.#keys.set(key, sending);
  }

  async #sendKey(key: string): Promise<Outcome> {
    const { route } = this.#options;
    await backfillKeyNow(this.#context, route, key);
    const prefix = entriesOfKey(route, key);
    let isFirst = true;
    // The entries are read again after an older version, because sending it can queue the newest one.
    for (let hasSent = true; hasSent;) {
      hasSent = false;
      for await (const { items } of scanPages(this.#context.state, {
        table: 'state',
        prefix,
        limit: pageRows,
      })) {
        const newest: Row | undefined =
          isFirst && items.length > 1 ? await this.#newestForSite(key) : undefined;
        const ofNewest = newest && (await this.#sendEntry(newest, 'first'));
        if (ofNewest !== undefined && endsTurn(ofNewest)) return ofNewest;
        isFirst &&= newest === undefined;
        for (const stored of items) {
          // Sending an older version can change the entries after it.
          const value = isFirst ? stored.value : await this.#context.state.get('state', stored.key);
          if (value === undefined) continue;
          // Sending an older version may have queued the newest one, which goes before the deletions.
          if (hasSent && isDeletion(queueEntries.decode(value))) break;
          const outcome = await this.#sendEntry({ key: stored.key, value }, isFirst ? 'first' : 'later');
          isFirst = false;
          if (endsTurn(outcome)) return outcome;
          hasSent = outcome === 'sent below newest';
        }
      }
    }
    return 'passed';
  }

  /** An entry can wait for a grant that waits for another entry of the same key. So those go out of turn. */
  async #sendAwaited(key: string): Promise<void> {
    if (!(await this.#doesGrantWait())) return;
    const { state } = this.#context;
    const prefix = entriesOfKey(this.#options.route, key);
    for await (const { items } of scanPages(state, { table: 'state', prefix, limit: pageRows })) {
      for (const stored of items) {
        const value = await state.get('state', stored.key);
        if (value === undefined) continue;
        if ((await this.#sendEntry({ key: stored.key, value }, 'out of turn')) === 'blocked') return;
      }
    }
  }

  /** Returns whether the oldest possible entry could go out of turn. */
  async #doesGrantWait(): Promise<boolean> {
    const bucket = (await findBucket(this.#context, this.#options.route.bucket))?.row;
    const oldest = { queuedMs: 0, waitingSinceMs: 0, isOfWalk: false, isOutOfTurn: true };
    return bucket !== undefined && (await this.#context.pair.admits?.({ bucket, ...oldest })) !== undefined;
  }

  /** A paired site gets the newest version first, so that it never shows one that was replaced long ago. */
  async #newestForSite(key: string): Promise<Row | undefined> {
    const [context, { route }] = [this.#context, this.#options];
    const bucket = await findBucket(context, route.bucket);
    if (bucket === undefined || !isPaired(bucket.row)) return undefined;
    const row = headOf(await readTarget(context, { ...asStore, bucket: route.bucket, key }))?.row;
    const rowKey = row && entryKey(route, { key, row });
    const value = rowKey && (await context.state.get('state', rowKey));
    return rowKey && value && { key: rowKey, value };
  }

  /** The sweep has already waited for the turn of a key's first entry. */
  async #sendEntry(stored: Row, turn: Turn): Promise<Outcome> {
    const context = this.#context;
    const { route } = this.#options;
    const { signal } = this.#stop;
    signal.throwIfAborted();
    const entry = queueEntries.decode(stored.value);
    if (!this.#isDue(entry)) return entry.failure?.blocksKey === true ? 'blocked' : 'passed';
    if (turn === 'later') await this.#makeWay(entry);
    if (isDeletion(entry)) return this.#sendDeletion(stored, entry, turn);
    const epoch = this.#epoch;
    const local = await versionOfEntry(context, route, stored);
    if (local === undefined || !isWanted(route, local)) {
      await handOver(context, route, { stored });
      await this.#results.commit({ stored }, 0);
      return 'passed';
    }
    // The parts and the encryption of a migrating version are known only when its bytes have arrived.
    if (local.version.row.isAtSource === true) return 'blocked';
    if (this.#outages > 0 && this.#isHalted()) return 'blocked';
    const destination = await this.#destination(local.bucket.row);
    if (destination instanceof RemoteError && destination.isTransient) return 'blocked';
    const admission = await this.#admission(local.bucket.row, { entry, turn, row: local.version.row });
    if (admission === undefined) return 'held';
    const attempt = { ...admission, route, stored, local, destination, epoch, signal };
    const result = await this.#transfer(local.bucket.row, (receipts) =>
      attemptToSend(context, { ...attempt, receipts }),
    );
    if (result === undefined) return 'held';
    if (result.checkedRestoreMs !== undefined) return this.#noteCheck(result);
    const { failure, sent } = result;
    if (sent !== undefined && sent.copyId !== entry.versionId) await handOver(context, route, result);
    const known = destination instanceof RemoteError ? undefined : destination;
    if (sent !== undefined && known !== undefined && sent.row.deleteMarker !== true)
      await addWitness(context, known, { route, signal, key: entry.key, versionId: sent.copyId });
    const isNewest = headOf(local)?.row.versionId === entry.versionId;
    this.#count(entry, failure);
    // A key's next version waits for this commit, so only the newest one waits for a fuller batch.
    await this.#results.commit(
      { ...result, generation: known?.generation },
      isNewest ? lingerMs + this.#gapMs * resultsPerBatch : 0,
    );
    if (failure !== undefined) return failure.blocksKey ? 'blocked' : 'passed';
    return isNewest ? 'passed' : 'sent below newest';
  }

  async #sendDeletion(stored: Row, entry: DeletionEntry, turn: Turn): Promise<Outcome> {
    const context = this.#context;
    const { route } = this.#options;
    const epoch = this.#epoch;
    const source = await sourceOfDeletion(context, route, entry);
    if (source === undefined) {
      if (!(await sendLastNotice(context, { route, entry, signal: this.#stop.signal }))) return 'held';
      await this.#results.commit({ stored }, 0);
      return 'passed';
    }
    if (this.#outages > 0 && this.#isHalted()) return 'blocked';
    const destination = await this.#destination(source);
    if (destination instanceof RemoteError && destination.isTransient) return 'blocked';
    // The removal of a marker shows an object.
    const admission = await this.#admission(source, { entry, turn });
    if (admission === undefined) return 'held';
    const attempt = { ...admission, route, stored, destination, epoch, signal: this.#stop.signal };
    const result = await this.#transfer(source, (receipts) =>
      attemptToDelete(context, { ...attempt, receipts, entry: asSent(entry, source, route) }),
    );
    if (result === undefined) return 'held';
    if (result.checkedRestoreMs !== undefined) return this.#noteCheck(result);
    this.#count(entry, result.failure);
    await this.#results.commit(result, lingerMs);
    return result.failure?.blocksKey === true ? 'blocked' : 'passed';
  }

  /** Returns undefined as long as a snapshot of either paired site could lack the entry unnoticed. */
  async #transfer(
    bucket: Bucket,
    send: (receipts: Receipts) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { pair, monotonicMs } = this.#context;
    const { isKept } = pair;
    const beganMs = monotonicMs();
    const receipts = new Receipts();
    const first = await send(receipts);
    if (isKept === undefined || !isPaired(bucket) || first.failure !== undefined) return first;
    this.#arrived++;
    this.#options.lanes.freed.wakeAll();
    try {
      if (!(await isKept(beganMs, receipts.numbers))) return undefined;
      if (first.sent === undefined || receipts.numbers.length > 0) return first;
      // The other site needed no write. That counts only if it is still so after its word.
      const second = await send(receipts);
      return receipts.numbers.length === 0 ? second : undefined;
    } finally {
      this.#arrived--;
    }
  }

  async #noteCheck(result: Result): Promise<Outcome> {
    await this.#results.commit(result, lingerMs);
    return 'checked';
  }

  /** A paired site gets nothing while its settings would let more happen to a version than those here do. */
  async #admission(
    bucket: Bucket,
    { entry, turn, row }: { readonly entry: QueueEntry; readonly turn: Turn; readonly row?: VersionRow },
  ): Promise<Admission | undefined> {
    const { admits, isReal } = this.#context.pair;
    if (admits === undefined || !isPaired(bucket)) return {};
    // The other site would never send the writes of a clone back to the original. An entry keeps its time if its version changes.
    const changedMs = Math.max(entry.queuedMs, row === undefined ? 0 : lastChangeMs(row));
    if ((await isReal?.(changedMs)) === false) return undefined;
    return admits({ bucket, ...ageOf(entry), isOutOfTurn: turn === 'out of turn' });
  }

  #hold(): void {
    const message =
      "versions wait until the other site has reached this store, and has the bucket's settings and this site's revocations";
    this.#unreported = {
      ...this.#unreported,
      lastError: { message, atMs: Math.floor(this.#context.clock()) },
    };
    this.#pause();
  }

  #count(entry: QueueEntry, failure: QueueEntry['failure']): void {
    if (failure === undefined) {
      this.#options.onSent(entry.sizeBytes);
      this.#unreported = { ...this.#unreported, lastSuccessMs: Math.floor(this.#context.clock()) };
      return;
    }
    this.#failed(new Error(failure.message));
    if (failure.isRefusal) return;
    // The next probe tells whether the destination is down, or fails only for this key.
    this.#probe = undefined;
    this.#pause();
  }

  #destination(source: Bucket): Promise<KnownDestination | RemoteError> {
    const atMs = this.#context.monotonicMs();
    if (this.#probe === undefined || atMs - this.#probe.atMs > probeLifetimeMs) {
      this.#probe = { atMs, answer: this.#probeNow(source) };
    }
    return this.#probe.answer;
  }

  async #probeNow(source: Bucket): Promise<KnownDestination | RemoteError> {
    const request = { route: this.#options.route, source, signal: this.#stop.signal };
    const answer = await recognizeDestination(this.#context, request).catch((error: unknown) => {
      if (error instanceof RemoteError) return error;
      throw error;
    });
    if (answer instanceof RemoteError && answer.isTransient) {
      this.#probe = undefined;
      this.#outages++;
      this.#failed(answer);
      this.#pause();
    } else this.#outages = 0;
    return answer;
  }

  #pause(): void {
    this.#pausedUntilMs = this.#context.monotonicMs() + backoffMs(this.#outages, afterOutage);
  }

  #failed(error: unknown): void {
    if (this.#stop.signal.aborted) return;
    const { clock, monotonicMs, logger } = this.#context;
    this.#options.onError(error);
    this.#unreported = {
      ...this.#unreported,
      lastError: { message: messageOf(error), atMs: Math.floor(clock()) },
    };
    if (monotonicMs() - this.#loggedMs < logIntervalMs) return;
    this.#loggedMs = monotonicMs();
    logger.warn({ err: error, ...this.#options.route }, 'replication failed; the versions stay in the queue');
  }
}
