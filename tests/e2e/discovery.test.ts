import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, type S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DatabaseAdmin } from '../../server/database/database_admin.ts';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { ClientEndpoint } from '../../s3db/client/client_endpoint.ts';
import { loadConfig } from '../../server/config/load.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { putRandom, sha256OfObject } from './clients/objects.ts';
import { clusterStatus } from '../harness/cluster_status.ts';

// The tests are the steps of one story. Each process has a config and a base path of its own, like a host.

const bucket = 'discovery';
const keys = 'access_key_id = "test-db-key"\nsecret_access_key = "test-db-secret-key"\n';
const patience = { timeout: 120_000, interval: 500 };
const gatewayArgs = ['-node-host', '127.0.0.1'];

let config: TestConfig;
/** The settings that all hosts share, and the tables with which the cluster was founded. */
let common: string;
let founding: string;
const processes = new Map<string, ServerProcess>();
const acknowledged = new Map<string, string>();
const failures: unknown[] = [];
const stopLoad = new AbortController();
let load: Promise<void> | undefined;

const local = (offset: number): string => `127.0.0.1:${config.port + offset}`;
const homeOf = (name: string): string => join(config.directory, name);
const fileOf = (name: string): string => join(homeOf(name), 'cluster.toml');
const logOf = (name: string): Promise<string> => readFile(join(homeOf(name), 'log'), 'utf8');
const seed = (id: number): string => `[discovery]\nseeds = ["${local(20 + id)}"]\n${keys}`;
const endpointOf = (name: string) => ({
  url: processes.get(name)!.url,
  caFile: join(config.basePath, 'certs', 'ca.pem'),
});
const dbTable = (id: number, path = 'db'): string =>
  `[[db]]\nid = ${id}\nhost = "127.0.0.1"\nport = ${config.port + 20 + id}\npath = "${path}"\n${keys}`;
const nodeTable = (id: number, path = 'disk'): string =>
  `[[nodes]]\nid = ${id}\nhost = "127.0.0.1"\nport = ${config.port + 40 + id}\npath = "${path}"\n`;

async function setUpHost(name: string, tables?: string): Promise<void> {
  await mkdir(homeOf(name));
  for (const entry of ['certs', 'cluster.secret']) {
    await cp(join(config.basePath, entry), join(homeOf(name), entry), { recursive: true });
  }
  if (tables === undefined) return;
  await writeFile(fileOf(name), common.replace(config.basePath, homeOf(name)) + tables, { mode: 0o600 });
}

async function start(name: string, args: readonly string[]): Promise<void> {
  const logFile = join(homeOf(name), 'log');
  processes.set(name, await ServerProcess.start({ name, args: ['-config', fileOf(name), ...args], logFile }));
}

/** Runs `s3d admin db` with a config that names only db 1, as a seed. */
async function s3d(args: string[]): Promise<string> {
  const { code, output } = await runInProcess(args);
  expect(code, output).toBe(0);
  return output.trimEnd();
}

function admin(...args: string[]): Promise<string> {
  return s3d(['admin', 'db', ...args, '-config', fileOf('admin')]);
}

const announce = (id: number, ...more: string[]): Promise<string> =>
  admin('join', String(id), '-address', local(20 + id), ...more);
const knownDatabases = async (name: string): Promise<number[]> =>
  (await clusterStatus(endpointOf(name))).db.map(({ id }) => id);

async function writeAndRead(s3: S3Client): Promise<void> {
  for (let i = 0; !stopLoad.signal.aborted; i++) {
    try {
      const key = `key-${i}`;
      acknowledged.set(key, await putRandom(s3, { bucket, key, sizeBytes: 10_000 }));
      expect(await sha256OfObject(s3, { bucket, key })).toBe(acknowledged.get(key));
    } catch (error) {
      failures.push(error);
    }
    await sleep(200);
  }
}

async function expectProgress(): Promise<void> {
  const before = acknowledged.size;
  await expect.poll(() => acknowledged.size, patience).toBeGreaterThan(before + 2);
  expect(failures).toEqual([]);
}

async function expectAllObjects(name: string): Promise<void> {
  const s3 = awsSdk({ ...endpointOf(name), attempts: attemptsUnderFaults });
  for (const [key, sha256] of [...acknowledged])
    expect(await sha256OfObject(s3, { bucket, key })).toBe(sha256);
}

async function readsServedBy(id: number): Promise<number> {
  const database = await DatabaseAdmin.open(await loadConfig(fileOf('admin')));
  try {
    const { port } = database.addresses.find((one) => one.id === id)!;
    const endpoint = new ClientEndpoint(
      (await database.endpoints()).find((one) => one.endpoint.port === port)!,
    );
    const { body } = await endpoint
      .send({ method: 'GET', path: '/metrics', headers: {} }, AbortSignal.timeout(patience.timeout))
      .finally(() => endpoint.close());
    const metrics = Buffer.from(body).toString();
    return Number(/^s3d_db_reads_total\{.*"linearizable".*"ok".*\} (\d+)/m.exec(metrics)?.[1] ?? 0);
  } finally {
    await database.close();
  }
}

beforeAll(async () => {
  config = await writeTestConfig({
    nodes: 0,
    databases: 0,
    rs: { data: 1, parity: 2 },
    extra: '[transport]\ndriver = "http2"',
  });
  common = `${await readFile(config.file, 'utf8')}\n`;
  founding = dbTable(1, 'db{1...3}') + nodeTable(0, 'disk{1...3}');
  await writeFile(config.file, common + founding);
  for (const role of [['-node', '3'], ...['4', '5', '6', '7'].map((id) => ['-db-node', id])]) {
    await s3d(['certs', '-config', config.file, '-host', '127.0.0.1', ...role]);
  }
  await setUpHost('admin', seed(1));
  for (const name of ['db-1', 'db-2', 'db-3', 'gateway']) await setUpHost(name, founding);
  await Promise.all(['1', '2', '3'].map((id) => start(`db-${id}`, ['-db', '-db-node', id])));
  await start('gateway', gatewayArgs);
  // On an overloaded machine, heartbeats come late and requests get 503 for a while.
  const s3 = awsSdk({ ...endpointOf('gateway'), attempts: 8 });
  await s3.send(new CreateBucketCommand({ Bucket: bucket }));
  load = writeAndRead(s3);
});

afterAll(async () => {
  stopLoad.abort();
  await load;
  await Promise.all([...processes.values()].map((server) => server.kill('SIGKILL')));
  await config.remove();
});

test('a shard node joins with one seed', async () => {
  await setUpHost('node-3', seed(2) + nodeTable(3));
  await start('node-3', ['-node', '3', '-port', String(config.port + 1)]);
  await expect
    .poll(() => clusterStatus(endpointOf('gateway')), patience)
    .toMatchObject({ nodes: [0, 1, 2, 3].map((id) => ({ id, state: 'up' })) });
  await expectProgress();
  await expectAllObjects('node-3');
});

test('all database replicas are replaced under load', async () => {
  for (const id of [4, 5, 6]) {
    await announce(id);
    await setUpHost(`db-${id}`, seed(3) + dbTable(id));
    await start(`db-${id}`, ['-db']);
    await expect.poll(() => logOf(`db-${id}`), patience).toContain('is a voter now');
    await admin('transfer', String(id));
    await admin('leave', String(id - 3));
    await expectProgress();
  }
  // The removed replicas still run, with their old views of the cluster.
  for (const name of ['gateway', 'node-3'])
    await expect.poll(() => knownDatabases(name), patience).toEqual([4, 5, 6]);
  await expect.poll(async () => (await admin('status')).match(/^\d/gm), patience).toEqual(['4', '5', '6']);
  for (const id of [1, 2, 3]) await processes.get(`db-${id}`)!.kill('SIGKILL');
  await expectProgress();
});

test('a shard node is replaced by a host that gets its config from a gateway with an outdated one', async () => {
  await processes.get('node-3')!.kill('SIGKILL');
  await setUpHost('successor');
  await s3d([
    'join',
    ...[`https://${local(1000)}`, '-node', '3', '-address', local(44), '-region', testRegion],
    ...['-config', fileOf('successor'), '-base-path', homeOf('successor')],
  ]);
  await start('successor', ['-node', '3', '-port', String(config.port + 2)]);
  await expect
    .poll(() => clusterStatus(endpointOf('gateway')), patience)
    .toMatchObject({ nodes: [{}, {}, {}, { port: config.port + 44, state: 'up' }] });
  await expectProgress();
  await expectAllObjects('successor');
});

test('a replica whose seed is gone founds no cluster, nor does an emptied founder', async () => {
  await setUpHost('db-7', seed(2) + dbTable(7));
  await rm(join(homeOf('db-1'), 'db1'), { recursive: true });
  // With this config, it would need no other replica to found one.
  await writeFile(fileOf('db-1'), common.replace(config.basePath, homeOf('db-1')) + dbTable(1, 'db1'));
  const waiting = Object.entries({
    'db-7': /(no cluster yet: a config with \[discovery\] seeds founds none)/,
    'db-1': /(is not admitted to the cluster yet)/,
  });
  await Promise.all(
    waiting.map(async ([name, readyLine]) => {
      const args = ['-db', '-config', fileOf(name)];
      processes.set(
        name,
        await ServerProcess.start({ name, args, readyLine, logFile: join(homeOf(name), 'log') }),
      );
      expect(processes.get(name)!.stdout).toEqual([]);
    }),
  );
  await processes.get('db-1')!.kill('SIGKILL');
});

test('a read replica takes the reads of the gateways on its host, which go on without it', async () => {
  await announce(7, '-read-replica');
  await expect.poll(() => admin('status'), patience).toMatch(/^7 +read /m);
  await expect.poll(() => readsServedBy(7), patience).toBeGreaterThan(30);
  // These may be the reads of the other gateway, which can learn of the replica first.
  await expect
    .poll(async () => (await clusterStatus(endpointOf('gateway'))).db.at(-1), patience)
    .toMatchObject({ id: 7, read_replica: true });
  expect(await logOf('db-7')).not.toContain('is a voter now');
  await processes.get('db-7')!.kill('SIGKILL');
  await expectProgress();
});

test('a gateway and a replica restart although every replica of their configs is gone', async () => {
  stopLoad.abort();
  await load;
  expect(failures).toEqual([]);
  await Promise.all(['gateway', 'db-5'].map((name) => processes.get(name)!.kill('SIGKILL')));
  await Promise.all([start('gateway', gatewayArgs), start('db-5', ['-db'])]);
  expect(processes.get('gateway')!.stdout.join('\n')).toContain('1 of 3 databases may fail');
  const last = { bucket, key: 'last', sizeBytes: 10_000 };
  const s3 = awsSdk({ ...endpointOf('gateway'), attempts: attemptsUnderFaults });
  acknowledged.set(last.key, await putRandom(s3, last));
  await expectAllObjects('gateway');
});
