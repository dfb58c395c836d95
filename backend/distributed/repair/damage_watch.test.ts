import { expect, onTestFinished, test, vi } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { encodeLocator } from '../locator.ts';
import { DamageWatch } from './damage_watch.ts';
import { sampleRepairs } from './repair_sample.ts';

const intervalMs = 10_000;
const geometry = { data: 2, parity: 2, sizeBytes: 100, blockSizeBytes: 65_536, layout: 1 } as const;

/** Watches a node that has found this number of damaged shards, which nobody repairs. */
function watch(count: number, { state = new MemoryState(), node = 0, clock = new ManualClock() } = {}) {
  const store = {
    damageFinds: count,
    damaged: () =>
      Array.from({ length: store.damageFinds }, (_, id) => ({
        shard: { contentId: Buffer.from(String(id).padStart(32)), index: node % 4 },
      })),
  };
  const find = async (contentId: Uint8Array) =>
    encodeLocator({ ...geometry, contentId, placement: [0, 1, 2, 3] });
  const watching = DamageWatch.open({
    clock,
    state,
    logger: quietLogger,
    contents: { find },
    node,
    intervalMs,
    store,
  });
  onTestFinished(() => watching.close());
  const after = async (ms: number) => {
    await clock.advance(ms);
    return { queued: (await sampleRepairs(state)).length, isReported: watching.isReported };
  };
  return { store, after };
}

test('new damage counts as reported only once it is in the queue', async () => {
  const { store, after } = watch(1);
  expect(await after(0)).toEqual({ queued: 1, isReported: true });
  store.damageFinds += 1;
  expect(await after(0)).toEqual({ queued: 1, isReported: false });
  expect(await after(intervalMs)).toEqual({ queued: 2, isReported: true });
});

test('damage to a shard that has moved to another node needs no report', async () => {
  expect(await watch(1, { node: 4 }).after(0)).toEqual({ queued: 0, isReported: true });
});

test.each([UnavailableError, UnknownOutcomeError, Error])(
  'the next poll repeats a report after %o',
  async (Failure) => {
    const state = new MemoryState();
    vi.spyOn(state, 'batch').mockRejectedValueOnce(new Failure('no leader'));
    const { after } = watch(1, { state });
    expect(await after(0)).toEqual({ queued: 0, isReported: false });
    expect(await after(intervalMs)).toEqual({ queued: 1, isReported: true });
  },
);

test('a report that always fails keeps no other from the queue', async () => {
  const state = new MemoryState();
  const get = state.get.bind(state);
  state.get = (table, key) =>
    Buffer.from(key).toString().endsWith(' 0') ? Promise.reject(new Error('damaged row')) : get(table, key);
  const { after } = watch(3, { state });
  await after(0);
  expect(await after(intervalMs)).toEqual({ queued: 2, isReported: false });
});

test('shards that stay damaged keep no later one from the queue', async () => {
  const { after } = watch(600);
  expect(await after(0)).toEqual({ queued: 500, isReported: false });
  expect(await after(intervalMs)).toEqual({ queued: 600, isReported: true });
});

test('simultaneous reports of two nodes about one object add up', async () => {
  const shared = { state: new MemoryState(), clock: new ManualClock() };
  for (const { after } of [2, 3].map((node) => watch(1, { ...shared, node })))
    expect(await after(0)).toEqual({ queued: 1, isReported: true });
  expect(await sampleRepairs(shared.state)).toMatchObject([{ missing: [2, 3] }]);
});

test('a report is written again only if the queue has lost it', async () => {
  const state = new MemoryState();
  const batch = vi.spyOn(state, 'batch');
  const { after } = watch(1, { state });
  await after(0);
  await after(3 * intervalMs);
  expect(batch).toHaveBeenCalledTimes(1);
  state.rows.clear();
  expect(await after(intervalMs)).toEqual({ queued: 1, isReported: true });
});
