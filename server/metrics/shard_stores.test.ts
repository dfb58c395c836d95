import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { observedFileSystem } from '../../base/files/disk_observer.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { ShardStore } from '../../shards/store/shard_store.ts';
import { DiskMeters } from './disks.ts';
import { shardStoreMetrics } from './shard_stores.ts';
import { seriesOf } from './testing/series.ts';

test('shows the disk, compaction, scrub and damage of a real store', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-metrics-'));
  const registry = new Registry();
  const disk = new DiskMeters(registry).watch('node-3', directory);
  const fileSystem = observedFileSystem(new NodeFileSystem(), disk);
  const store = await ShardStore.open({
    directory,
    stamp: { clusterId: 'c1', nodeId: 3 },
    fileSystem,
    onDamage: () => disk.foundDamage(),
    log: { segmentSizeBytes: 256 * 1024, reserveBytes: 0 },
  });
  onTestFinished(async () => {
    await store.close();
    await rm(directory, { recursive: true });
  });
  shardStoreMetrics(registry).set(3, store);
  const value = async (name: string, labels = 'node="3"'): Promise<number> =>
    seriesOf(await registry.metrics())[`s3d_${name}{${labels}}`] ?? NaN;
  const shard = (name: number) => ({ contentId: Buffer.alloc(32, name), index: 0 });
  for (let name = 0; name < 20; name += 1) {
    await store.put(
      shard(name),
      { epoch: 1n, blockSizeBytes: 65_536 },
      Readable.from([Buffer.alloc(50_000)]),
    );
  }
  expect(await value('disk_operation_seconds_count', 'disk="node-3",operation="sync"')).toBeGreaterThan(19);

  for (let name = 1; name < 10; name += 1) await store.delete(shard(name));
  const deadBytes = await value('compaction_dead_bytes');
  expect(deadBytes).toBeGreaterThan(9 * 50_000);
  const compacted = await store.compact();
  expect(await value('compaction_segments_total')).toBe(compacted.length);
  expect(await value('compaction_moved_bytes_total')).toBeGreaterThan(50_000);
  expect(await value('compaction_freed_bytes_total')).toBeGreaterThan(300_000);
  expect(await value('compaction_dead_bytes')).toBeLessThan(deadBytes - 300_000);

  const sealed = store.log.segments.at(-3)?.id ?? 0;
  const file = await open(join(directory, 'log', `${String(sealed).padStart(10, '0')}.seg`), 'r+');
  await file.write('damage', 120_000);
  await file.close();
  const remaining: number[] = [];
  await store.scrub({ onSegment: async () => void remaining.push(await value('scrub_remaining_bytes')) });
  expect(remaining).toEqual([...new Set(remaining)].toSorted((a, b) => b - a));
  expect([remaining.length, remaining.at(-1)]).toEqual([store.log.segments.length, 0]);
  expect(await value('scrub_bytes_total')).toBe((await store.usage()).usedBytes);
  await store.scrub();
  expect([await value('scrub_passes_total'), await value('scrub_damaged_ranges_total')]).toEqual([2, 2]);
  expect(await value('node_damaged_shards')).toBe(1);
  expect(await value('disk_damage_found_total', 'disk="node-3"')).toBe(1);

  const notAFile = await fileSystem.open(directory, 'read');
  await expect(notAFile.read(Buffer.alloc(1), 0)).rejects.toThrow('EISDIR');
  await notAFile.close();
  expect(await value('disk_errors_total', 'disk="node-3",operation="read"')).toBe(1);
});
