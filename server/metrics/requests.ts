import { Counter, Gauge, Histogram, type Registry } from 'prom-client';
import { authFailures, type RequestObservation, type S3Metrics } from '../../s3/observe.ts';
import { BucketRequests } from './bucket_requests.ts';

/**
 * Upper bounds of the latency histograms in seconds. The lowest is for a HEAD request with cached metadata, the highest
 * for the upload of a part.
 */
const latencyBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];
/** 1 KiB, 4 KiB and so on, up to 4 GiB. */
const sizeBuckets = Array.from({ length: 12 }, (_, i) => 1024 * 4 ** i);

/** Creates the metrics of S3 requests. */
export function s3Metrics(registry: Registry): S3Metrics {
  const registers = [registry];
  const counter = (name: string, help: string, ...labelNames: string[]): Counter =>
    new Counter({ name, help, labelNames, registers });
  const histogram = (name: string, help: string, buckets: number[]): Histogram =>
    new Histogram({ name, help, labelNames: ['operation'], buckets, registers });
  const inFlight = new Gauge({
    name: 's3d_s3_requests_in_flight',
    help: 'Requests being worked on',
    registers,
  });
  const requests = counter('s3d_s3_requests_total', 'Requests answered', 'operation', 'status');
  const errors = counter(
    's3d_s3_errors_total',
    "Requests answered with an error, by S3's error code",
    'code',
  );
  const bytes = counter('s3d_s3_bytes_total', 'Bytes of bodies, by direction', 'direction');
  const refusals = counter(
    's3d_s3_auth_failures_total',
    `Requests refused for their credentials or rights; the reason is one of ${authFailures.join(', ')}`,
    'reason',
  );
  for (const reason of authFailures) refusals.inc({ reason }, 0);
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
  return {
    requestStarted: () => inFlight.inc(),
    requestFinished: (request: RequestObservation) => {
      const { operation, status } = request;
      inFlight.dec();
      requests.inc({ operation, status });
      seconds.observe({ operation }, request.durationMs / 1000);
      firstByte.observe({ operation }, (request.firstByteMs ?? request.durationMs) / 1000);
      bytes.inc({ direction: 'in' }, request.receivedBytes);
      bytes.inc({ direction: 'out' }, request.sentBytes);
      if (request.objectBytes !== undefined) sizes.observe({ operation }, request.objectBytes);
      if (request.errorCode !== undefined) errors.inc({ code: request.errorCode });
      if (request.authFailure !== undefined) refusals.inc({ reason: request.authFailure });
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
