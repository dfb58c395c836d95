import { randomBytes } from 'node:crypto';
import {
  addTraffic,
  capacityIntervalMs,
  counters,
  noTraffic,
  startOf,
  trafficIntervalMs,
  type Capacity,
  type GatewayReport,
  type HistorySource,
  type Traffic,
  type TrafficRow,
} from '../../admin/history/source.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { deleteRow, tryInBatches, type Row } from '../../backend/state/state_rows.ts';
import { ownText } from '../../base/files/text_file.ts';
import { systemClock, type Clock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import { abortable } from '../../base/async/waiting.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import type { Operation, WriteOptions } from '../../s3db/database.ts';
import * as rows from './rows.ts';
import { deadlineMs, findOld, keepTrafficMs, readRange, readReports } from './stored_history.ts';

/** Time between two looks at the counters. It divides the interval of the rows. */
const tickMs = 10_000;
/** A timer can fire a moment early, which would be in the interval before. */
const tickDelayMs = 20;
const upkeepMs = 3_600_000;
/** Time for the last write of a process that stops. */
const lastWriteMs = 500;

export interface RecorderOptions {
  readonly state: GlobalState;
  readonly logger: Logger;
  readonly gateway: Pick<GatewayReport, 'name' | 'adminUrl' | 'relayUrl' | 'servesS3' | 'format'>;
  /** Returns the totals since the process started. */
  readonly totals: () => Promise<Traffic>;
  readonly work: () => Promise<Pick<GatewayReport, 'jobs' | 'eventTargets'>>;
  readonly capacity: () => Promise<Omit<Capacity, 'atMs'>>;
  /** Returns whether the disk of a database that doesn't guard its own reserve can take more. */
  readonly hasRoom: () => Promise<boolean>;
  readonly clock?: Clock;
}

interface Interval {
  readonly row: TrafficRow;
  /** Random part of the row's key. So neither a restart nor a clock that is set back overwrites an earlier row. */
  readonly id: string;
  storedRequests?: number;
}

/** Writes this gateway's figures to the metadata when they have changed, and reads those of all gateways. */
export class HistoryRecorder implements HistorySource {
  readonly #options: RecorderOptions;
  readonly #clock: Clock;
  readonly #loop: WorkLoop;
  /** The current interval, and earlier ones that couldn't be written yet. */
  readonly #intervals = new Map<number, Interval>();
  #last: { readonly atMs: number; readonly totals: Traffic };
  #storedReport: GatewayReport | undefined;
  #nextUpkeepMs = 0;
  #isFailing = false;

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#last = { atMs: this.nowMs(), totals: noTraffic() };
    let hasWaited = false;
    this.#loop = new WorkLoop({
      name: 'the record of the history',
      clock: this.#clock,
      turn: async (signal) => {
        // At the start, the process has better things to do, and its shard nodes may not answer yet.
        if (hasWaited) await this.#record(signal);
        hasWaited = true;
        return this.#untilTickMs();
      },
      failed: (error) => {
        this.#logFailure(error);
        return this.#untilTickMs();
      },
    });
  }

  start(): void {
    this.#loop.start();
  }

  /** Stops, and tries once to write the requests since the last write and to withdraw the report. */
  async close(): Promise<void> {
    await this.#loop.close();
    await this.#sample();
    const unsaved = [...this.#intervals.values()].filter(
      ({ row, storedRequests = 0 }) => row.traffic.requests > storedRequests,
    );
    const operations = unsaved.map(rows.encodeTraffic).map(put);
    // The name of a container may never return. Only the jobs of shard nodes are missed without their gateway.
    if (this.#storedReport?.jobs.every(({ scope }) => scope !== 'node') === true)
      operations.push(deleteRow(rows.reportKey(this.#storedReport)));
    await this.#write(operations, { deadlineMs: lastWriteMs }).catch((error: unknown) =>
      this.#logFailure(error),
    );
  }

  nowMs(): number {
    return Math.floor(this.#clock.nowMs());
  }

  async traffic(fromMs: number): ReturnType<HistorySource['traffic']> {
    await this.#sample();
    // They are taken first, because a row that is written and forgotten during the read may be missing from it.
    const own = [...this.#intervals.values()].filter(({ row }) => row.startMs >= fromMs);
    const ownKeys = new Set(own.map((interval) => String(rows.encodeTraffic(interval).key)));
    const range = { prefix: rows.trafficPrefix, fromMs, toMs: this.nowMs() };
    const stored = await readRange(this.#options.state, range);
    const others = stored.rows.filter(({ key }) => !ownKeys.has(ownText(key)));
    const decoded = others.flatMap((row) => rows.decodeTraffic(row) ?? []);
    return { ...stored, rows: [...own.map(({ row }) => row), ...decoded] };
  }

  async capacity(fromMs: number): Promise<readonly Capacity[]> {
    const range = { prefix: rows.capacityPrefix, fromMs, toMs: this.nowMs() };
    const [stored, now] = await Promise.all([
      readRange(this.#options.state, range),
      this.#options.capacity(),
    ]);
    const samples = stored.rows.flatMap((row) => rows.decodeCapacity(row) ?? []).reverse();
    return [...samples, { ...now, atMs: this.nowMs() }];
  }

  async reports(): ReturnType<HistorySource['reports']> {
    const stored = await this.otherReports();
    const own = await this.#report();
    return [own, ...stored.filter(({ atMs }) => atMs >= own.atMs - keepTrafficMs)];
  }

  /** Returns the last reports of the other gateways. */
  async otherReports(): Promise<readonly GatewayReport[]> {
    const { state, gateway } = this.#options;
    return (await readReports(state)).filter(({ name }) => name !== gateway.name);
  }

  async #record(signal: AbortSignal): Promise<void> {
    await this.#sample();
    // The intervals are kept in memory until the disks wake.
    if (this.#options.state.sleep?.isAsleep === true) return;
    // The jobs read their pauses from the database, and the end of the process must not wait for that.
    const report = await abortable(signal, () => this.#report());
    const changed = [...this.#intervals.values()]
      .filter(({ row, storedRequests }) => row.traffic.requests !== storedRequests)
      .map((interval) => ({ interval, requests: interval.row.traffic.requests }));
    const encoded = changed.map(({ interval }) => rows.encodeTraffic(interval));
    if (this.#storedReport === undefined || digestOf(report) !== digestOf(this.#storedReport))
      encoded.push(rows.encodeReport(report));
    if (await this.#write(encoded.map(put), { deadlineMs, signal })) {
      this.#storedReport = report;
      for (const { interval, requests } of changed) interval.storedRequests = requests;
    }
    if (this.#clock.monotonicMs() >= this.#nextUpkeepMs) await this.#upkeep(signal);
    this.#isFailing = false;
  }

  /** Adds the requests since the last sample to the interval in which that sample was taken. */
  async #sample(): Promise<void> {
    if (!this.#options.gateway.servesS3) return;
    const totals = await this.#options.totals();
    const atMs = this.nowMs();
    addTraffic(this.#rowAt(this.#last.atMs).traffic, difference(totals, this.#last.totals));
    this.#last = { atMs, totals };
    // A row without requests tells an idle gateway from one that is down.
    const current = this.#rowAt(atMs);
    for (const [startMs, { row, storedRequests }] of this.#intervals) {
      const isDone = row !== current && row.traffic.requests === storedRequests;
      if (isDone || startMs < atMs - keepTrafficMs) this.#intervals.delete(startMs);
    }
  }

  #rowAt(timeMs: number): TrafficRow {
    const startMs = startOf(timeMs, trafficIntervalMs);
    const interval = this.#intervals.get(startMs) ?? {
      row: { startMs, gateway: this.#options.gateway.name, traffic: noTraffic() },
      id: randomBytes(6).toString('hex'),
    };
    this.#intervals.set(startMs, interval);
    return interval.row;
  }

  async #report(): Promise<GatewayReport> {
    return { ...this.#options.gateway, ...(await this.#options.work()), atMs: this.nowMs() };
  }

  /** Deletes old rows, and records the capacity unless a gateway has done so. It needs no lease: twice does no harm. */
  async #upkeep(signal: AbortSignal): Promise<void> {
    const { state, capacity } = this.#options;
    const nowMs = this.nowMs();
    // After a failure, it waits for an interval and not for a tick, because it reads much more than a tick does.
    this.#nextUpkeepMs = this.#clock.monotonicMs() + trafficIntervalMs;
    const old = await findOld(state, { nowMs, signal });
    const hasMore = (await this.#write(old.keys.map(deleteRow), { deadlineMs, signal })) && old.hasMore;
    const value = await state.get('state', rows.capacityKey(nowMs), { deadlineMs, signal });
    if (value === undefined || rows.decodeCapacity({ value })?.usedBytes === null) {
      const sample = rows.encodeCapacity({ ...(await abortable(signal, capacity)), atMs: nowMs });
      await this.#write([put(sample)], { deadlineMs, signal });
    }
    const untilSampleMs = capacityIntervalMs - (nowMs % capacityIntervalMs);
    this.#nextUpkeepMs = this.#clock.monotonicMs() + (hasMore ? 0 : Math.min(upkeepMs, untilSampleMs));
  }

  /** Returns whether the batch was written. It isn't essential, so it takes nothing from a disk's reserve. */
  async #write(operations: readonly Operation[], options: WriteOptions): Promise<boolean> {
    if (operations.length === 0 || !(await this.#options.hasRoom())) return false;
    return tryInBatches(this.#options.state, { conditions: [], operations }, options);
  }

  #untilTickMs(): number {
    return tickMs - (this.nowMs() % tickMs) + tickDelayMs;
  }

  #logFailure(error: unknown): void {
    // Other parts report a database that is away.
    const isKnown =
      this.#isFailing || error instanceof UnavailableError || error instanceof UnknownOutcomeError;
    this.#options.logger[isKnown ? 'debug' : 'warn'](
      { err: error },
      'could not record the history; will retry',
    );
    this.#isFailing = true;
  }
}

function put(row: Row): Operation {
  return { type: 'put', table: 'state', ...row };
}

/** Returns a text that changes when a report is worth writing. Rounds of a job that found no work don't change it. */
function digestOf({ atMs, jobs, eventTargets }: GatewayReport): string {
  return JSON.stringify([
    startOf(atMs, trafficIntervalMs),
    jobs.map((job) => [
      job.name,
      job.node,
      job.state,
      job.done,
      job.errors,
      job.progress,
      job.per_s === null,
      job.late === undefined,
    ]),
    eventTargets,
  ]);
}

function difference(after: Traffic, before: Traffic): Traffic {
  const added = noTraffic();
  for (const name of counters) added[name] = after[name] - before[name];
  for (const [bound, count] of Object.entries(after.latencyMs)) {
    const more = count - (before.latencyMs[bound] ?? 0);
    if (more > 0) added.latencyMs[bound] = more;
  }
  return added;
}
