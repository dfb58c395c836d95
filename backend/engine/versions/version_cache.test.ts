import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { Authorize } from '../../backend.ts';
import { openAuditedBackend } from '../../filesystem/filesystem_backend.ts';
import { headObject } from '../objects/get_object.ts';

const owner = { id: 'me', displayName: 'me' };
const region = 'us-east-1';
const object = { bucket: 'photos', key: 'a', authorize: () => undefined };

async function open() {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-version-cache-'));
  const { engine, context, state } = await openAuditedBackend({ basePath, region, logger: quietLogger });
  onTestFinished(() => engine.close().then(() => rm(basePath, { recursive: true })));
  const set = (settings: Record<string, string>): Promise<void> =>
    engine.updateBucketSettings({ ...object, change: () => settings });
  const put = (text: string): Promise<{ readonly versionId?: string }> =>
    engine.putObject({
      ...object,
      owner,
      metadata: { system: {}, user: {} },
      body: { stream: ReadableStream.from([Buffer.from(text)]) },
    });
  await engine.createBucket({ bucket: object.bucket, owner, region });
  const get = state.get.bind(state);
  const spy = vi.spyOn(state, 'get');
  const readsOf = async (call: () => Promise<unknown>): Promise<number> => {
    spy.mockClear();
    await call().catch(() => undefined);
    return spy.mock.calls.filter(([table]) => table !== 'state').length;
  };
  return { engine, context, set, put, get, spy, readsOf };
}

test('a repeated HEAD reads no row, but that of a job does', async () => {
  const { engine, context, put, readsOf } = await open();
  await put('one');
  for (const request of [object, { ...object, versionId: 'null' }, { ...object, key: 'missing' }]) {
    expect(await readsOf(() => engine.headObject(request))).toBeGreaterThan(0);
    expect(await readsOf(() => engine.headObject(request))).toBe(0);
    expect(await readsOf(() => headObject(context, request))).toBeGreaterThan(0);
  }
  expect(engine.content.stats().versionHits).toBe(3);
});

test('a key that was missing before versioning began shows its delete marker', async () => {
  const { engine, set } = await open();
  await expect(engine.headObject(object)).rejects.toMatchObject({ code: 'NoSuchKey' });
  await set({ versioning: 'Enabled' });
  await engine.deleteObject(object);
  await expect(engine.headObject(object)).rejects.toMatchObject({ details: { deleteMarker: 'true' } });
});

test('a cached policy does not reveal what was stored after its removal', async () => {
  const { engine, set, put, get, spy } = await open();
  await set({ policy: 'open' });
  await engine.headObject({ ...object, key: 'other' }).catch(() => undefined);
  spy.mockImplementation(async (table, key) => {
    if (table === 'objects') {
      spy.mockRestore();
      await set({ policy: 'closed' });
      await put('secret');
    }
    return get(table, key);
  });
  const authorize: Authorize = ({ settings }) => {
    if (settings.get('policy') === 'closed') throw new Error('denied');
  };
  await expect(engine.headObject({ ...object, authorize })).rejects.toThrow('denied');
});

test('a caller cannot change the cached tags, and a closed store answers nothing', async () => {
  const { engine, put } = await open();
  await put('one');
  await engine.updateObject({ ...object, tags: new Map([['color', 'red']]) });
  ((await engine.headObject(object)).tags as Map<string, string>).clear();
  expect((await engine.headObject(object)).tags?.size).toBe(1);
  await engine.close();
  await expect(engine.headObject(object)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
});
