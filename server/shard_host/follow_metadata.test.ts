import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { pendingComparisons } from '../../backend/distributed/repair/scan_cursor.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { ShardStore } from '../../shards/store/shard_store.ts';
import { followMetadata } from './follow_metadata.ts';
import { diskOf } from './node_positions.ts';

test('a node is unchecked until its request for a scan is stored, and once its directory is exchanged', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-follow-'));
  const store = await ShardStore.open({ directory, stamp: { clusterId: 'c', nodeId: 1 } });
  const state = new MemoryState();
  const database = Promise.withResolvers<undefined>();
  const write = state.batch.bind(state);
  const batch = vi
    .spyOn(state, 'batch')
    .mockImplementation((...args) => database.promise.then(() => write(...args)));
  const isInPlace = vi.fn(async () => true);
  const scrubber = { follow: () => undefined } as never;
  const leave = followMetadata(
    { id: 1, store, scrubber, opened: diskOf(store), isInPlace, stop: () => store.close() },
    { state, logger: quietLogger },
  );
  onTestFinished(async () => {
    database.resolve(undefined);
    await leave();
    await rm(directory, { recursive: true });
  });
  const isUnchecked = async () => (await store.usage()).isUnchecked;
  await expect.poll(() => batch).toHaveBeenCalled();
  expect(await isUnchecked()).toBe(true);
  database.resolve(undefined);
  await expect.poll(isUnchecked).toBeUndefined();
  expect(await pendingComparisons(state)).not.toEqual([]);
  isInPlace.mockResolvedValue(false);
  expect(await isUnchecked()).toBe(true);
});
