import { Registry } from 'prom-client';
import { beforeEach, expect, test } from 'vitest';
import type { RequestObservation } from '../../s3/observe.ts';
import { BucketRequests, maxBuckets } from './bucket_requests.ts';
import { seriesOf } from './testing/series.ts';

let registry: Registry;
let buckets: BucketRequests;
let nowMs: number;

beforeEach(() => {
  registry = new Registry();
  nowMs = 0;
  buckets = new BucketRequests(registry, () => nowMs);
});

function count(bucket: string, more: Partial<RequestObservation> = {}): void {
  const request = { operation: 'GetObject', method: 'GET', status: 200, durationMs: 1 };
  buckets.count({ ...request, receivedBytes: 0, sentBytes: 10, bucket, isSigned: true, ...more });
}

async function labels(): Promise<Set<string>> {
  return new Set((await registry.metrics()).match(/(?<=bucket=")[^"]+/g));
}

test('a refused request or a preflight gives no bucket a label, but counts for one that has it', async () => {
  count('own');
  for (const bucket of ['own', 'guessed']) count(bucket, { status: 403 });
  count('guessed', { method: 'OPTIONS', isSigned: false });
  expect(await labels()).toEqual(new Set(['own', '_other']));
  expect(seriesOf(await registry.metrics())).toMatchObject({
    's3d_bucket_requests_total{bucket="own",status="2xx"}': 1,
    's3d_bucket_requests_total{bucket="own",status="4xx"}': 1,
    's3d_bucket_requests_total{bucket="_other",status="4xx"}': 1,
    's3d_bucket_traffic_bytes_total{bucket="own",direction="out"}': 20,
  });
});

test('anonymous readers take half of the labels at most, and idle buckets make room', async () => {
  for (let i = 0; i < 1000; i += 1) count(`public-${i}`, { isSigned: false });
  expect((await labels()).size).toBe(maxBuckets / 2 + 1);
  for (let i = 0; i < 1000; i += 1) count(`private-${i}`);
  expect((await labels()).size).toBe(maxBuckets + 1);
  nowMs = 3_000_000;
  count('private-0');
  count('private-1', { status: 403 });
  nowMs = 3_700_000;
  count('new');
  expect(await labels()).toEqual(new Set(['private-0', 'new', '_other']));
});
