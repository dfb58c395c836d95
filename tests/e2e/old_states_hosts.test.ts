import { cp, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { InitStore } from '../harness/init_store.ts';
import { runS3d } from '../harness/run_s3d.ts';

const saying = (text: string): unknown => expect.stringContaining(text);

test('a cluster writes without one host, and every host refuses once a late one has the newer state', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-old-states-'));
  const store = new InitStore({ directory, logDirectory: directory }, { hosts: 3, disks: 1 });
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true })));
  const { hosts } = store;
  const [first, older] = [hosts[0]!, hosts.slice(0, 2)];
  const status = async (method: 'GET' | 'PUT', path: string, host = first) =>
    (await store.caller(host).call({ method, path: `/data${path}` })).status;
  const stop = () => Promise.all(hosts.map(async ({ name }) => store.process(name)?.kill('SIGTERM')));
  const isArchived = async () =>
    (await store.caller(first, 'admin').call({ method: 'GET', path: '/health' })).body.includes('"current"');
  await store.init();
  await store.start();
  expect(await status('PUT', '')).toBe(200);
  await expect.poll(isArchived, { interval: 500 }).toBe(true);
  await stop();
  const disks = older.flatMap((host) => [...host.disks, join(host.folder, 'db')]);
  for (const disk of disks) await cp(disk, `${disk}.old`, { recursive: true });
  await store.start();
  expect(await status('PUT', '/late', hosts[2])).toBe(200);
  await stop();

  for (const disk of disks) await rm(disk, { recursive: true }).then(() => rename(`${disk}.old`, disk));
  await store.start(older);
  expect(await status('PUT', '/fork')).toBe(200);
  await store.start(hosts.slice(2));
  for (const host of hosts) await expect.poll(() => status('GET', '/fork', host)).toBe(503);
  const health = await runS3d(['admin', 'health'], { cwd: first.folder });
  expect(health, health.stderr).toMatchObject({ code: 1, stdout: saying('the metadata is outdated') });
  await stop();

  const recovered = await Promise.all(hosts.map((host) => store.recover(host, '-yes')));
  expect(recovered, JSON.stringify(recovered)).toMatchObject(
    hosts.map(() => ({ code: 0, stdout: saying('are given up') })),
  );
  await store.start();
  expect([await status('GET', '/late'), await status('GET', '/fork')]).toEqual([200, 404]);
});
