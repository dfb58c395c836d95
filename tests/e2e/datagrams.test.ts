/** HTTP/3 between two hosts whose links have different MTUs. Each host is a network namespace. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { certificate, clusterId, secret } from '../../transport/testing/rig.ts';
import { run } from '../campaign/network/ip.ts';
import { NamespaceNetwork } from '../campaign/network/namespace_network.ts';
import type { Cut } from '../campaign/network/test_network.ts';
import { installDebian } from './programs.ts';

const script = join(import.meta.dirname, '../../transport/testing/child_process.ts');
const [server, client] = [1, 2];
const narrowLink: Cut[] = [
  [server, client, 'large'],
  [client, server, 'large'],
];

beforeAll(() => installDebian(['iproute2']));

test.each([
  { name: 'Ethernet', mtus: [1500, 1500], cuts: [], isJumbo: false },
  { name: 'jumbo frames', mtus: [9000, 9000], cuts: [], isJumbo: true },
  { name: 'jumbo frames at the server only', mtus: [9000, 1500], cuts: [], isJumbo: false },
  { name: 'jumbo frames at the client only', mtus: [1500, 9000], cuts: [], isJumbo: false },
  { name: 'jumbo frames around a narrow link', mtus: [9000, 9000], cuts: narrowLink, isJumbo: false },
  { name: 'Ethernet around a narrow link', mtus: [1500, 1500], cuts: narrowLink, isJumbo: false },
])('HTTP/3 sends whole datagrams that fit $name', async ({ mtus, cuts, isJumbo }) => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-datagrams-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const network = await NamespaceNetwork.open(2);
  onTestFinished(() => network.close());
  for (const [i, mtu] of mtus.entries()) await network.setMtu(i + 1, mtu);
  await network.cut(cuts);
  const file = join(directory, 'options.json');
  const address = { driver: 'http3', host: network.address(server), port: 7000 };
  await writeFile(
    file,
    JSON.stringify({ ...address, clusterId, secret: secret.toString('hex'), tls: certificate }),
  );
  const on = (host: number, ...command: string[]): [string, string[]] => {
    const [program = '', ...args] = [...network.prefix(host), ...command];
    return [program, args];
  };
  const child = spawn(...on(server, process.execPath, script, 'serve', file), {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child, 'message');

  await run(...on(client, process.execPath, script, 'transfer', file));

  for (const host of [server, client]) {
    expect(await run(...on(host, 'nstat', '-asz', 'IpFragCreates'))).toMatch(/IpFragCreates +0 /);
    const links = await run(...on(host, 'ip', '-json', '-stats', 'link', 'show', 'type', 'veth'));
    const [{ stats64 }] = JSON.parse(links) as [{ stats64: { tx: { bytes: number; packets: number } } }];
    expect(stats64.tx.bytes / stats64.tx.packets > 3000).toBe(isJumbo);
  }
});
