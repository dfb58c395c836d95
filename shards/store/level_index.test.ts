import { mkdtemp, readdir, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LevelIndex } from './level_index.ts';
import { ShardStore } from './shard_store.ts';
import { forgetWriter } from '../../base/level/testing/plain_level.ts';

it('an index that an older version wrote is made again from the segments, once', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-index-'));
  const segments: number[] = [];
  const open = (): Promise<ShardStore> =>
    ShardStore.open({
      directory,
      stamp: { clusterId: 'c1', nodeId: 1 },
      flushIntervalMs: 0,
      onReindex: ({ segment }) => segments.push(segment),
    });
  const shard = { contentId: Buffer.alloc(32, 7), index: 0 };
  async function* body(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('content');
  }
  let store = await open();
  await store.put(shard, { epoch: 1n, blockSizeBytes: 1000 }, body());
  await store.close();
  await forgetWriter(join(directory, 'index'));
  for (const rebuilt of [true, false]) {
    store = await open();
    expect(store.recovery.replay.rebuilt).toBe(rebuilt);
    expect(await store.stat(shard)).toMatchObject({ sizeBytes: 7 });
    await store.close();
  }
  expect(segments).toEqual([1]);
  await rm(directory, { recursive: true });
});

it('an index that could only not be read is not deleted', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-index-'));
  const index = await LevelIndex.open(directory);
  await index.write([{ key: Buffer.from('k'), value: Buffer.from('v') }]);
  await index.close();
  const [log = ''] = (await readdir(directory)).filter((name) => name.endsWith('.log'));
  await rm(join(directory, log));
  // Reading this file fails with ELOOP, as it could with EMFILE.
  await symlink(log, join(directory, log));
  await expect(LevelIndex.open(directory)).rejects.toMatchObject({ code: 'ELOOP' });
  expect(await readdir(directory)).toContain(log);
  await rm(directory, { recursive: true });
});
