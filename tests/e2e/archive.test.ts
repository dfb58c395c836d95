import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import type { Health, MetadataArchive } from '../../admin/cluster/api.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { Cluster } from '../harness/cluster.ts';
import { askAdmin } from '../harness/cluster_status.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { writeTestConfig } from '../harness/test_config.ts';

const patience = { timeout: 60_000, interval: 250 };

test('the archive on the disks begins by a command, and outlives its gateway and the leader', async () => {
  const config = await writeTestConfig({ nodes: 3, databases: 3, rs: { data: 1, parity: 2 } });
  onTestFinished(() => config.remove());
  const cluster = await Cluster.start(config.file);
  onTestFinished(() => cluster.stop('SIGKILL'));
  const admin = (...words: string[]) => s3dOutput(['admin', ...words, '-config', config.file]);
  const ask = async <T>(id: number, path: string) =>
    (await askAdmin(cluster.endpoint(id), { path })).body as T;
  const archives = async (id: number): Promise<readonly MetadataArchive[]> =>
    (await ask<Health>(id, '/health')).archives ?? [];

  await admin('config', 'set', 'archive.disks=true');
  await admin('db', 'archive', '-once', join(config.directory, 'external'));
  await expect
    .poll(() => archives(1), patience)
    .toMatchObject([
      { kind: 'disks', state: 'current', spare: 2 },
      { kind: 'external', state: 'current' },
    ]);
  await admin('db', 'archive', '-forget');

  const bases = (): Promise<number[]> =>
    Promise.all(
      [0, 1, 2].map(
        async (id) =>
          (await readFile(join(config.basePath, 'logs', `node-${id}.log`), 'utf8')).split('base at entry')
            .length - 1,
      ),
    );
  const before = await bases();
  const holder = before.findIndex((count) => count > 0);
  const other = (holder + 1) % 3;
  const leader = (await ask<Health>(other, '/health')).replication?.find(({ role }) => role === 'leader');
  // Frozen processes keep their connections open, which is harder to notice than their end.
  cluster.nodes.get(holder)?.signal('SIGSTOP');
  cluster.databases.get(leader!.id)?.signal('SIGSTOP');
  const s3 = awsSdk({ ...cluster.endpoint(other), attempts: attemptsUnderFaults });
  onTestFinished(() => s3.destroy());
  await s3.send(new CreateBucketCommand({ Bucket: 'later' }));
  // Only another gateway can report that a disk is away.
  await expect.poll(() => archives(other), patience).toMatchObject([{ state: 'current', spare: 1 }]);
  expect(await bases()).toEqual(before);
});
