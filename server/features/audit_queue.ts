import { setMaxListeners } from 'node:events';
import { backoffMs } from '../../base/async/backoff.ts';
import { abortable, Waiters } from '../../base/async/waiting.ts';
import type { Webhook } from '../../base/http/webhook.ts';
import type { Logger } from '../../base/logger.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { warnsOfLossMs } from './backlog_mark.ts';

const maxQueuedLength = 32 * 1024 ** 2;
const requestsAtOnce = 16;
const timeoutMs = 10_000;
/** Time for the last entries when the process stops. */
const closeMs = 3000;

interface Entry {
  readonly line: string;
  readonly onDelivered: () => void;
}

interface QueueOptions {
  readonly name: string;
  readonly webhook: Pick<Webhook, 'post'>;
  readonly batchSize: number;
  readonly queueSize: number;
  readonly logger: Pick<Logger, 'warn'>;
  readonly count: (outcome: 'delivered' | 'failed' | 'dropped', entries: number) => void;
}

/** The entries that wait in memory for one audit webhook. When it is full, new ones are dropped, and no request waits. */
export class AuditQueue {
  readonly #options: QueueOptions;
  readonly #entries: Entry[] = [];
  readonly #pause = new Waiters();
  readonly #stop = new AbortController();
  /** Entries and their characters, with those that are under way. */
  readonly #held = { entries: 0, length: 0 };
  #sending: Promise<void> | undefined;
  #unstored = 0;
  #isFailing = false;
  #lostAtMs = -Infinity;

  constructor(options: QueueOptions) {
    this.#options = options;
    setMaxListeners(0, this.#stop.signal);
  }

  get size(): number {
    return this.#held.entries;
  }

  /** Whether the end of the process would lose entries. */
  get hasUnstored(): boolean {
    return this.#unstored > 0;
  }

  /** Half of the memory is left for entries that the disk refuses. */
  get wantsStored(): boolean {
    return this.#held.length < maxQueuedLength / 2;
  }

  add(lines: readonly string[]): void {
    const held = this.#held;
    const onDelivered = (): void => void (this.#unstored -= 1);
    for (const line of lines) {
      if (held.entries >= this.#options.queueSize || held.length + line.length > maxQueuedLength) {
        this.lose(1);
        continue;
      }
      this.#unstored += 1;
      this.#hold({ line, onDelivered });
    }
    this.#start();
  }

  /** Takes all entries of a file, and calls `done` when the last is delivered. Ask `wantsStored` first. */
  addStored(lines: readonly string[], done: () => void): void {
    let left = lines.length;
    const onDelivered = (): void => {
      if (--left === 0) done();
    };
    if (left === 0) done();
    for (const line of lines) this.#hold({ line, onDelivered });
    this.#start();
  }

  lose(entries: number): void {
    const { name, logger, count } = this.#options;
    if (!this.#hasLost) logger.warn({ webhook: name }, 'audit entries are dropped: too many wait');
    this.#lostAtMs = performance.now();
    count('dropped', entries);
  }

  warnings(): string[] {
    return [
      ...(this.#isFailing ? ['an audit webhook does not take its entries; the log says why'] : []),
      ...(this.#hasLost
        ? ['audit entries were dropped in the last hour; s3d_audit_entries_total counts them']
        : []),
    ];
  }

  async close(): Promise<void> {
    const timer = setTimeout(() => {
      this.#stop.abort();
      this.#pause.wakeAll();
    }, closeMs);
    this.#pause.wakeAll();
    await this.#sending;
    clearTimeout(timer);
    this.#stop.abort();
    const { name, logger } = this.#options;
    if (this.hasUnstored)
      logger.warn({ webhook: name, entries: this.#unstored }, 'audit entries are dropped: the process stops');
  }

  get #hasLost(): boolean {
    return performance.now() - this.#lostAtMs < warnsOfLossMs;
  }

  #hold(entry: Entry): void {
    this.#entries.push(entry);
    this.#held.entries += 1;
    this.#held.length += entry.line.length;
  }

  #start(): void {
    if (this.#entries.length > 0) this.#sending ??= this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    const { name, batchSize, logger } = this.#options;
    const isStopped = (): boolean => this.#stop.signal.aborted;
    for (let attempt = 0; this.#entries.length > 0 && !isStopped();) {
      const batches = Array.from({ length: requestsAtOnce }, () => this.#entries.splice(0, batchSize));
      const results = await Promise.allSettled(
        batches.filter(({ length }) => length > 0).map((one) => this.#send(one)),
      );
      const failures = results.filter((one) => one.status === 'rejected');
      if (failures.length > 0 && !this.#isFailing)
        logger.warn(
          { webhook: name, reason: messageOf(failures[0]?.reason) },
          'an audit webhook fails; trying again',
        );
      this.#isFailing = failures.length > 0;
      if (failures.length < results.length) attempt = 0;
      else if (!isStopped()) await this.#pause.wait(backoffMs(attempt++, { firstMs: 100, maxMs: 3000 }));
    }
    this.#sending = undefined;
  }

  async #send(batch: readonly Entry[]): Promise<void> {
    const { webhook, count } = this.#options;
    const body = batch.map(({ line }) => line).join('');
    const attempt = new AbortController();
    const abort = (): void => attempt.abort(new Error('it did not answer in time'));
    const timer = setTimeout(abort, timeoutMs);
    this.#stop.signal.addEventListener('abort', abort);
    try {
      const headers = { 'x-minio-webhook-payload-count': String(batch.length) };
      await abortable(attempt.signal, () => webhook.post(body, { headers, signal: attempt.signal }));
    } catch (error) {
      // At the end of the queue, an entry that is always refused doesn't block the others.
      for (const entry of batch) this.#entries.push(entry);
      count('failed', batch.length);
      throw error;
    } finally {
      clearTimeout(timer);
      this.#stop.signal.removeEventListener('abort', abort);
    }
    this.#held.entries -= batch.length;
    this.#held.length -= body.length;
    for (const { onDelivered } of batch) onDelivered();
    count('delivered', batch.length);
  }
}
