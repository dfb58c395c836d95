import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { ServerHosts } from '../harness/server_hosts.ts';
import { HostsClient, patience } from '../harness/server_hosts_client.ts';

let hosts: ServerHosts;
let client: HostsClient;
let first: string[];
let longer: string[];

beforeAll(async () => {
  hosts = await ServerHosts.open(4);
  client = new HostsClient(hosts);
  first = [`http://host{1...3}${hosts.disks}/data1`];
  longer = [...first, `http://host{3...4}${hosts.disks}/data2`];
  return () => hosts.close();
});

async function restart(host: number, words: readonly string[]): Promise<void> {
  await hosts.kill(host, 'SIGTERM');
  hosts.start(host, words);
  await client.printed([host], 's3d ready');
}

async function untilNodes(host: number, names: readonly string[]): Promise<void> {
  const nodes = names.map((name) => ({ host: name, state: 'up' }));
  await expect.poll(() => client.health(host), patience).toMatchObject({ nodes });
}

async function savedHostList(host: number): Promise<string> {
  const names = await readdir(hosts.disksOf(host), { recursive: true });
  const name = names.find((one) => one.endsWith('/hosts.json.copy'));
  return name === undefined ? '' : readFile(join(hosts.disksOf(host), name), 'utf8');
}

test('a new host waits for a host with the longer line, and joins while the others have the old one', async () => {
  for (const host of [1, 2, 3]) hosts.start(host, first);
  await client.printed([1, 2, 3], 's3d ready');
  await client.makeBucket(1);
  for (let count = 0; count < 6; count++) await client.write(1);
  hosts.start(4, longer);
  await client.printed([4], 'host1 has a store and another list of URLs');
  await restart(2, longer);
  await client.underLoad(1, async () => {
    await client.printed([4], 's3d ready');
    await untilNodes(1, ['host1', 'host2', 'host3', 'host4']);
  });
});

test('a host starts again with the line that it had, and takes a further folder with the longer one', async () => {
  // Only a host that has saved the new one as a member can name it at its start. It is first saved as reserved.
  await expect.poll(() => savedHostList(3), patience).toMatch(/^(?!.*reserved).*host4/);
  await restart(3, first);
  expect(hosts.printed(3)).toContain('the store has grown by host4:9000');
  await mkdir(join(hosts.disksOf(3), 'data2'));
  await restart(3, longer);
  await untilNodes(1, ['host1', 'host2', 'host3', 'host4', 'host3']);
  await restart(1, longer);
  await client.untilHostMayFail(4);
  await client.readAll(4);
});

test('that host is replaced by an empty one, whose folders take the same places', async () => {
  await hosts.kill(3);
  const { code, stderr } = await hosts.run(3, ['server', ...first]);
  expect([code, stderr]).toEqual([78, expect.stringContaining('the line lacks host3:9000')]);
  await hosts.wipe(3);
  await restart(3, longer);
  await untilNodes(3, ['host1', 'host2', 'host3', 'host4', 'host3']);
  await client.untilHostMayFail(3);
  await hosts.kill(1);
  await client.write(4);
  await client.readAll(3);
});
