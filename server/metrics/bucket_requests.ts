import type { Registry } from 'prom-client';
import type { RequestObservation } from '../../s3/observe.ts';
import { readCounter, type Sample } from './instruments.ts';

/** Maximum number of buckets with series of their own. */
export const maxBuckets = 200;
/** Label of all further buckets. No bucket can have this name. */
const others = '_other';
/** Time without a successful request after which a bucket may lose its label to another one. */
const idleMs = 3_600_000;
const evictEveryMs = 60_000;

interface Totals {
  /** Requests by the first digit of the status. */
  readonly byClass: Map<number, number>;
  receivedBytes: number;
  sentBytes: number;
  succeededMs: number;
}

/**
 * Counts requests by bucket. A bucket gets its own label with its first successful request, so names that strangers invent
 * or guess never become labels. Anonymous requests can take only half of the labels.
 */
export class BucketRequests {
  readonly #buckets = new Map<string, Totals>();
  readonly #others = noTotals();
  readonly #clock: () => number;
  #evictedMs = -Infinity;

  constructor(registry: Registry, clock = (): number => performance.now()) {
    this.#clock = clock;
    const each = (samples: (bucket: string, totals: Totals) => Sample[]): Sample[] =>
      [...this.#buckets, [others, this.#others] as const].flatMap(([name, totals]) => samples(name, totals));
    readCounter(registry, {
      name: 's3d_bucket_requests_total',
      help: `Requests to existing buckets by class of status, such as 2xx; beyond ${maxBuckets} buckets as ${others}`,
      labelNames: ['bucket', 'status'],
      read: () =>
        each((bucket, { byClass }) =>
          [...byClass].map(([digit, count]) => [{ bucket, status: `${digit}xx` }, count]),
        ),
    });
    readCounter(registry, {
      name: 's3d_bucket_traffic_bytes_total',
      help: 'Bytes of the bodies of these requests and their answers',
      labelNames: ['bucket', 'direction'],
      read: () =>
        each((bucket, totals) => [
          [{ bucket, direction: 'in' }, totals.receivedBytes],
          [{ bucket, direction: 'out' }, totals.sentBytes],
        ]),
    });
  }

  count(request: RequestObservation): void {
    const { bucket, status } = request;
    if (bucket === undefined) return;
    // A preflight request succeeds without any right to the bucket.
    const succeeded = status < 400 && request.method !== 'OPTIONS';
    const totals =
      this.#buckets.get(bucket) ?? (succeeded ? this.#admit(bucket, request) : undefined) ?? this.#others;
    const digit = Math.floor(status / 100);
    totals.byClass.set(digit, (totals.byClass.get(digit) ?? 0) + 1);
    totals.receivedBytes += request.receivedBytes;
    totals.sentBytes += request.sentBytes;
    if (succeeded) totals.succeededMs = this.#clock();
  }

  #admit(bucket: string, { isSigned }: RequestObservation): Totals | undefined {
    const limit = isSigned === true ? maxBuckets : maxBuckets / 2;
    if (this.#buckets.size >= limit) this.#evictIdle();
    if (this.#buckets.size >= limit) return undefined;
    const totals = noTotals();
    this.#buckets.set(bucket, totals);
    return totals;
  }

  #evictIdle(): void {
    const nowMs = this.#clock();
    if (nowMs - this.#evictedMs < evictEveryMs) return;
    this.#evictedMs = nowMs;
    for (const [bucket, { succeededMs }] of this.#buckets) {
      if (nowMs - succeededMs > idleMs) this.#buckets.delete(bucket);
    }
  }
}

function noTotals(): Totals {
  return { byClass: new Map(), receivedBytes: 0, sentBytes: 0, succeededMs: 0 };
}
