import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createReadStream } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Health } from '../../admin/cluster/api.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { bucketKey } from '../../backend/engine/rows/row_keys.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { readBackup } from '../../provision/database/backup.ts';
import { loadBackup, writeOffline } from '../../s3db/cluster/offline_state.ts';
import { encodeBackup } from '../../s3db/state/backup_file.ts';
import { StateMachine } from '../../s3db/state/state_machine.ts';
import { maxBatchShards } from '../../shards/shard_storage.ts';
import { ShardStore } from '../../shards/store/shard_store.ts';
import { readStamp } from '../../shards/store/stamp.ts';
import { InitStore, type InitHost } from '../harness/init_store.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { BulkNode } from './million/bulk_node.ts';
import { BulkObjects } from './million/bulk_objects.ts';
import { print } from './print.ts';

/**
 * `make bench-recover`: measures the whole command `s3d recover` on four disks with 2+2: from a backup, and from the
 * archive after the loss of all replicas, two disks and the system disk. Each object has real shards. BENCH_OBJECTS
 * changes the numbers of objects.
 */
const sizes = (process.env['BENCH_OBJECTS'] ?? '100000,1000000').split(',').map(Number);
const shardBytes = 16;
const archivedWithinS = 1800;

for (const objects of sizes) {
  const directory = await mkdtemp(join(tmpdir(), 's3d-bench-recover-'));
  const store = new InitStore({ directory, logDirectory: directory }, { hosts: 1, disks: 4 });
  try {
    await measure(store, objects);
  } finally {
    await store.close();
    await rm(directory, { recursive: true });
  }
}

async function measure(store: InitStore, objects: number): Promise<void> {
  const [host] = store.hosts as [InitHost];
  const recover = async (source: string, ...flags: string[]): Promise<void> => {
    const startMs = performance.now();
    const { stdout } = await store.recover(host, '-yes', '-json', ...flags);
    const tookMs = performance.now() - startMs;
    assert.partialDeepStrictEqual(JSON.parse(stdout), {
      source,
      versions: objects,
      unreadable: { count: 0 },
    });
    print(
      `${objects} objects from the ${source}: ${(tookMs / 1000).toFixed(1)} s, ${Math.round((tookMs * 1000) / objects)} µs each`,
    );
    await store.start();
    const read = { method: 'GET', path: `/bench/object-${objects - 1}` } as const;
    assert.equal((await store.caller(host).call(read)).status, 200);
  };
  const backup = join(host.folder, 'backup');
  await store.init();
  await store.start();
  await store.caller(host).call({ method: 'PUT', path: '/bench' });
  await s3dOutput(['admin', 'db', 'backup', backup], { cwd: host.folder });
  await store.killAll();
  await addRows(backup, await writeShards(host, objects));
  const restoredMs = Date.now();
  await recover('backup', '-backup', backup);
  for (;;) {
    await sleep(1000);
    const { body } = await store.caller(host, 'admin').call({ method: 'GET', path: '/health' });
    if ((JSON.parse(body.toString()) as Health).archives?.[0]?.state === 'current') break;
    assert(Date.now() - restoredMs < archivedWithinS * 1000, 'the archive has not become current');
  }
  await store.killAll();
  await store.loseSystemDisk(host);
  for (const [at, disk] of host.disks.entries())
    await rm(at < 2 ? disk : join(disk, 'db'), { recursive: true, force: true });
  await recover('archive');
}

async function writeShards({ disks }: InitHost, objects: number): Promise<BulkObjects> {
  const stores: ShardStore[] = [];
  for (const directory of disks.map((disk) => join(disk, 'shards'))) {
    const stamp = await readStamp(new NodeFileSystem(), directory);
    assert(stamp !== undefined);
    stores.push(await ShardStore.open({ directory, stamp }));
  }
  const options = { objects, deleted: 0, sizeBytes: 2 * shardBytes, rs: { data: 2, parity: 2 } };
  const bulk = new BulkObjects(
    options,
    stores.map((store, id) => new BulkNode(id, store)),
  );
  const shard = { sizeBytes: shardBytes, blockSizeBytes: shardBytes, epoch: 1n };
  await Promise.all(
    stores.map(async (store, id) => {
      for (let from = 0; from < objects; from += maxBatchShards) {
        const numbers = Array.from({ length: Math.min(maxBatchShards, objects - from) }, (_, i) => from + i);
        await store.background.putMany(
          numbers.map((i) => ({
            ...shard,
            contentId: bulk.id(i),
            index: bulk.shardOn(id, i),
            pieces: [Buffer.alloc(shardBytes)],
          })),
        );
      }
      await store.close();
    }),
  );
  return bulk;
}

/** Adds the objects' rows to a backup, which is much faster than to store them. */
async function addRows(backup: string, bulk: BulkObjects): Promise<void> {
  const { cluster, index, term, logTime, created } = await readBackup(backup);
  const state = await StateMachine.open(`${backup}.state`);
  await loadBackup(state, createReadStream(backup));
  const bucket = await state.get('buckets', bucketKey('bench'));
  assert(bucket !== undefined);
  const batch: GlobalState['batch'] = ({ operations }) => writeOffline(state, operations);
  await bulk.write({ batch } as GlobalState, decodeBucket(bucket));
  const rows = await state.openBackup();
  await writeFile(backup, encodeBackup({ cluster, index, term, logTime, created }, rows.rows()));
  await rows.close();
  await state.close();
  await rm(`${backup}.state`, { recursive: true });
}
