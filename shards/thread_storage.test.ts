import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MessageChannel } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { ShardNotFoundError, StoreClosedError } from './errors.ts';
import { ShardStore } from './store/shard_store.ts';
import { serveStorage, ThreadStorage } from './thread_storage.ts';

test("takes shards that carry more than the interface names, as repair's do, and keeps the errors", async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-thread-storage-'));
  const store = await ShardStore.open({
    directory,
    stamp: { clusterId: 'test', nodeId: 0 },
    log: { seeks: true },
  });
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true })));
  const { port1, port2 } = new MessageChannel();
  const served = serveStorage(port1, store);
  const storage = new ThreadStorage(port2);
  const content = randomBytes(100_000);
  const stat = {
    contentId: randomBytes(32),
    index: 1,
    sizeBytes: 100_000,
    blockSizeBytes: 65_536,
    epoch: 1n,
  };
  const shard = { ...stat, pieces: [content], node: { state: () => 'up' } };

  await storage.background.putMany([shard]);
  expect(await storage.background.statMany([shard])).toEqual([stat]);
  expect(await storage.stat(shard)).toEqual(stat);
  const [whole] = await storage.background.getMany([shard]);
  expect(Buffer.concat(whole!.pieces).equals(content)).toBe(true);
  const page = await storage.background.scanLog({ from: { segment: 0, offset: 0 }, limit: 5 });
  expect(page).toMatchObject({ shards: [{ index: 1 }], next: undefined, shardsLeft: 1 });
  expect(await storage.scan({ startAfter: shard, limit: 1 })).toEqual([]);
  expect(await storage.delete(shard, shard)).toBe(true);
  await expect(storage.get(shard)).rejects.toThrow(ShardNotFoundError);

  served.close();
  await expect(storage.usage()).rejects.toThrow(StoreClosedError);
  expect(storage.failure).toBeInstanceOf(StoreClosedError);
});
