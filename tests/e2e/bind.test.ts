/** A cluster of two hosts that can't bind the names by which they know each other. Each is a network namespace. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { logLines } from '../harness/log_lines.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../harness/test_config.ts';
import { installDebian } from './programs.ts';

const patience = { timeout: 60_000, interval: 200 };

interface Host {
  readonly pid: number;
  /** Arguments of nsenter that run a program on the host. */
  readonly enter: readonly string[];
  readonly run: (...command: readonly string[]) => Promise<string>;
}

/** Creates a host with its own network and hosts file. Its namespaces have no name, and end with their processes. */
async function createHost(hostsFile: string): Promise<Host> {
  const script = 'mount --bind "$0" /etc/hosts && ip link set lo up && echo ready && exec cat';
  const holder = spawn('unshare', ['--net', '--mount', 'sh', '-c', script, hostsFile], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void holder.stdin.end());
  await once(holder.stdout, 'readable');
  expect(String(holder.stdout.read()), 'this test needs the right to create namespaces').toBe('ready\n');
  const pid = Number(holder.pid);
  const enter = ['--target', String(pid), '--net', '--mount'];
  return {
    pid,
    enter,
    run: async (...command) => (await promisify(execFile)('nsenter', [...enter, ...command])).stdout,
  };
}

beforeAll(() => installDebian(['iproute2', 'curl']));

const ipv6 = { bind: '::', network: 'fd00:5::', suffix: ['/64', 'nodad'], otherAddresses: [] };
const ipv4 = { bind: '0.0.0.0', network: '10.5.0.', suffix: ['/24'] };

test.each([
  { ...ipv6, driver: 'http3', via: 'http3' },
  { ...ipv6, driver: 'http2', via: 'http2' },
  { ...ipv6, driver: 'tls', via: 'tls' },
  { ...ipv6, driver: 'webtransport', via: 'webtransport/http3' },
  // QUIC answers from the host's first address, which the peer didn't call.
  { ...ipv4, driver: 'auto', via: 'tls', otherAddresses: [10] },
])('hosts that bind $bind store and read objects with the driver $driver', async (setup) => {
  const { driver, via, bind, network, suffix, otherAddresses } = setup;
  const extra = `[transport]\ndriver = "${driver}"`;
  const config = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 2, parity: 0 }, extra });
  onTestFinished(() => config.remove());
  const path = (name: string): string => join(config.directory, name);
  // The entries are the gateway, the database and two nodes. Host a has keys for all of its own; b gets the flag.
  const places = [
    `"a.test"\nbind = "${bind}"`,
    `"a.test"\nbind = "${bind}"`,
    `"a.test"\nbind = "${bind}"`,
    '"b.test"',
  ];
  const text = await readFile(config.file, 'utf8');
  await writeFile(
    config.file,
    text.replaceAll('"127.0.0.1"', () => places.shift() ?? ''),
  );
  expect(await runS3d(['certs', '-config', config.file])).toMatchObject({ code: 0 });

  // For a, its own name is an address of no interface, as behind NAT. For b, its own name doesn't resolve.
  await writeFile(path('hosts-a'), `${network}99 a.test\n${network}2 b.test\n`);
  await writeFile(path('hosts-b'), `${network}1 a.test\n`);
  const [a, b] = [await createHost(path('hosts-a')), await createHost(path('hosts-b'))];
  await a.run('ip', 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(b.pid));
  for (const [at, host] of [a, b].entries()) {
    const [prefix = '', ...options] = suffix;
    for (const offset of [...otherAddresses, 0]) {
      await host.run(
        'ip',
        'address',
        'add',
        `${network}${offset + at + 1}${prefix}`,
        'dev',
        'eth0',
        ...options,
      );
    }
    await host.run('ip', 'link', 'set', 'eth0', 'up');
  }

  const start = async (host: Host, name: string, flags: readonly string[]): Promise<ServerProcess> => {
    const args = ['-config', config.file, ...flags];
    const server = await ServerProcess.start({
      name,
      prefix: ['nsenter', ...host.enter],
      args,
      logFile: path(`${name}.log`),
    });
    onTestFinished(async () => {
      await server.kill('SIGKILL');
    });
    return server;
  };
  const servers = await Promise.all([
    start(a, 'a', ['-node', '0']),
    start(b, 'b', ['-node', '1', '-host', 'b.test', '-bind', bind]),
  ]);
  const [urlA = '', urlB = ''] = servers.map(({ url }) => url);
  expect([urlA, urlB]).toEqual([`https://a.test:${config.port}`, `https://b.test:${config.port}`]);

  const curl = [
    ...[
      'curl',
      '-sS',
      '--noproxy',
      '*',
      '--max-time',
      '30',
      '--cacert',
      join(config.basePath, 'certs/ca.pem'),
    ],
    ...['--user', `${testKeys.accessKeyId}:${testKeys.secretAccessKey}`],
  ];
  const s3 = [
    ...curl,
    '--aws-sigv4',
    `aws:amz:${testRegion}:s3`,
    '-H',
    'x-amz-content-sha256: UNSIGNED-PAYLOAD',
  ];
  expect(await b.run(...s3, '-X', 'PUT', `${urlA}/photos`)).toBe('');
  // Without parity, writing and reading need both nodes.
  await writeFile(path('object'), 'content '.repeat(50_000));
  await expect.poll(() => b.run(...s3, '-T', path('object'), `${urlA}/photos/a`), patience).toBe('');
  const isRead = async (): Promise<boolean> =>
    (await a.run(...s3, `${urlB}/photos/a`)) === 'content '.repeat(50_000);
  await expect.poll(isRead, patience).toBe(true);
  expect(await a.run(...curl, `https://b.test:${config.port + 1000}/health`)).toContain('"status":"ok"');
  const lines = await logLines(path('a.log'));
  expect(lines).toContainEqual(
    expect.objectContaining({
      operation: 'CreateBucket',
      client: `${network}${(otherAddresses[0] ?? 0) + 2}`,
    }),
  );
  expect(lines).toContainEqual(expect.objectContaining({ msg: 'connected', peer: 'node-1', via }));
});
