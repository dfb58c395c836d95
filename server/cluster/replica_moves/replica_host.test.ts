import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { FailedDiskView } from '../../../admin/cluster/cluster_view.ts';
import type { ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import { loadIdentity } from '../../../s3db/replica/replica_identity.ts';
import { directoriesOf } from '../../disks/directories.ts';
import type { ProcessContext } from '../../process/context.ts';
import { ReplicaHost } from './replica_host.ts';

const clusterId = 'a'.repeat(32);

/** Three disks. The replica on disk 1 has failed, and disk 0 has none. */
async function machine() {
  const folder = await mkdtemp(join(tmpdir(), 's3d-replica-host-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const nodes = [0, 1, 2].map((id) => ({ id, host: 'a', path: join(folder, `${id}/shards`) }));
  const dbs = [1, 2].map((id) => ({ id, host: 'a', path: join(folder, `${id}/db`), port: 1, raft_port: 2 }));
  for (const { path } of [...nodes, ...dbs]) await mkdir(path, { recursive: true });
  for (const { path } of nodes) await writeFile(join(path, 'stamp.json'), '');
  const context = { roles: { nodes, dbs }, config: { port_shift: 0 } } as unknown as ProcessContext;
  const failed = [{ role: 'db', id: 1 }] as FailedDiskView[];
  const place = vi.fn(() => Promise.resolve());
  const host = new ReplicaHost(context, { directories: directoriesOf(context.roles), failed, place });
  const plan = () => host.plan({ slot: 1, from: 1, node: 0 }, {} as ReplicaList);
  return { disk: join(folder, '0'), host, failed, place, plan };
}

test('only a disk with room and without a replica is offered', async () => {
  const { host } = await machine();
  expect(await host.nodesWithRoom(1)).toEqual([0]);
  expect(await host.nodesWithRoom(2 ** 60)).toEqual([]);
});

test('the new replica can only join, keeps its identity, and leaves a former directory alone', async () => {
  const { disk, host, plan } = await machine();
  await mkdir(join(disk, 'db/log'), { recursive: true });
  const move = await plan();
  expect(move.path).toBe(join(disk, 'db-2'));
  await host.start(move, clusterId);
  const identity = await loadIdentity(move.path, 1, { mint: false });
  expect(identity.joinsOnly).toEqual({ clusterId });
  await host.start(move, clusterId);
  expect(await loadIdentity(move.path, 1, { mint: false })).toEqual(identity);
});

test('nothing is written to an empty mount point', async () => {
  const { disk, host, plan } = await machine();
  const move = await plan();
  await rm(join(disk, 'shards'), { recursive: true });
  await expect(host.start(move, clusterId)).rejects.toThrow('not mounted');
  expect(await readdir(disk)).toEqual([]);
});

test('a replica that serves again at the last moment stays', async () => {
  const { host, failed, place, plan } = await machine();
  const move = await plan();
  failed.pop();
  await host.start(move, clusterId);
  expect(place).not.toHaveBeenCalled();
});

test.each([
  [[1], false, true],
  [[1], true, false],
  [[1, 2, 3], false, false],
])(
  'with the replicas %j in its config, and the whole store %s, a process refuses: %s',
  (ids, isWholeStore, refuses) => {
    const config = { db: ids.map((id) => ({ id })), discovery: { seeds: [] } };
    const host = new ReplicaHost(
      { config, roles: { isWholeStore } } as unknown as ProcessContext,
      {} as never,
    );
    expect(host.obstacle !== undefined).toBe(refuses);
  },
);
