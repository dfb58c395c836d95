import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  anyone,
  bodyOf,
  newBucket,
  put,
  refusal,
  startUpload,
  uploadParts,
} from '../../tests/contract/requests.ts';
import type { Engine, EngineOptions, EnginePorts } from '../engine/engine.ts';
import { openFixture, type Fixture } from '../engine/testing/fixture.ts';
import { quotaText, type Quota } from './quota.ts';
import { QuotaObserver } from './quota_observer.ts';
import { readUsages } from '../state/read_usage.ts';
import { kindOfUsage, usagePrefix, type Usage } from '../state/usage_rows.ts';
import { uploadSizes } from './upload_sizes.ts';
import { UsageWorker } from './usage_worker.ts';

const observing: Partial<EngineOptions> = {
  observers: [(ports) => new QuotaObserver({ ...ports, randomBytes }).observe],
};
let fixture: Fixture;
const workers: UsageWorker[] = [];
const silent = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };

beforeEach(async () => {
  fixture = await openFixture(observing);
});
afterEach(async () => {
  for (const worker of workers.splice(0)) await worker.close();
  await fixture.close();
});

function fold(): void {
  const worker = new UsageWorker({
    state: fixture.state.inner,
    logger: silent,
    clock: Date.now,
    randomBytes,
    holder: 'test',
    intervalMs: 5,
    leaseMs: 200,
    recountPauseMs: 5,
  });
  workers.push(worker);
  worker.start();
}

async function usageOf(bucket: string): Promise<Omit<Usage, 'bucket'> | undefined> {
  const usages = await readUsages(fixture.state.inner, { maxRows: 100_000 });
  const found = usages.find((usage) => usage.bucket === bucket);
  return found === undefined ? undefined : { bytes: found.bytes, versions: found.versions };
}

async function kinds(): Promise<string[]> {
  const page = await fixture.state.inner.scan({ table: 'state', prefix: usagePrefix(), limit: 10_000 });
  return page.items.map(({ key }) => kindOfUsage(key));
}

async function limit(bucket: string, quota: Quota): Promise<void> {
  const change = () => ({ quota: quotaText(quota) });
  await fixture.engine.updateBucketSettings({ bucket, authorize: anyone, change });
}

describe('what buckets hold', () => {
  it('is counted with every change, and folded into one row', async () => {
    const { engine } = fixture;
    const bucket = await newBucket(engine);
    await put(engine, { bucket, key: 'a' }, 'four');
    await put(engine, { bucket, key: 'a' }, 'seventy');
    await put(engine, { bucket, key: 'b' }, 'x');
    expect(await usageOf(bucket)).toEqual({ bytes: 8, versions: 2 });
    fold();
    await vi.waitFor(async () => expect(await kinds()).toEqual(['total']), { timeout: 60_000 });
    expect(await usageOf(bucket)).toEqual({ bytes: 8, versions: 2 });
    await engine.deleteObject({ bucket, key: 'a', authorize: anyone });
    expect(await usageOf(bucket)).toEqual({ bytes: 1, versions: 1 });
    await engine.deleteObject({ bucket, key: 'b', authorize: anyone });
    await vi.waitFor(async () => expect(await kinds()).toEqual([]), { timeout: 60_000 });
  });

  it('stays exact while many write and several fold at once', async () => {
    const { engine } = fixture;
    const bucket = await newBucket(engine);
    fold();
    fold();
    const writers = Array.from({ length: 4 }, async (_, writer) => {
      for (let i = 0; i < 30; i++) {
        const key = `${writer}-${i % 7}`;
        if (i % 5 === 4) await engine.deleteObject({ bucket, key, authorize: anyone });
        else await put(engine, { bucket, key }, 'x'.repeat(i));
      }
    });
    await Promise.all(writers);
    const page = await engine.listObjects({ bucket, prefix: '', maxKeys: 1000, authorize: anyone });
    const bytes = page.objects.reduce((sum, object) => sum + object.sizeBytes, 0);
    await vi.waitFor(async () => expect(await kinds()).toEqual(['total']), { timeout: 60_000 });
    expect(await usageOf(bucket)).toEqual({ bytes, versions: page.objects.length });
  });
});

describe('quotas', () => {
  it('refuse what would be too much, and take what makes room', async () => {
    const { engine, data } = fixture;
    const bucket = await newBucket(engine);
    await put(engine, { bucket, key: 'before' }, 'x'.repeat(60));
    await limit(bucket, { maxBytes: 100, maxObjects: 3 });
    await put(engine, { bucket, key: 'a' }, 'x'.repeat(40));
    const live = data.live.size;
    const error = await refusal(put(engine, { bucket, key: 'b' }, 'x'), 'QuotaExceeded');
    expect(error.details).toEqual({ MaxBytes: '100' });
    expect(data.live.size).toBe(live);
    await put(engine, { bucket, key: 'empty' }, '');
    expect((await refusal(put(engine, { bucket, key: 'more' }, ''), 'QuotaExceeded')).details).toEqual({
      MaxObjects: '3',
    });
    await put(engine, { bucket, key: 'a' }, 'x'.repeat(39));
    await engine.deleteObject({ bucket, key: 'empty', authorize: anyone });
    await put(engine, { bucket, key: 'b' }, 'x');
    await limit(bucket, {});
    await put(engine, { bucket, key: 'c' }, 'x'.repeat(1000));
  });

  it('are not overrun by sixteen threads that remember an empty bucket', async () => {
    const bucket = await newBucket(fixture.engine);
    await limit(bucket, { maxBytes: 8000 });
    const observers = [
      (ports: EnginePorts) => new QuotaObserver({ ...ports, randomBytes, threads: 16 }).observe,
    ];
    const threads = await Promise.all(Array.from({ length: 16 }, () => fixture.another({ observers })));
    for (const size of [1, 900])
      await Promise.allSettled(
        threads.map((one, i) => put(one, { bucket, key: `${size}-${i}` }, 'x'.repeat(size))),
      );
    expect((await usageOf(bucket))?.bytes).toBeLessThanOrEqual(8000);
  });

  it('are not overrun by writers on several gateways at once', async () => {
    const bucket = await newBucket(fixture.engine);
    await limit(bucket, { maxObjects: 12 });
    const gateways: Engine[] = [fixture.engine, await fixture.another(), await fixture.another()];
    fold();
    const outcomes = await Promise.allSettled(
      Array.from({ length: 30 }, (_, i) => put(gateways[i % 3] as Engine, { bucket, key: `k${i}` }, 'x')),
    );
    const taken = outcomes.filter((outcome) => outcome.status === 'fulfilled').length;
    const page = await fixture.engine.listObjects({ bucket, prefix: '', maxKeys: 100, authorize: anyone });
    expect(page.objects.length).toBe(taken);
    // Each gateway can accept one object without the gate, before it sees those of the two others.
    expect(taken).toBeLessThanOrEqual(14);
    for (let i = 0; i < 12; i++) {
      await put(fixture.engine, { bucket, key: `more${i}` }, 'x').catch(() => undefined);
    }
    const full = await fixture.engine.listObjects({ bucket, prefix: '', maxKeys: 100, authorize: anyone });
    expect(full.objects.length).toBe(Math.max(12, taken));
  });
});

describe('the parts of unfinished uploads', () => {
  /** Returns the bytes of the bucket's objects, and the bytes and the number of its parts. */
  async function countsOf(bucket: string): Promise<number[]> {
    const usages = await readUsages(fixture.state.inner, { maxRows: 100_000 });
    const usage = usages.find((one) => one.bucket === bucket);
    return [usage?.bytes ?? 0, usage?.uploadBytes ?? 0, usage?.uploadParts ?? 0];
  }

  async function begin(quota: Quota = {}, engine = fixture.engine) {
    const bucket = await newBucket(engine);
    await limit(bucket, quota);
    const upload = await startUpload(engine, { bucket, key: 'k' });
    const part = (partNumber: number, sizeBytes: number, more = {}) =>
      engine.uploadPart({ ...upload, ...more, partNumber, body: bodyOf('x'.repeat(sizeBytes)) });
    return { bucket, upload, part };
  }

  it('are counted apart, and do not count for a quota that does not ask for it', async () => {
    const { bucket, upload, part } = await begin({ maxBytes: 10 });
    const { etag } = await part(1, 30);
    await put(fixture.engine, { bucket, key: 'small' }, 'four');
    expect(await countsOf(bucket)).toEqual([4, 30, 1]);
    const parts = [{ partNumber: 1, etag }];
    await refusal(fixture.engine.completeMultipartUpload({ ...upload, parts }), 'QuotaExceeded');
    expect(await countsOf(bucket)).toEqual([4, 30, 1]);
  });

  it('count for one that does: once, however they are written, replaced and completed', async () => {
    const { engine } = fixture;
    const { bucket, upload, part } = await begin({ maxBytes: 100, countsUploads: true });
    await put(engine, { bucket, key: 'source' }, 'x'.repeat(20));
    await part(1, 70);
    await refusal(part(2, 11), 'QuotaExceeded');
    await refusal(put(engine, { bucket, key: 'more' }, 'x'.repeat(11)), 'QuotaExceeded');
    const copy = { ...upload, partNumber: 33, source: { bucket, key: 'source', authorize: anyone } };
    await refusal(engine.uploadPartCopy(copy), 'QuotaExceeded');
    const { etag } = await part(1, 60);
    await engine.uploadPartCopy(copy);
    expect(await countsOf(bucket)).toEqual([20, 80, 2]);
    await engine.completeMultipartUpload({ ...upload, parts: [{ partNumber: 1, etag }] });
    expect(await countsOf(bucket)).toEqual([80, 0, 0]);
  });

  it('that arrive at once never exceed it, unless a migration brings them', async () => {
    const { bucket, part } = await begin({ maxBytes: 100, countsUploads: true });
    await Promise.allSettled(Array.from({ length: 40 }, (_, at) => part(at + 1, 30)));
    expect(await countsOf(bucket)).toEqual([0, 90, 3]);
    await refusal(part(50, 30, { isForeign: true }), 'QuotaExceeded');
    await part(50, 30, { isForeign: true, isImport: true });
  });

  it.each(['an abort', 'the deletion of the bucket'])('leave no row after %s', async (end) => {
    const { bucket, upload, part } = await begin({ maxBytes: 1000, countsUploads: true });
    await Promise.all(Array.from({ length: 100 }, (_, at) => part(at + 1, 1)));
    await part(101, 900);
    expect(await countsOf(bucket)).toEqual([0, 1000, 101]);
    await (end === 'an abort'
      ? fixture.engine.abortMultipartUpload(upload)
      : fixture.engine.deleteBucket(upload));
    expect(await countsOf(bucket)).toEqual([0, 0, 0]);
    expect(await Array.fromAsync(uploadSizes.scan(fixture.state))).toEqual([]);
    fold();
    await expect.poll(kinds).toEqual([]);
  });

  it('are recounted if an earlier release writes, replaces or aborts them', async () => {
    const earlier = await fixture.another({ observers: [], runsBackgroundJobs: false });
    const { bucket, upload, part } = await begin({}, earlier);
    await part(1, 50);
    await part(2, 5);
    await uploadParts(fixture.engine, upload, ['x']);
    expect(await countsOf(bucket)).toEqual([0, 0, 0]);
    fold();
    await expect.poll(() => countsOf(bucket)).toEqual([0, 6, 2]);
    await part(2, 7);
    await expect.poll(() => countsOf(bucket)).toEqual([0, 8, 2]);
    await earlier.abortMultipartUpload(upload);
    await expect.poll(kinds).toEqual([]);
    expect(await Array.fromAsync(uploadSizes.scan(fixture.state))).toEqual([]);
  });
});
