import { expect, test, vi } from 'vitest';
import { oneDisk, patience } from '../harness/one_disk.ts';
import { runS3d } from '../harness/run_s3d.ts';

test('a machine with added disks and replicas becomes a cluster, which survives the loss of that machine', async () => {
  const { store, host, s3d, health, code, write, readAll, newDisks, underLoad } = await oneDisk();
  await s3d('disk', 'add', ...(await newDisks('b', 'c')));
  const onceGood = async () => {
    const { verdict, protection } = await health();
    return verdict === 'good' && protection?.may_fail;
  };
  expect(await vi.waitUntil(onceGood, { ...patience, interval: 0 })).toMatchObject({ databases: 1 });
  const others = await store.addHosts(2);
  await store.kill(host.name, 'SIGTERM');
  await store.start();
  expect(JSON.stringify((await health()).suggestions)).toContain('is in the config, but has not joined');
  await underLoad(async () => {
    await store.start(others);
    expect(await vi.waitUntil(onceGood, { ...patience, interval: 0 })).toMatchObject({ hosts: 1 });
  });
  expect((await code()).code).toEqual({ data: 3, parity: 2 });

  await store.kill(host.name);
  await expect.poll(() => write(others[0]).then(() => true), patience).toBe(true);
  await readAll(others[1]);
  const former = await runS3d(['-config', 'config/server.toml.before-cluster'], {
    cwd: host.folder,
    limitMs: 60_000,
  });
  expect(former.stderr).toContain('start it with the config of the cluster');
});

test('a store in one folder becomes a cluster by one command', async () => {
  const { store, host, health, write, readAll } = await oneDisk({ isPlain: true });
  const others = await store.addHosts(2);
  await store.kill(host.name, 'SIGTERM');
  await store.start();
  await readAll();
  expect((await health()).protection?.may_fail).toMatchObject({ nodes: 0, hosts: 0 });
  await store.start(others);
  await expect.poll(async () => (await health()).protection?.may_fail.hosts, patience).toBe(1);
  await store.kill(host.name);
  await expect.poll(() => write(others[0]).then(() => true), patience).toBe(true);
  await readAll(others[1]);
});
