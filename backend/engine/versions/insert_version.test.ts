import { afterEach, beforeEach, expect, it } from 'vitest';
import { anyone, get, newBucket, put, refusal } from '../../../tests/contract/requests.ts';
import { BackendError } from '../../errors.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

const foreign = { kind: 'replica', versionId: `${'0'.repeat(11)}1${'a'.repeat(20)}`, mtimeMs: 1 } as const;
let fixture: Fixture;
let where: { bucket: string; key: string; authorize: typeof anyone };

beforeEach(async () => {
  fixture = await openFixture({ runsBackgroundJobs: false });
  where = { bucket: await newBucket(fixture.engine), key: 'k', authorize: anyone };
  await fixture.engine.updateBucketSettings({ ...where, change: () => ({ versioning: 'Enabled' }) });
});
afterEach(() => fixture.close());

it('makes a version current that arrives while the one above it is deleted, and leaves no row after it', async () => {
  const { engine, state } = fixture;
  const { versionId = '' } = await put(engine, where, 'newer');
  const { onBatch } = state;
  state.onBatch = async (_batch, apply) => {
    state.onBatch = onBatch;
    await put(engine, where, 'older', { foreign });
    await apply();
  };
  await engine.deleteObject({ ...where, versionId });
  expect(String(await get(engine, where))).toBe('older');
  await engine.deleteObject({ ...where, versionId: foreign.versionId });
  expect(await Array.fromAsync(state.listKeys('versions', new Uint8Array()))).toEqual([]);
});

it('stores nothing while a process of the store lacks the format', async () => {
  const requireFormat = () => Promise.reject(new BackendError('ServiceUnavailable', 'not upgraded'));
  const engine = await fixture.another({ requireFormat });
  await refusal(put(engine, where, 'a', { foreign }), 'ServiceUnavailable');
  await refusal(engine.deleteObject({ ...where, foreign }), 'ServiceUnavailable');
  expect(fixture.data.live.size).toBe(0);
});
