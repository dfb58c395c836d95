import { Job } from '../../base/async/job.ts';
import type { Logger } from '../../base/logger.ts';
import type { Backend, Bucket } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import type { Policies } from '../../auth/policy/policies.ts';
import { accessPolicies } from '../access/condition_keys.ts';
import { isOtherSite } from '../access/paired_sites.ts';
import type { Exchange } from '../exchange.ts';
import { BucketLookups } from './bucket_lookups.ts';
import { loggingOf } from '../settings/logging.ts';
import { mayDeliver } from '../access/log_delivery.ts';
import { recordsOf, sourceRecord } from './exchange_records.ts';
import { logObjectKey, type LoggedBucket } from './object_key.ts';
import { recordDay, recordLine, type AccessRecord } from './record.ts';

export interface AccessLogOptions {
  readonly backend: Pick<Backend, 'headBucket' | 'putObject'>;
  /** Returns the current time in milliseconds since 1970. */
  readonly clock: () => number;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly randomBytes: (length: number) => Uint8Array;
  /** Maximum milliseconds that the first record of a log object waits for more records. Must not exceed one day. */
  readonly intervalMs: number;
  /** Maximum memory for all waiting records; further records are dropped. Default: 16 MiB. */
  readonly maxBytes?: number;
  /** Size at which a log object is written without further waiting. Default: 1 MiB. */
  readonly objectBytes?: number;
}

/** Maximum number of log objects that are written at the same time. */
const maxParallelWrites = 4;
const deliveryTimeoutMs = 60_000;
/** Maximum number of attempts to write a log object if the store answers ServiceUnavailable or SlowDown. */
const maxAttempts = 5;
/** Maximum number of records that wait for the lookup of their bucket. */
const maxPendingLookups = 1_000;
/** Estimated memory for each line in addition to its bytes. */
const lineOverheadBytes = 64;

/** Records that will become one log object. */
interface Batch {
  readonly source: LoggedBucket;
  readonly eventDay: string | undefined;
  readonly lines: string[];
  /** Size of the log object. */
  objectBytes: number;
  heldBytes: number;
  attempts: number;
  dueMs: number;
}

/**
 * Writes server access logs as S3 does: best effort, after some time, as objects in a bucket that the owner chose. Each
 * gateway collects its own records in limited memory. Waiting records are lost if the process dies, and so are records
 * that the target bucket refuses.
 */
export class AccessLog {
  readonly job = new Job({
    name: 'access-log',
    scope: 'gateway',
    unit: 'records',
    neverPauses: 'its records wait in memory, and would be lost',
    makeDue: () => [...this.#batches].forEach(([name, batch]) => this.#flush(name, batch)),
  });
  readonly #options: AccessLogOptions;
  readonly #lookups: BucketLookups;
  readonly #policies: Policies = accessPolicies();
  /** Batches that wait for more records or for another attempt, in the order in which they are due. */
  readonly #batches = new Map<string, Batch>();
  readonly #due: Batch[] = [];
  readonly #working = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #dropTimer: NodeJS.Timeout | undefined;
  #parallelWrites = 0;
  #pendingLookups = 0;
  #heldBytes = 0;
  /** Part of `#heldBytes` by the account that owns the logged buckets. */
  readonly #heldBytesOf = new Map<string, number>();
  #dropped = 0;
  readonly #totals = { delivered: 0, dropped: 0 };
  #closing = false;

  constructor(options: AccessLogOptions) {
    this.#options = options;
    this.#lookups = new BucketLookups(options.backend);
  }

  /** Memory of the waiting records, and the numbers of records that were written and lost since the start. */
  get stats(): { readonly pendingBytes: number; readonly delivered: number; readonly dropped: number } {
    return { pendingBytes: this.#heldBytes, ...this.#totals };
  }

  /**
   * Records an answered request in the access log of its bucket and, for a copy, also in that of the source bucket.
   * Skips buckets without logging. Never waits.
   */
  note(exchange: Exchange, durationMs: number): void {
    // The other site has logged its client. Logs are replicated too, so logging that might never end.
    if (exchange.caller !== undefined && isOtherSite(exchange.caller)) return;
    const answered = { atMs: this.#options.clock() - Math.floor(durationMs), durationMs };
    const source = sourceRecord(exchange, answered);
    if (source !== undefined) this.#add(source.bucket, () => [source.record]);
    const { bucket } = exchange.access;
    if (bucket !== undefined) {
      this.#add(bucket, () => recordsOf(exchange, bucket, answered));
      return;
    }
    const name = exchange.resource?.bucket ?? '';
    const found =
      name === '' || this.#pendingLookups >= maxPendingLookups ? undefined : this.#lookups.find(name);
    if (found === undefined) return;
    this.#pendingLookups += 1;
    this.#track(
      found
        .then((late) => {
          if (late !== undefined) this.#add(late, () => recordsOf(exchange, late, answered));
        })
        .finally(() => (this.#pendingLookups -= 1)),
    );
  }

  /** Tries to write all waiting records. */
  async close(): Promise<void> {
    this.#closing = true;
    clearTimeout(this.#timer);
    // Bucket lookups and writes that are in progress may leave further batches to write.
    do {
      await Promise.all(this.#working);
      for (const [name, batch] of this.#batches) this.#flush(name, batch);
    } while (this.#working.size > 0);
    this.#logDropped();
  }

  #add(bucket: Bucket, make: () => readonly AccessRecord[]): void {
    const setting = bucket.settings.get('logging');
    if (setting === undefined) return;
    const { name, owner, region } = bucket;
    const source: LoggedBucket = { bucket: name, owner, region, target: loggingOf(setting) };
    for (const record of make()) this.#addLine(source, record);
  }

  #addLine(source: LoggedBucket, record: AccessRecord): void {
    const { maxBytes = 16 * 1024 ** 2, objectBytes = 1024 ** 2, intervalMs } = this.#options;
    const line = recordLine(record);
    const sizeBytes = Buffer.byteLength(line);
    const heldBytes = sizeBytes + lineOverheadBytes;
    if (!this.#hasRoom(source.owner.id, { heldBytes, maxBytes })) {
      this.#drop(1);
      return;
    }
    const eventDay = source.target.partitionedBy === 'EventTime' ? recordDay(record) : undefined;
    const name = JSON.stringify([source.bucket, source.owner.id, source.target, eventDay]);
    let batch = this.#batches.get(name);
    if (batch === undefined) {
      const dueMs = performance.now() + intervalMs;
      batch = { source, eventDay, lines: [], objectBytes: 0, heldBytes: 0, attempts: 0, dueMs };
      this.#batches.set(name, batch);
      this.#startTimer();
    }
    batch.lines.push(line);
    batch.objectBytes += sizeBytes;
    batch.heldBytes += heldBytes;
    this.#hold(source.owner.id, heldBytes);
    if (batch.objectBytes >= objectBytes) this.#flush(name, batch);
  }

  /**
   * Returns whether an account's record may wait. An account may use as much memory as it leaves free, so there is always
   * room for the records of others.
   */
  #hasRoom(account: string, record: { readonly heldBytes: number; readonly maxBytes: number }): boolean {
    const ownBytes = (this.#heldBytesOf.get(account) ?? 0) + record.heldBytes;
    return ownBytes <= record.maxBytes - this.#heldBytes - record.heldBytes;
  }

  #hold(account: string, bytes: number): void {
    this.#heldBytes += bytes;
    const ownBytes = (this.#heldBytesOf.get(account) ?? 0) + bytes;
    if (ownBytes === 0) this.#heldBytesOf.delete(account);
    else this.#heldBytesOf.set(account, ownBytes);
  }

  /** Starts the timer for the batch that has waited longest: it is due first, because all batches wait equally long. */
  #startTimer(): void {
    if (this.#timer !== undefined || this.#closing) return;
    const [first] = this.#batches.values();
    if (first === undefined) return;
    this.#timer = setTimeout(
      () => {
        this.#timer = undefined;
        const nowMs = performance.now();
        for (const [name, batch] of this.#batches) {
          if (batch.dueMs > nowMs) break;
          this.#flush(name, batch);
        }
        this.#startTimer();
      },
      Math.max(1, first.dueMs - performance.now()),
    );
    this.#timer.unref();
  }

  #flush(name: string, batch: Batch): void {
    this.#batches.delete(name);
    this.#due.push(batch);
    if (this.#parallelWrites >= maxParallelWrites) return;
    this.#parallelWrites += 1;
    this.#track(this.job.round(() => this.#deliverAll()).finally(() => (this.#parallelWrites -= 1)));
  }

  async #deliverAll(): Promise<void> {
    for (let batch = this.#due.shift(); batch !== undefined; batch = this.#due.shift()) {
      batch.attempts += 1;
      const outcome = await this.#deliver(batch);
      if (outcome === 'later' && batch.attempts < maxAttempts && !this.#closing) {
        this.#retry(batch);
        continue;
      }
      this.#hold(batch.source.owner.id, -batch.heldBytes);
      if (outcome === 'done') this.#totals.delivered += batch.lines.length;
      else this.#drop(batch.lines.length);
    }
  }

  /**
   * Schedules another attempt to write a batch, under a new name, because a newer batch may already use the old name.
   */
  #retry(batch: Batch): void {
    batch.dueMs = performance.now() + this.#options.intervalMs;
    this.#batches.set(`${this.#unique()} again`, batch);
    this.#startTimer();
  }

  async #deliver(batch: Batch): Promise<'done' | 'later' | 'refused'> {
    const { backend, clock, logger } = this.#options;
    const { source, eventDay, lines } = batch;
    const { bucket, prefix } = source.target;
    const key = logObjectKey(source, { atMs: clock(), eventDay, unique: this.#unique() });
    try {
      await backend.putObject({
        bucket,
        key,
        owner: source.owner,
        metadata: { system: { contentType: 'text/plain' }, user: {} },
        body: { stream: pieces(lines), sizeBytes: batch.objectBytes },
        authorize: (target) => {
          if (mayDeliver(target, { source, prefix, key, policies: this.#policies })) return;
          throw new BackendError(
            'AccessDenied',
            'The target bucket does not accept access logs of this bucket.',
          );
        },
        signal: AbortSignal.timeout(deliveryTimeoutMs),
      });
      this.job.did(lines.length);
      return 'done';
    } catch (error) {
      this.job.failed(error);
      const later =
        error instanceof BackendError && (error.code === 'ServiceUnavailable' || error.code === 'SlowDown');
      // An expected error needs no stack trace.
      const why = error instanceof BackendError ? { reason: error.message } : { err: error };
      logger.warn(
        { ...why, bucket: source.bucket, target: bucket, records: lines.length, attempt: batch.attempts },
        'access records could not be delivered',
      );
      return later ? 'later' : 'refused';
    }
  }

  #drop(records: number): void {
    this.#dropped += records;
    this.#totals.dropped += records;
    // One message covers all records that are dropped within a second.
    this.#dropTimer ??= setTimeout(() => this.#logDropped(), 1_000).unref();
  }

  #logDropped(): void {
    clearTimeout(this.#dropTimer);
    this.#dropTimer = undefined;
    if (this.#dropped === 0) return;
    this.#options.logger.warn({ records: this.#dropped }, 'access records were dropped');
    this.#dropped = 0;
  }

  #unique(): string {
    return Buffer.from(this.#options.randomBytes(8)).toString('hex').toUpperCase();
  }

  #track(work: Promise<void>): void {
    const settled = work.catch((error: unknown) => {
      this.#options.logger.error({ err: error }, 'could not record a request in its access log');
    });
    this.#working.add(settled);
    void settled.then(() => this.#working.delete(settled));
  }
}

async function* pieces(lines: readonly string[]): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < lines.length; at += 256) {
    yield await Promise.resolve(Buffer.from(lines.slice(at, at + 256).join(''), 'utf8'));
  }
}
