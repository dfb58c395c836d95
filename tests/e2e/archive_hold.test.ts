import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Health } from '../../admin/cluster/api.ts';
import type { DescribedJob } from '../../admin/jobs/api.ts';
import { InitStore } from '../harness/init_store.ts';
import { s3dOutput } from '../harness/run_s3d.ts';

test('content is freed without a delay, and a recovery from the archive never names it', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-hold-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const store = new InitStore({ directory, logDirectory: directory }, { hosts: 1, disks: 4 });
  onTestFinished(() => store.close());
  const host = store.hosts[0]!;
  const admin = async <T>(path: string): Promise<T> =>
    JSON.parse((await store.caller(host, 'admin').call({ method: 'GET', path })).body.toString()) as T;
  const archives = async (): Promise<Health['archives']> => (await admin<Health>('/health')).archives;
  const freed = async (): Promise<number | undefined> =>
    (await admin<{ jobs: DescribedJob[] }>('/jobs')).jobs.find(({ name }) => name === 'gc')?.done;
  await store.init();
  await store.start();
  await s3dOutput(['admin', 'config', 'set', 'gc.delay=0s'], { cwd: host.folder });
  const s3 = store.caller(host);
  const [first, second] = [randomBytes(200_000), randomBytes(200_000)];
  await s3.call({ method: 'PUT', path: '/data' });
  await s3.call({ method: 'PUT', path: '/data/key', body: first });
  await expect.poll(archives).toMatchObject([{ state: 'current' }]);

  await s3.call({ method: 'PUT', path: '/data/key', body: second });
  await expect.poll(freed).toBe(1);
  await store.killAll();

  for (const disk of host.disks) await rm(join(disk, 'db'), { recursive: true, force: true });
  const recovery = await store.recover(host, '-yes');
  expect(recovery.code, recovery.stderr).toBe(0);
  await store.start();
  expect((await s3.call({ method: 'GET', path: '/data/key' })).body.equals(second)).toBe(true);
  await expect.poll(archives).toMatchObject([{ state: 'current', spare: 2 }]);
});
