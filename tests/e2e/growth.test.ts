import { randomBytes } from 'node:crypto';
import { appendFile, mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Health } from '../../admin/cluster/api.ts';
import type { CodeStatus } from '../../admin/code/api.ts';
import { sleep } from '../../base/time/clock.ts';
import { InitStore, type InitHost } from '../harness/init_store.ts';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';

const patience = { timeout: 150_000, interval: 500 };

/** Starts a store of `s3d init -disks` with one disk and some objects. Its disks are folders. */
async function oneDisk() {
  const directory = await mkdtemp(join(tmpdir(), 's3d-growth-'));
  const store = new InitStore({ directory, logDirectory: directory }, { hosts: 1, disks: 1 });
  onTestFinished(async ({ task }) => {
    await store.close();
    if (task.result?.state !== 'fail') await rm(directory, { recursive: true });
  });
  await store.init();
  const host = store.hosts[0]!;
  // A recode and a removal wait for the end of the epochs before them.
  await appendFile(join(host.folder, 's3d.toml'), '\n[gc]\nepoch = "4s"\n');
  await store.start();
  const objects: Buffer[] = [];
  const write = async (at = host): Promise<void> => {
    const body = randomBytes(objects.length % 3 === 0 ? 100 : 50_000);
    const { status } = await store.caller(at).call({ method: 'PUT', path: `/data/${objects.length}`, body });
    expect(status).toBe(200);
    objects.push(body);
  };
  const read = async (at: number, from = host): Promise<void> => {
    const { status, body } = await store.caller(from).call({ method: 'GET', path: `/data/${at}` });
    expect([status, body.equals(objects[at]!)]).toEqual([200, true]);
  };
  const admin = async <T>(path: string): Promise<T> =>
    JSON.parse(String((await store.caller(host, 'admin').call({ method: 'GET', path })).body)) as T;
  await store.caller(host).call({ method: 'PUT', path: '/data' });
  while (objects.length < 12) await write();
  return {
    ...{ store, host, write },
    s3d: (...args: string[]) => s3dOutput(args, { cwd: host.folder }),
    health: () => admin<Health>('/health'),
    code: () => admin<CodeStatus>('/code'),
    readAll: async (from?: InitHost) => {
      for (const at of objects.keys()) await read(at, from);
    },
    newDisks: async (...names: string[]) => {
      const paths = names.map((name) => join(directory, name));
      for (const path of paths) await mkdir(path);
      return paths;
    },
    underLoad: async (work: () => Promise<void>) => {
      const done = new AbortController();
      const load = async (): Promise<void> => {
        for (let turn = 0; !done.signal.aborted; turn++) {
          await (turn % 4 === 0 ? write() : read(turn % objects.length));
          await sleep(100);
        }
      };
      await Promise.all([load(), work().finally(() => done.abort())]);
    },
  };
}

test('one disk becomes four and six, and survives what health says', async () => {
  const { store, host, s3d, health, code, readAll, newDisks, underLoad } = await oneDisk();
  await s3d('admin', 'jobs', 'pause', 'recode');
  await underLoad(async () => {
    expect(await s3d('disk', 'add', ...(await newDisks('b', 'c', 'd')))).toContain('the code 2+2');
    expect((await code()).former).toEqual([{ data: 1, parity: 0 }]);
    await expect.poll(async () => (await health()).protection?.may_fail.databases, patience).toBe(1);
  });
  const { protection } = await health();
  expect(protection?.may_fail.nodes).toBe(0);
  expect(protection?.weaker_code?.objects).toBeGreaterThanOrEqual(8);
  expect(await s3d('admin', 'health')).toMatch(/objects \(.+\) still have the code 1\+0/);

  await s3d('admin', 'jobs', 'resume', 'recode');
  await underLoad(async () => {
    await expect.poll(async () => (await health()).protection?.may_fail.nodes, patience).toBe(2);
    expect(await s3d('disk', 'add', ...(await newDisks('e', 'f')))).toContain('the code 4+2');
  });
  expect(await code()).toMatchObject({ former: [{ data: 2, parity: 2 }], recode: null });
  expect((await health()).protection).not.toHaveProperty('weaker_code');

  await store.killAll();
  await rename(host.disks[0]!, `${host.disks[0]}.lost`);
  await store.start();
  await readAll();
});

test('the only disk is swapped by adding another and removing it', async () => {
  const { store, host, s3d, code, readAll, newDisks, underLoad } = await oneDisk();
  await underLoad(async () => {
    expect(await s3d('disk', 'add', ...(await newDisks('b')))).toContain('the code 1+1');
    await expect.poll(async () => (await code()).recode?.versions, patience).toBeGreaterThan(0);
    expect(await s3d('disk', 'remove', host.disks[0]!)).toContain('you can unmount it');
  });
  expect((await code()).code).toEqual({ data: 1, parity: 0 });
  await store.killAll();
  await rm(host.disks[0]!, { recursive: true });
  await store.start();
  await readAll();
});

test('a machine with added disks and replicas becomes a cluster, which survives the loss of that machine', async () => {
  const { store, host, s3d, health, code, write, readAll, newDisks, underLoad } = await oneDisk();
  await s3d('disk', 'add', ...(await newDisks('b', 'c')));
  await expect.poll(async () => (await health()).protection?.may_fail.databases, patience).toBe(1);
  const others = await store.addHosts(2);
  await store.kill(host.name, 'SIGTERM');
  await store.start();
  await underLoad(async () => {
    await store.start(others);
    await expect.poll(async () => (await health()).protection?.may_fail.hosts, patience).toBe(1);
  });
  expect((await code()).code).toEqual({ data: 3, parity: 2 });

  await store.kill(host.name);
  await expect.poll(() => write(others[0]).then(() => true), patience).toBe(true);
  await readAll(others[1]);
  const former = await runS3d(['-config', 's3d.toml.before-cluster'], { cwd: host.folder, limitMs: 60_000 });
  expect(former.stderr).toContain('start it with the config of the cluster');
});
