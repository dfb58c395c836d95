import { Counter, type Registry } from 'prom-client';
import { authFailures, type RequestObservation, type S3Metrics } from '../../s3/observe.ts';
import { BucketRequests } from './bucket_requests.ts';
import { readCounter, readGauge } from './instruments.ts';
import { QuickHistogram } from './quick_histogram.ts';

/**
 * Upper bounds of the latency histograms in seconds. The lowest is for a HEAD request with cached metadata, the highest
 * for the upload of a part.
 */
const latencyBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];
/** 1 KiB, 4 KiB and so on, up to 4 GiB. */
const sizeBuckets = Array.from({ length: 12 }, (_, i) => 1024 * 4 ** i);

interface OperationSeries extends Record<'seconds' | 'firstByte' | 'size', (value: number) => void> {
  readonly byStatus: Map<number, number>;
}

/** Creates the metrics of S3 requests. */
export function s3Metrics(registry: Registry): S3Metrics {
  const registers = [registry];
  const counter = (name: string, help: string, ...labelNames: string[]): Counter =>
    new Counter({ name, help, labelNames, registers });
  const histogram = (name: string, help: string, buckets: number[]): QuickHistogram =>
    new QuickHistogram(registry, { name, help, labelNames: ['operation'], buckets });
  let inFlight = 0;
  readGauge(registry, {
    name: 's3d_s3_requests_in_flight',
    help: 'Requests being worked on',
    read: () => [[{}, inFlight]],
  });
  const operations = new Map<string, OperationSeries>();
  readCounter(registry, {
    name: 's3d_s3_requests_total',
    help: 'Requests answered',
    labelNames: ['operation', 'status'],
    read: () =>
      [...operations].flatMap(([operation, { byStatus }]) =>
        [...byStatus].map(([status, count]) => [{ operation, status }, count] as const),
      ),
  });
  const errors = counter(
    's3d_s3_errors_total',
    "Requests answered with an error, by S3's error code",
    'code',
  );
  const bytes = { in: 0, out: 0 };
  readCounter(registry, {
    name: 's3d_s3_bytes_total',
    help: 'Bytes of bodies, by direction',
    labelNames: ['direction'],
    read: () => Object.entries(bytes).map(([direction, total]) => [{ direction }, total]),
  });
  const refusals = counter(
    's3d_s3_auth_failures_total',
    `Requests refused for their credentials or rights; the reason is one of ${authFailures.join(', ')}`,
    'reason',
  );
  for (const reason of authFailures) refusals.inc({ reason }, 0);
  const limited = counter(
    's3d_s3_rate_limited_total',
    'Requests refused by the rate limit of an account, a user or a bucket; the rate is requests or bytes',
    'kind',
    'name',
    'rate',
  );
  const seconds = histogram(
    's3d_s3_request_seconds',
    'From the first byte of the request to the last of the answer',
    latencyBuckets,
  );
  const firstByte = histogram(
    's3d_s3_first_byte_seconds',
    'From the first byte of the request to the first of the answer',
    latencyBuckets,
  );
  const sizes = histogram(
    's3d_s3_object_size_bytes',
    'Size of the objects, parts and ranges that clients have written or read',
    sizeBuckets,
  );
  const buckets = new BucketRequests(registry);
  const addOperation = (operation: string): OperationSeries => {
    const series = {
      byStatus: new Map<number, number>(),
      seconds: seconds.observer({ operation }),
      firstByte: firstByte.observer({ operation }),
      size: sizes.observer({ operation }),
    };
    operations.set(operation, series);
    return series;
  };
  return {
    requestStarted: () => void (inFlight += 1),
    requestFinished: (request: RequestObservation) => {
      const { operation, status } = request;
      const series = operations.get(operation) ?? addOperation(operation);
      inFlight -= 1;
      series.byStatus.set(status, (series.byStatus.get(status) ?? 0) + 1);
      series.seconds(request.durationMs / 1000);
      series.firstByte((request.firstByteMs ?? request.durationMs) / 1000);
      bytes.in += request.receivedBytes;
      bytes.out += request.sentBytes;
      if (request.objectBytes !== undefined) series.size(request.objectBytes);
      if (request.errorCode !== undefined) errors.inc({ code: request.errorCode });
      if (request.authFailure !== undefined) refusals.inc({ reason: request.authFailure });
      if (request.rateRefusal !== undefined) limited.inc({ ...request.rateRefusal });
      buckets.count(request);
    },
  };
}

/** Returns a function that counts a failed login at the admin listener. */
export function adminLoginMetric(registry: Registry): (reason: 'refused' | 'throttled') => void {
  const failures = new Counter({
    name: 's3d_admin_auth_failures_total',
    help: 'Requests to the admin listener whose credentials were refused, or throttled after too many wrong secrets',
    labelNames: ['reason'],
    registers: [registry],
  });
  for (const reason of ['refused', 'throttled']) failures.inc({ reason }, 0);
  return (reason) => failures.inc({ reason });
}
