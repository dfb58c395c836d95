import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  alice,
  anyone,
  get,
  keysOf,
  put,
  region,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import type { BucketSetting } from '../../backend.ts';
import { encodeLifecycle, type LifecycleRule } from '../../lifecycle/rules.ts';
import type { Engine } from '../engine.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

/*
 * In these tests, something changes after a lifecycle action has read its rows and before its batch is applied. Each
 * test fails if the batch lacks the condition on what has changed.
 */

const dayMs = 24 * 60 * 60 * 1000;
const all = { form: 'filter' } as const;
const versioned = [['versioning', 'Enabled']] as const;
const where = { key: 'k', authorize: anyone };
let nowMs: number;
let fixture: Fixture;
let engine: Engine;

beforeEach(async () => {
  nowMs = Date.UTC(2026, 0, 1, 12);
  fixture = await openFixture({ clock: () => nowMs, monotonicClock: () => nowMs });
  engine = fixture.engine;
});
afterEach(() => fixture.close());

let buckets = 0;
async function newBucket(
  rules: readonly Omit<LifecycleRule, 'id' | 'enabled'>[],
  settings: readonly (readonly [BucketSetting, string])[] = [],
): Promise<string> {
  const bucket = `due-${++buckets}`;
  const text = encodeLifecycle(rules.map((rule) => ({ id: 'r', enabled: true, ...rule })));
  const map = new Map<BucketSetting, string>([['lifecycle', text], ...settings]);
  await engine.createBucket({ bucket, owner: alice, region, settings: map });
  return bucket;
}

async function countVersions(bucket: string): Promise<number> {
  const request = { bucket, prefix: '', maxKeys: 9, authorize: anyone };
  return (await engine.listObjectVersions(request)).versions.length;
}

/** Runs a pass. `change` runs after the first action has read its rows and before its batch is applied. */
async function passBefore(change: () => Promise<unknown>): Promise<void> {
  let isChanged = false;
  fixture.state.onBatch = async (_batch, apply) => {
    if (!isChanged) {
      isChanged = true;
      await change();
    }
    await apply();
  };
  expect(await engine.runLifecycle()).toBe(true);
  expect(isChanged).toBe(true);
}

const withoutRules = (bucket: string) => (): Promise<void> =>
  engine.updateBucketSettings({ bucket, authorize: anyone, change: () => ({ lifecycle: '[]' }) });

it('acts only while the bucket has the rule', async () => {
  for (const settings of [versioned, []]) {
    const bucket = await newBucket([{ filter: all, expiration: { days: 1 } }], settings);
    await put(engine, { ...where, bucket }, 'x');
    nowMs += 3 * dayMs;
    await passBefore(withoutRules(bucket));
    expect(await keysOf(engine, bucket)).toEqual(['k']);
  }
  const bucket = await newBucket([{ filter: all, noncurrentExpiration: { days: 1 } }], versioned);
  for (const content of ['old', 'new']) await put(engine, { ...where, bucket }, content);
  nowMs += 3 * dayMs;
  await passBefore(withoutRules(bucket));
  expect(await countVersions(bucket)).toBe(2);
});

it('acts only while the object is the one that is due', async () => {
  for (const settings of [versioned, []]) {
    const bucket = await newBucket([{ filter: all, expiration: { days: 1 } }], settings);
    await put(engine, { ...where, bucket }, 'old');
    nowMs += 3 * dayMs;
    await passBefore(() => put(engine, { ...where, bucket }, 'new'));
    expect(await keysOf(engine, bucket)).toEqual(['k']);
  }
});

it('acts only while the version has no legal hold', async () => {
  const bucket = await newBucket(
    [{ filter: all, noncurrentExpiration: { days: 1 } }],
    [...versioned, ['object-lock', '{}']],
  );
  const { versionId = '' } = await put(engine, { ...where, bucket }, 'old');
  await put(engine, { ...where, bucket }, 'new');
  nowMs += 3 * dayMs;
  await passBefore(() => engine.updateObject({ ...where, bucket, versionId, legalHold: true }));
  expect(await countVersions(bucket)).toBe(2);
});

it('aborts uploads only while the bucket has the rule', async () => {
  const bucket = await newBucket([{ filter: all, abortDays: 1 }]);
  const upload = await startUpload(engine, { ...where, bucket });
  nowMs += 3 * dayMs;
  await passBefore(withoutRules(bucket));
  await uploadParts(engine, upload, ['part']);
});

it('aborts no upload that is completed meanwhile', async () => {
  const bucket = await newBucket([{ filter: all, abortDays: 1 }]);
  const upload = await startUpload(engine, { ...where, bucket });
  const parts = await uploadParts(engine, upload, ['part']);
  nowMs += 3 * dayMs;
  await passBefore(() => engine.completeMultipartUpload({ ...upload, parts }));
  await engine.collectGarbage();
  nowMs += dayMs;
  await engine.collectGarbage();
  expect((await get(engine, { ...where, bucket })).toString()).toBe('part');
});
