import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { succeed } from '../campaign/cluster/s3_calls.ts';
import { Load } from '../campaign/losses/load.ts';
import { healthOf, unreadiness, votersOf } from '../campaign/losses/store_checks.ts';
import { InitStore, type InitHost } from '../harness/init_store.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { Random } from '../sim/random.ts';

let store: InitStore;
let load: Load;
let a: InitHost, b: InitHost, c: InitHost;

beforeAll(async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-recover-hosts-'));
  store = new InitStore({ directory, logDirectory: directory }, { hosts: 3, disks: 1 });
  [a, b, c] = store.hosts as [InitHost, InitHost, InitHost];
  load = new Load(store, new Random(1));
  await store.init();
  await store.start();
  return async () => {
    await store.close();
    await rm(directory, { recursive: true });
  };
});

async function recover(hosts: readonly InitHost[], ...flags: string[]): Promise<Record<string, unknown>[]> {
  const runs = await Promise.all(
    hosts.map((host) => store.recover(host, '-yes', '-json', '-wait', '2m', ...flags)),
  );
  for (const { code, stdout, stderr } of runs) expect(code, stdout + stderr).toBe(0);
  return runs.map(({ stdout }) => JSON.parse(stdout) as Record<string, unknown>);
}

async function expectEverything(voters: number): Promise<void> {
  await expect.poll(async () => votersOf(await healthOf(store))).toBe(voters);
  expect([...(await load.verify()), ...store.unexpected]).toEqual([]);
}

test('three hosts come back from the loss of all replicas', async () => {
  await expect.poll(() => unreadiness(store)).toBeUndefined();
  await load.setUp();
  const storedMs = Date.now();
  const archivedMs = async (): Promise<number> =>
    Date.now() - 3000 - ((await healthOf(store)).archives?.[0]?.lag_s ?? Infinity) * 1000;
  await expect.poll(archivedMs).toBeGreaterThan(storedMs);
  await store.killAll();
  await rm(join(a.folder, 'db'), { recursive: true });
  for (const host of [b, c]) await store.loseSystemDisk(host);

  store.spawn(a);
  await expect.poll(() => readFile(store.logFileOf(a.name), 'utf8')).toContain("run 's3d recover'");
  await store.killAll();

  const unconfirmed = await Promise.all([
    store.recover(a, '-yes'),
    store.recover(b, '-yes'),
    store.recover(c),
  ]);
  for (const { stderr } of unconfirmed) expect(stderr).toContain('add -yes');
  expect([await readdir(join(a.folder, 'db')), await readdir(b.folder)]).toEqual([['node-1'], []]);

  const results = await recover([a, b, c]);
  for (const result of results)
    expect(result).toMatchObject({
      source: 'archive',
      database: results[0]?.['database'],
      unreadable: { count: 0 },
    });
  await store.start();
  await expectEverything(3);
});

test('one host goes on alone, and the others come in later', async () => {
  await store.killAll();
  await store.loseSystemDisk(a);
  const [alone] = await recover([c], '-without', `${a.name},${b.name}`);
  expect(String(alone?.['warnings'])).toMatch(/may hold a newer state.*second store/);
  await store.start([c]);
  expect(await recover([a])).toMatchObject([{ source: 'cluster', database: alone?.['database'] }]);
  await store.start([a, b]);
  await expectEverything(3);
  expect(await readdir(join(b.folder, 'db/node-2/damaged-000001'))).toContain('log');
});

test('a backup on one host takes all three back to its state', async () => {
  await s3dOutput(['admin', 'db', 'backup', 'metadata.backup'], { cwd: b.folder });
  await succeed(store.caller(a), { method: 'PUT', path: '/plain/later' });
  await store.killAll();
  const results = await Promise.all([recover([a, c]), recover([b], '-backup', 'metadata.backup')]);
  for (const result of results.flat())
    expect(result).toMatchObject({ source: 'backup', built_on: b.name, unreadable: { count: 0 } });
  await store.start();
  await expectEverything(3);
  for (const host of store.hosts)
    expect((await store.caller(host).call({ method: 'GET', path: '/plain/later' })).status).toBe(404);
});
