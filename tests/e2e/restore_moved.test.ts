import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { InitStore } from '../harness/init_store.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';

test("the manual's steps restore a backup into running databases after a recovery has moved one", async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-restore-moved-'));
  const store = new InitStore({ directory, logDirectory: directory }, { hosts: 1, disks: 4 });
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true })));
  const host = store.hosts[0]!;
  const { folder: cwd, disks } = host;
  const status = async (method: 'GET' | 'PUT', path: string) =>
    (await store.caller(host).call({ method, path: `/data${path}` })).status;
  await store.init();
  await store.start();
  for (const path of ['', '/early']) expect(await status('PUT', path)).toBe(200);
  await s3dOutput(['admin', 'db', 'backup', 'backup'], { cwd });
  expect(await status('PUT', '/late')).toBe(200);
  await store.kill(host.name, 'SIGTERM');
  await rm(disks[0]!, { recursive: true });
  expect((await store.recover(host, '-yes')).code).toBe(0);

  await rm(join(cwd, 'data/db-recovered.json'));
  for (const disk of disks.slice(1)) await rename(join(disk, 'db'), join(disk, 'db.old'));
  const config = await readFile(join(cwd, 'config/server.toml'), 'utf8');
  await writeFile(join(cwd, 'restore.toml'), config.replaceAll(/^require_mark.*\n/gm, ''));
  const databases = ['1', '2', '3'].map((id) =>
    ServerProcess.spawn({
      name: `db-${id}`,
      args: ['-db', '-config', 'restore.toml', '-db-node', id],
      logFile: join(directory, `db-${id}.log`),
      cwd,
    }),
  );
  const stop = async (): Promise<void> => {
    await Promise.all(databases.map((one) => one.kill('SIGTERM')));
  };
  onTestFinished(stop);
  for (const one of databases) await expect.poll(() => one.stdout.join()).toContain('s3d ready');
  await s3dOutput(['admin', 'db', 'restore', 'backup'], { cwd });
  await stop();

  await store.start();
  expect([await status('GET', '/early'), await status('GET', '/late')]).toEqual([200, 404]);
});
