import { PassThrough } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { dialects } from '../../../base/dialect/dialect.ts';
import { openMinioBucket } from '../../../s3/testing/minio_bucket.ts';
import { encodeLifecycle } from '../../lifecycle/rules.ts';
import { dayMs, inBucket, writing } from '../../replication/testing/site.ts';
import { once } from '../testing/encrypted_objects.ts';
import { uploadActivity } from '../uploads/upload_activity.ts';
import { staleUploads } from './stale_uploads.ts';

async function open() {
  const bucket = await openMinioBucket();
  const { engine } = bucket.site;
  const { uploadId } = await engine.createMultipartUpload({ ...writing, key: 'a' });
  return {
    ...bucket,
    writePart: (stream: AsyncIterable<Uint8Array> = once(Buffer.from('x'))) =>
      engine.uploadPart({ ...inBucket, key: 'a', uploadId, partNumber: 1, body: { stream } }),
    leftAfter: async (days: number): Promise<string> => {
      await bucket.passAfter(days);
      const { uploads } = await engine.listMultipartUploads({ ...inBucket, prefix: '', maxUploads: 9 });
      return uploads.map(({ key }) => key).join();
    },
  };
}

test('an upload goes a day after its last part, unless it is a replica or has a rule', async () => {
  const { site, writePart, leftAfter } = await open();
  await site.set({
    lifecycle: encodeLifecycle([
      { id: '', enabled: true, filter: { form: 'prefix', prefix: 'ruled' }, abortDays: 7 },
    ]),
  });
  await site.engine.createMultipartUpload({ ...writing, key: 'ruled' });
  await site.engine.createMultipartUpload({
    ...writing,
    key: 'replica',
    foreign: { kind: 'replica', versionId: 'v', mtimeMs: 1 },
  });
  await leftAfter(0.75);
  await writePart();
  expect([await leftAfter(0.75), await leftAfter(0.5)]).toEqual(['a,replica,ruled', 'replica,ruled']);
  expect(await Array.fromAsync(site.context.state.listKeys('state', uploadActivity.key))).toEqual([]);
});

test('in aws it stays, and can be listed', async () => {
  const { site, chosen, leftAfter } = await open();
  chosen.dialect = dialects.aws;
  expect(await leftAfter(9)).toBe('a');
  expect(await Array.fromAsync(staleUploads(site.context))).toMatchObject([{ bucket: 'photos', key: 'a' }]);
});

test('one wrong clock aborts nothing', async () => {
  const { site, leftAfter } = await open();
  const { nowMs } = site;
  site.fixture.state.timeMs = () => nowMs + 9 * dayMs;
  expect(await leftAfter(0)).toBe('a');
  site.fixture.state.timeMs = () => nowMs;
  expect(await leftAfter(9)).toBe('a');
});

test('a part that is on its way keeps it, however late it begins and however long it takes', async () => {
  const { site, writePart, leftAfter } = await open();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const { state } = site.fixture;
  const nextBatch = (): Promise<void> =>
    new Promise((resolve) => (state.onBatch = (_, apply) => apply().then(resolve)));
  site.nowMs += 2 * dayMs;
  const [stale] = await Array.fromAsync(staleUploads(site.context));
  const stream = new PassThrough();
  const written = writePart(stream);
  await nextBatch();
  await expect(state.batch(stale!.abort)).rejects.toThrow(/condition/i);
  site.nowMs += 2 * dayMs;
  await Promise.all([nextBatch(), vi.advanceTimersByTimeAsync(600_000)]);
  expect(await leftAfter(0)).toBe('a');
  stream.end('x');
  await written;
});
