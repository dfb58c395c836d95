import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { ServerHosts } from '../harness/server_hosts.ts';
import { HostsClient } from '../harness/server_hosts_client.ts';

const all = [1, 2, 3];
let hosts: ServerHosts;
let client: HostsClient;
let folders: string[];
let line: string[];

beforeAll(async () => {
  hosts = await ServerHosts.open(all.length);
  client = new HostsClient(hosts);
  folders = [`${hosts.disks}/data{1...4}`];
  line = [`http://host1${folders[0]}`, `http://host{2...3}${hosts.disks}/data{1...2}`];
  return () => hosts.close();
});

async function restart(host: number, words: readonly string[]): Promise<void> {
  await hosts.kill(host);
  hosts.start(host, words);
  await client.printed([host], 's3d ready');
}

test('a line whose hosts never appear leaves the machine as it was', async () => {
  await restart(1, folders);
  await client.makeBucket(1);
  for (let count = 0; count < 9; count++) await client.write(1);
  await hosts.kill(1);
  const storeFile = () => readFile(join(hosts.disksOf(1), 'data1/.s3d.sys/store.json'), 'utf8');
  const before = await storeFile();
  hosts.start(1, [line[0]!, `http://absent{1...2}${hosts.disks}/data{1...2}`]);
  await client.printed([1], "waiting for the new hosts (absent1: it doesn't answer");
  await restart(1, folders);
  await client.readAll(1);
  expect(await storeFile()).toBe(before);
  await hosts.kill(1);
  await cp(hosts.disksOf(1), `${hosts.disksOf(1)}.old`, { recursive: true });
});

test('a host with used folders is refused, and one that starts first waits for the machine', async () => {
  hosts.start(2, line);
  await client.printed([2], "host1 doesn't answer");
  await hosts.kill(2);
  hosts.start(1, line);
  const notes = join(hosts.disksOf(3), 'data2/notes');
  await mkdir(join(notes, '..'));
  await writeFile(notes, '');
  const { code, stderr } = await hosts.run(3, ['server', ...line]);
  expect([code, stderr]).toEqual([78, expect.stringContaining('data2 has other files')]);
  expect(await readdir(hosts.disksOf(3), { recursive: true })).not.toContain('data1/.s3d.sys/store.json');
  await rm(notes);
});

test('four disks become three hosts, and no request fails', async () => {
  for (const host of [2, 3]) hosts.start(host, line);
  await client.printed([1], 's3d ready');
  await client.underLoad(1, async () => {
    await client.printed([2], 'the store has admitted host2');
    await restart(2, line);
    await client.printed([3], 's3d ready');
    await client.untilHostMayFail(1);
  });
}, 300_000);

test('everything is read and written without the first host, also after a restart of the others', async () => {
  await hosts.kill(1);
  await client.readAll(2);
  await client.write(3);
  for (const host of [2, 3]) await hosts.kill(host);
  const old = hosts.env['MINIO_ROOT_PASSWORD'] ?? '';
  hosts.env = { ...hosts.env, MINIO_ROOT_PASSWORD: 'the second password', MINIO_ROOT_PASSWORD_OLD: old };
  for (const host of [3, 2]) hosts.start(host, line);
  await client.printed([2, 3], 's3d ready');
  await client.write(2);
  await client.readAll(3);
});

test('the first host refuses its former line, and one that renames a host', async () => {
  const alone = await hosts.run(1, ['server', ...folders]);
  expect([alone.code, alone.stderr]).toEqual([78, expect.stringContaining('these are disks of a cluster')]);
  const renamed = await hosts.run(1, [
    'server',
    line[0]!,
    ...['absent1', 'host3'].map((name) => `http://${name}${hosts.disks}/data{1...2}`),
  ]);
  expect([renamed.code, renamed.stderr]).toEqual([78, expect.stringContaining('the line lacks host2:9000')]);
});

test('disks from before the growth are not served, whether the other hosts answer or not', async () => {
  const disks = hosts.disksOf(1);
  await rename(disks, `${disks}.new`);
  await rename(`${disks}.old`, disks);
  const env = { MINIO_ROOT_PASSWORD_OLD: 'the first password' };
  const refusal = async () => (await hosts.run(1, ['server', ...line], env)).stderr;
  const remembered = await refusal();
  expect(remembered).toContain('are copies from before the store grew');
  // A container that is made again has forgotten the growth, so only the other hosts know of it.
  for (const file of /run: rm (.*)/.exec(remembered)![1]!.split(' ')) await rm(file);
  expect(await refusal()).toContain('a copy from before the store grew to host');
  for (const host of [2, 3]) await hosts.kill(host);
  hosts.start(1, line);
  await client.printed([1], "host2: it doesn't answer");
  await expect(client.write(1, 1)).rejects.toThrow('ECONNREFUSED');
  await hosts.kill(1);
  await rm(disks, { recursive: true });
  await rename(`${disks}.new`, disks);
  for (const host of [2, 3]) hosts.start(host, line);
});

test('a host that joined is replaced by an empty one, which gets its replica back', async () => {
  await restart(1, line);
  await client.untilHostMayFail(1);
  await hosts.kill(2);
  await hosts.wipe(2);
  await restart(2, line);
  await client.untilHostMayFail(2);
}, 300_000);

test('after the loss of the first host and of one more replica, the others recover the store', async () => {
  for (const host of all) await hosts.kill(host, 'SIGTERM');
  await hosts.wipe(1);
  for (const disk of ['data1', 'data2'])
    await rm(join(hosts.disksOf(2), disk, '.s3d.sys/db'), { recursive: true, force: true });
  const recover = ['recover', '-disks', line.join(), '-without', 'host1', '-yes'];
  expect(await Promise.all([2, 3].map((host) => hosts.run(host, recover)))).toMatchObject([
    { code: 0 },
    { code: 0 },
  ]);
  for (const host of all) hosts.start(host, line);
  await client.printed(all, 's3d ready');
  await client.readAll(1);
  expect(await hosts.run(1, ['admin', 'audit', 'resume'])).toMatchObject({ code: 0 });
  await client.untilHostMayFail(1);
}, 300_000);
