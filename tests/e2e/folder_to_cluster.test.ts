import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ServerHosts } from '../harness/server_hosts.ts';
import { HostsClient, patience } from '../harness/server_hosts_client.ts';

async function oneFolder() {
  const hosts = await ServerHosts.open(3);
  onTestFinished(() => hosts.close());
  const client = new HostsClient(hosts);
  const extra = join(hosts.disks, '../extra.toml');
  await writeFile(extra, '[gc]\nepoch = "8s"\ndelay = "5s"\n');
  hosts.env = { ...hosts.env, S3D_EXTRA_CONFIG: extra };
  const restart = async (host: number, ...words: readonly string[]): Promise<void> => {
    await hosts.kill(host, 'SIGTERM');
    hosts.start(host, words);
    await client.printed([host], 's3d ready');
  };
  await restart(1, `${hosts.disks}/data1`);
  await client.makeBucket(1);
  for (let count = 0; count < 15; count++) await client.write(1);
  const files = async (): Promise<string[]> =>
    (await readdir(join(hosts.disksOf(1), 'data1/.s3d.sys/fs'), { recursive: true })).filter(
      (name) => name.length > 64,
    );
  return { hosts, client, restart, files };
}

test('one folder becomes four disks, six, and three hosts, and outlives the first host', async () => {
  const { hosts, client, restart, files } = await oneFolder();
  for (const [count, code] of [
    [4, '2+2'],
    [6, '4+2'],
  ] as const) {
    for (let disk = 2; disk <= count; disk++)
      await mkdir(join(hosts.disksOf(1), `data${disk}`), { recursive: true });
    await restart(1, `${hosts.disks}/data{1...${count}}`);
    await client.underLoad(1, async () => {
      await expect
        .poll(() => client.health(1), patience)
        .toMatchObject({ verdict: 'good', protection: { may_fail: { nodes: 2, databases: 1 } } });
      await expect.poll(files, patience).toEqual([]);
    });
    expect((await hosts.run(1, ['admin', 'code', 'status'])).stdout).toContain(`get the code ${code}`);
  }
  const line = [`http://host1${hosts.disks}/data{1...6}`, `http://host{2...3}${hosts.disks}/data{1...2}`];
  await Promise.all([1, 2, 3].map((host) => restart(host, ...line)));
  await client.underLoad(1, () => client.untilHostMayFail(1));
  await hosts.kill(1);
  await client.readAll(2);
  await client.write(3);
}, 600_000);

test('one folder becomes three hosts at once, and each of them serves its files', async () => {
  const { hosts, client, restart, files } = await oneFolder();
  const line = `http://host{1...3}${hosts.disks}/data1`;
  await hosts.run(1, ['admin', 'jobs', 'pause', 'gc']);
  await Promise.all([1, 2, 3].map((host) => restart(host, line)));
  await hosts.run(1, ['admin', 'jobs', 'pause', 'recode']);
  await client.readAll(2);
  expect(await files()).toHaveLength(10);
  for (const job of ['recode', 'gc']) await hosts.run(1, ['admin', 'jobs', 'resume', job]);
  await client.underLoad(3, () => client.untilHostMayFail(3));
  await expect.poll(files, patience).toEqual([]);
  await hosts.kill(1);
  await client.readAll(2);
  await client.write(3);
}, 400_000);

test('no mistyped line converts one folder', async () => {
  const { hosts, client, restart } = await oneFolder();
  await hosts.kill(1, 'SIGTERM');
  const own = join(hosts.disksOf(1), 'data1/.s3d.sys');
  const state = async () => [await readdir(own), await readFile(join(own, 'store.json'), 'utf8')];
  const before = await state();
  await mkdir(join(hosts.disksOf(1), 'filled/notes'), { recursive: true });
  const others = `http://host{2...3}${hosts.disks}/data1`;
  const urls = (...folders: string[]) => folders.map((folder) => `http://host1${hosts.disks}/${folder}`);
  for (const [words, text] of [
    [[...urls('data1'), `http://absent{1...2}${hosts.disks}/data1`], 'waiting for the new hosts'],
    [[...urls('dta1'), others], 'waiting for the other hosts'],
  ] as const) {
    hosts.start(1, words);
    await client.printed([1], text);
    await hosts.kill(1);
  }
  for (const [folder, text] of [
    ['filled', 'has other files'],
    ['data2', "doesn't exist"],
  ] as const)
    expect((await hosts.run(1, ['server', ...urls('data1', folder), others])).stderr).toContain(text);
  expect(await state()).toEqual(before);
  await restart(1, `${hosts.disks}/data1`);
  await client.readAll(1);
}, 400_000);
