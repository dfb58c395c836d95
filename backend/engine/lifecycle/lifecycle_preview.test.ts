import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { alice, anyone, put, region, startUpload } from '../../../tests/contract/requests.ts';
import type { BucketSetting, LifecyclePreview } from '../../backend.ts';
import { encodeLifecycle, type LifecycleRule } from '../../lifecycle/rules.ts';
import { encodeLockConfiguration } from '../../object_lock_configuration.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

const dayMs = 24 * 60 * 60 * 1000;
const rowsPerPage = 3;
let nowMs = Date.UTC(2026, 0, 1, 12);
let buckets = 0;
let fixture: Fixture;
beforeAll(async () => {
  fixture = await openFixture({
    clock: () => nowMs,
    monotonicClock: () => nowMs,
    lifecycle: { tickMs: 3_600_000, rowsPerPage },
  });
});
afterAll(() => fixture.close());

async function newBucket(settings: readonly (readonly [BucketSetting, string])[] = []): Promise<string> {
  const bucket = `preview-${++buckets}`;
  await fixture.engine.createBucket({ bucket, owner: alice, region, settings: new Map(settings) });
  return bucket;
}

function step(bucket: string, rules: readonly LifecycleRule[], marker?: string): Promise<LifecyclePreview> {
  return fixture.engine.previewLifecycle({
    bucket,
    rules,
    marker,
    authorize: anyone,
    authorizeTags: () => anyone,
  });
}

async function contents(bucket: string) {
  const request = { bucket, prefix: '', authorize: anyone };
  const { versions } = await fixture.engine.listObjectVersions({ ...request, maxKeys: 1000 });
  const { uploads } = await fixture.engine.listMultipartUploads({ ...request, maxUploads: 1000 });
  return { versions, uploads: uploads.length };
}

const key = fc.constantFrom('a/1', 'a/1', 'a/1', 'a/2', 'b');
const days = fc.integer({ min: 1, max: 3 });
const events = fc.array(
  fc.record({
    key,
    kind: fc.constantFrom('put', 'put', 'tagged', 'held', 'delete', 'upload', 'wait', 'switch'),
  }),
  { minLength: 12, maxLength: 24 },
);
const rule = fc.record(
  {
    id: fc.constant('r'),
    enabled: fc.constantFrom(true, true, true, false),
    filter: fc.constantFrom<LifecycleRule['filter'][]>(
      { form: 'filter' },
      { form: 'filter', prefix: 'a/' },
      { form: 'filter', prefix: 'b' },
      { form: 'filter', tags: [['k', 'v']] },
    ),
    expiration: fc.oneof(fc.record({ days }), fc.constant({ deleteMarker: true })),
    noncurrentExpiration: fc.record(
      { days, newer: fc.integer({ min: 1, max: 4 }) },
      { requiredKeys: ['days'] },
    ),
    abortDays: days,
  },
  { requiredKeys: ['id', 'enabled', 'filter'] },
);

it('counts exactly what the job then does, in bounded steps, and changes nothing', async () => {
  const { engine } = fixture;
  const seen = new Set<string>();
  const kinds = fc.constantFrom('plain', 'switching', 'switching', 'locked');
  const property = fc.property(
    kinds,
    events,
    fc.array(rule, { minLength: 1, maxLength: 3 }),
    async (kind, history, rules) => {
      const lock = [
        ['versioning', 'Enabled'],
        ['object-lock', encodeLockConfiguration({})],
      ] as const;
      const bucket = await newBucket(kind === 'locked' ? lock : []);
      const change = (settings: Partial<Record<BucketSetting, string | undefined>>) =>
        engine.updateBucketSettings({ bucket, authorize: anyone, change: () => settings });
      let switches = 0;
      for (const [index, { key, kind: event }] of history.entries()) {
        nowMs += event === 'wait' ? dayMs : 10;
        if (event === 'delete') await engine.deleteObject({ bucket, key, authorize: anyone });
        else if (event === 'upload') await startUpload(engine, { bucket, key });
        else if (event === 'switch' && kind === 'switching')
          await change({ versioning: ++switches % 2 === 1 ? 'Enabled' : 'Suspended' });
        else {
          await put(engine, { bucket, key }, 'x'.repeat(index + 1), {
            ...(event === 'tagged' && { tags: new Map([['k', 'v']]) }),
            ...(event === 'held' && kind === 'locked' && { lock: { legalHold: true } }),
          });
        }
      }
      nowMs += 2 * dayMs;
      const before = await contents(bucket);
      const steps: LifecyclePreview[] = [];
      do steps.push(await step(bucket, rules, steps.at(-1)?.next));
      while (steps.at(-1)?.next !== undefined);
      expect(Math.max(...steps.map(({ examined }) => examined))).toBeLessThanOrEqual(2 * rowsPerPage);
      expect(await contents(bucket)).toEqual(before);
      const sum = (effect: keyof LifecyclePreview['effects'], of: 'count' | 'bytes' = 'count'): number =>
        steps.reduce((total, { effects }) => total + effects[effect][of], 0);
      for (const effect of ['deleted', 'hidden', 'markers', 'uploads', 'locked'] as const)
        if (sum(effect) > 0) seen.add(effect);

      await change({ lifecycle: encodeLifecycle(rules) });
      expect(await engine.runLifecycle()).toBe(true);
      await change({ lifecycle: undefined });
      const after = await contents(bucket);
      type Version = (typeof before.versions)[number];
      const later = (old: Version) =>
        after.versions.find((one) => one.key === old.key && one.lastModifiedMs === old.lastModifiedMs);
      const gone = before.versions.filter((old) => later(old) === undefined);
      const deleted = gone.filter(({ deleteMarker }) => !deleteMarker);
      expect([
        sum('deleted'),
        sum('deleted', 'bytes'),
        sum('markers'),
        sum('hidden'),
        sum('uploads'),
      ]).toEqual([
        deleted.length,
        deleted.reduce((total, { sizeBytes }) => total + sizeBytes, 0),
        gone.length - deleted.length,
        before.versions.filter((old) => old.isLatest && later(old)?.isLatest === false).length,
        before.uploads - after.uploads,
      ]);
    },
  );
  await fc.assert(property, { numRuns: 20, seed: 1 });
  expect(seen.size).toBe(5);
});

it('counts the null version that a delete marker replaces while versioning is suspended', async () => {
  const bucket = await newBucket();
  for (const versioning of ['Enabled', 'Enabled', 'Enabled', 'Enabled', 'Enabled', 'Suspended']) {
    await put(fixture.engine, { bucket, key: 'k' }, 'x');
    await fixture.engine.updateBucketSettings({ bucket, authorize: anyone, change: () => ({ versioning }) });
  }
  const rules = [{ id: 'r', enabled: true, filter: { form: 'filter' }, expiration: { dateMs: 0 } }] as const;
  const first = await step(bucket, rules);
  expect(first.effects).toMatchObject({ hidden: { count: 1 }, deleted: { count: 0 } });
  expect((await step(bucket, rules, first.next)).effects).toMatchObject({
    hidden: { count: 0 },
    deleted: { count: 1, examples: ['k'] },
  });
});

it('refuses a marker of another bucket or prefix', async () => {
  const [bucket, other] = [await newBucket(), await newBucket()];
  for (const key of ['a1', 'a2', 'a3', 'a4', 'a5']) await put(fixture.engine, { bucket, key }, 'x');
  const below = (prefix: string) =>
    [{ id: 'r', enabled: true, filter: { form: 'filter', prefix }, expiration: { days: 1 } }] as const;
  const { next } = await step(bucket, below('a'));
  for (const wrong of [
    () => step(other, below('a'), next),
    () => step(bucket, below('b'), next),
    () => step(bucket, below('a'), 'nonsense'),
  ]) {
    await expect(wrong()).rejects.toMatchObject({ code: 'InvalidArgument' });
  }
});

it('reads fewer rows in a step if the rules are long, because each row is compared with all of them', async () => {
  const bucket = await newBucket();
  for (const key of ['a', 'b', 'c', 'd']) await put(fixture.engine, { bucket, key }, 'x');
  const rules = Array.from({ length: 1000 }, (_, at): LifecycleRule => {
    const prefix = 'a'.repeat(at);
    return { id: String(at), enabled: true, filter: { form: 'filter', prefix }, expiration: { days: 1 } };
  });
  expect((await step(bucket, rules)).examined).toBe(1);
});
