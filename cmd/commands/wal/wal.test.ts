import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { LevelIndex } from '../../../shards/store/level_index.ts';
import { ShardStore } from '../../../shards/store/shard_store.ts';
import { runInProcess } from '../testing/run_in_process.ts';

test('dump and verify print the content ID of a shard as objectHash', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'wal-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const store = await ShardStore.open({ directory, stamp: { clusterId: 'test', nodeId: 1 } });
  const shard = { contentId: Buffer.alloc(32, 0xab), index: 2 };
  await store.put(shard, { epoch: 1n, blockSizeBytes: 1000 }, Readable.from([Buffer.from('payload')]));
  await store.close();
  const printed = `{"objectHash":"${'ab'.repeat(32)}","index":2`;

  expect((await runInProcess(['wal', 'dump', directory])).stdout).toContain(`"shard":${printed}},"details"`);

  const index = await LevelIndex.open(join(directory, 'index'));
  const key = Buffer.concat([Buffer.from('e'), shard.contentId, Buffer.of(shard.index)]);
  await index.write([{ key, value: undefined }]);
  await index.close();
  expect((await runInProcess(['wal', 'verify', directory])).stdout).toContain(`segments: ${printed}}\n`);
});
