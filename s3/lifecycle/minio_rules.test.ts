import { expect, test } from 'vitest';
import { decodeLifecycle } from '../../backend/lifecycle/rules.ts';
import { dayMs, inBucket } from '../../backend/replication/testing/site.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { openMinioBucket } from '../testing/minio_bucket.ts';

const keep = (count: number): string =>
  `<NoncurrentVersionExpiration><NewerNoncurrentVersions>${count}</NewerNoncurrentVersions></NoncurrentVersionExpiration>`;
const plain = '<Expiration><Days>1</Days></Expiration>';
const all =
  '<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>';
const deleted = '<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>';
const documentOf = (...rules: string[]) => ({
  body: `<LifecycleConfiguration>${rules.map((rule) => `<Rule><Status>Enabled</Status>${rule}</Rule>`).join('')}</LifecycleConfiguration>`,
});
const [live, hidden] = ['k=4 k=3 k=2 k=1', 'm=(marker) m=2 m=1'];

async function open(...rules: string[]): ReturnType<typeof openMinioBucket> {
  const bucket = await openMinioBucket();
  await bucket.fill('k=1 k=2 k=3 k=4 m=1 m=2');
  await bucket.site.delete('m');
  expect(await bucket.status('PUT ?lifecycle', documentOf(...rules))).toBe(200);
  return bucket;
}

test.each([
  ['a number of versions', [keep(1)], 'k=4 k=3 m=(marker) m=2'],
  ['two such numbers', [keep(2), keep(1)], `k=4 k=3 k=2 ${hidden}`],
  ['all versions', [plain, all], hidden],
  ['all versions, before a plain rule', [all, plain], `k=(marker) ${live} ${hidden}`],
  ['deleted keys', [deleted, keep(200)], live],
])('rules for %s leave what MinIO leaves, also after an edit in aws', async (_, rules, left) => {
  const { site, chosen, send, status, passAfter, contents } = await open(...rules);
  chosen.dialect = dialects.aws;
  const body = await (await send('GET ?lifecycle')).text();
  for (const rule of rules) expect(body).toContain(rule);
  expect(await status('PUT ?lifecycle', { body })).toBe(200);
  site.nowMs += 2 * dayMs;
  const stored = decodeLifecycle((await site.engine.headBucket(inBucket)).settings.get('lifecycle')!);
  let [previewed, marker]: [number, string | undefined] = [0, undefined];
  do {
    const step = await site.engine.previewLifecycle({
      ...inBucket,
      rules: stored,
      marker,
      authorizeTags: () => inBucket.authorize,
    });
    previewed += step.effects.deleted.count;
    marker = step.next;
  } while (marker !== undefined);
  await passAfter(0);
  expect([await contents(), previewed]).toEqual([left, 6 - left.match(/\d/g)!.length]);
  await send('DELETE ?lifecycle');
  expect(await status('PUT ?lifecycle', { body })).toBe(400);
});

test('a number of versions is kept without waiting for midnight, and never through a hold', async () => {
  const { site, fill, passAfter, contents } = await open(keep(1));
  await passAfter(0);
  await site.set({ 'object-lock': '{}' });
  await site.put('k', 'held', { lock: { legalHold: true } });
  await fill('k=5 k=6');
  await passAfter(1 / 1024);
  expect(await contents()).toBe('k=6 k=5 k=held m=(marker) m=2');
});

test('all versions stay while the newest is young, and under Object Lock', async () => {
  const { site, status, passAfter, contents } = await open(all, deleted);
  await passAfter(0.5);
  await site.set({ 'object-lock': '{}' });
  await passAfter(9);
  expect(await contents()).toBe(`${live} ${hidden}`);
  for (const rule of [all, deleted]) expect(await status('PUT ?lifecycle', documentOf(rule))).toBe(400);
});

test('a key that is written during the pass keeps its versions', async () => {
  const { site, passAfter, contents } = await open(all);
  const { state } = site.fixture;
  const { onBatch } = state;
  state.onBatch = async (batch, apply) => {
    if (batch.operations.some(({ table }) => table === 'versions')) {
      state.onBatch = onBatch;
      await site.put('k', '5');
    }
    await apply();
  };
  await passAfter(2);
  expect(await contents()).toBe(`k=5 ${live} ${hidden}`);
});

test('a marker stays above a version that waits for replication', async () => {
  const { site, passAfter, contents } = await open(deleted);
  site.connect((await openMinioBucket()).site);
  await site.setRules({ deleteMarkers: false });
  await site.put('m', 'waits');
  await site.delete('m');
  await passAfter(2);
  expect(await contents()).toBe(`${live} m=(marker) m=waits`);
});
