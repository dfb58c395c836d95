import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  anyone,
  get,
  newBucket,
  refusal,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import { isEssential } from '../../../s3db/database.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { EngineContext } from '../context.ts';
import type { Engine } from '../engine.ts';
import { deletedPrefix } from '../rows/row_keys.ts';
import { stateKey } from '../../state/keys.ts';
import { uploadCleanups } from '../rows/upload_rows.ts';
import { CleanupPass } from './garbage_uploads.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

const minuteMs = 60_000;
let nowMs: number;
let fixture: Fixture;
let engine: Engine;

beforeEach(async () => {
  nowMs = Date.UTC(2026, 0, 1);
  fixture = await openFixture({ clock: () => nowMs });
  engine = fixture.engine;
});
afterEach(() => fixture.close());

/** Collects the garbage of uploads that have ended, then the content that became garbage. */
async function collect(): Promise<void> {
  await engine.collectGarbage();
  nowMs += 10;
  await engine.collectGarbage();
}

async function countRows(table: 'objects' | 'state' | 'parts', prefix: Uint8Array): Promise<number> {
  return (await fixture.state.scan({ table, prefix, limit: 100 })).items.length;
}

it('frees the parts that the object does not use, and no others', async () => {
  const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
  const [used] = await uploadParts(engine, upload, ['used', 'not used']);
  await engine.completeMultipartUpload({ ...upload, parts: [used!] });
  await collect();
  expect(fixture.data.live.size).toBe(1);
  expect((await get(engine, upload)).toString()).toBe('used');
});

it('cleans up many uploads in each step that the job is admitted to', async () => {
  const bucket = await newBucket(engine);
  for (let i = 0; i < 30; i++) {
    const upload = await startUpload(engine, { bucket, key: `k${i}` });
    await engine.completeMultipartUpload({ ...upload, parts: await uploadParts(engine, upload, ['used']) });
  }
  expect(await countRows('state', uploadCleanups.key)).toBe(30);
  let stepsLeft = 2;
  const run = { signal: new AbortController().signal, keep: () => Promise.resolve(stepsLeft-- > 0) };
  // The objects use all their parts, so the pass needs only the state.
  await new CleanupPass({ state: fixture.state } as unknown as EngineContext, run).run();
  expect(await countRows('state', uploadCleanups.key)).toBe(0);
  await collect();
  expect(fixture.data.live.size).toBe(30);
});

it('frees no part because a row is missing in metadata that has failed its check', async () => {
  const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
  const parts = await uploadParts(engine, upload, ['used']);
  const read = fixture.state.get.bind(fixture.state);
  fixture.state.onBatch = async (_batch, apply) => {
    await apply();
    fixture.state.get = async (table, key) => (table === 'objects' ? undefined : read(table, key));
  };
  Object.assign(fixture.state, { isChecked: () => Promise.resolve(false) });
  await engine.completeMultipartUpload({ ...upload, parts });
  await collect();
  expect(await countRows('objects', deletedPrefix())).toBe(0);
  expect(await countRows('parts', new Uint8Array())).toBe(1);
});

it('frees no part again that another gateway has freed meanwhile', async () => {
  const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
  await uploadParts(engine, upload, ['part']);
  await engine.abortMultipartUpload({ ...upload, authorize: anyone });
  let laterMs = nowMs;
  const other = await fixture.another({ clock: () => (laterMs += 1), garbageLeaseMs: 1 });
  fixture.state.timeMs = () => laterMs;
  fixture.state.onBatch = async (_batch, apply) => {
    fixture.state.onBatch = (_again, applyAgain) => applyAgain();
    await expect.poll(() => other.collectGarbage().then(() => fixture.data.live.size)).toBe(0);
    await apply();
  };
  await engine.collectGarbage();
  expect(fixture.data.live.size).toBe(0);
  expect(await countRows('objects', deletedPrefix())).toBe(0);
});

it('frees the space of ended uploads although the disk of the database is nearly full', async () => {
  const [kept, deleted] = [await newBucket(engine), await newBucket(engine)];
  const uploads = [
    await startUpload(engine, { bucket: kept, key: 'k' }),
    await startUpload(engine, { bucket: deleted, key: 'k' }),
  ];
  for (const upload of uploads) await uploadParts(engine, upload, ['part']);
  fixture.state.onBatch = (batch, apply) =>
    isEssential(batch) ? apply() : Promise.reject(new UnavailableError('the disk is nearly full'));
  await engine.abortMultipartUpload({ ...uploads[0]!, authorize: anyone });
  await engine.deleteBucket({ bucket: deleted, authorize: anyone });
  await collect();
  expect(fixture.data.live.size).toBe(0);
  expect(await countRows('parts', new Uint8Array())).toBe(0);
});

it('keeps the answer to a completed upload for an hour', async () => {
  const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
  const parts = await uploadParts(engine, upload, ['part']);
  const { etag } = await engine.completeMultipartUpload({ ...upload, parts });
  nowMs += 59 * minuteMs;
  // A new gateway has not looked yet for the time when the next answer is old enough.
  const other = await fixture.another({ garbageLeaseMs: 1 });
  await expect.poll(() => other.collectGarbage()).toBe(true);
  expect((await engine.completeMultipartUpload({ ...upload, parts })).etag).toBe(etag);
  nowMs += 2 * minuteMs;
  await other.collectGarbage();
  await refusal(engine.completeMultipartUpload({ ...upload, parts }), 'NoSuchUpload');
});

it('forgets an answer that was given "in the future", by a clock that was wrong', async () => {
  const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
  const parts = await uploadParts(engine, upload, ['part']);
  nowMs += 1e12;
  await engine.completeMultipartUpload({ ...upload, parts });
  nowMs += 61 * minuteMs - 1e12;
  await engine.collectGarbage();
  expect(await countRows('state', stateKey('engine:upload-completed:'))).toBe(0);
});
