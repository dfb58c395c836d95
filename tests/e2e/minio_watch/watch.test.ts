/** MinIO's clients watch changes: beside a real MinIO, through other gateways and threads, and while a gateway dies. */
import { spawn } from 'node:child_process';
import { mkdir, mkdtempDisposable, readdir, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from 'minio';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { Cluster } from '../../harness/cluster.ts';
import { startSource } from '../../harness/migration/sources.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfigOptions } from '../../harness/test_config.ts';
import { venv } from '../install_clients.ts';
import { installConda } from '../programs.ts';

interface Store {
  readonly url: string;
  readonly keys: typeof testKeys;
  readonly region?: string;
}

interface EventRecord {
  readonly eventName: string;
  readonly s3: { readonly object: Record<string, unknown> & { readonly key: string } };
}

const patience = { timeout: 60_000, interval: 100 };
const api = '[minio]\napi = true';
const stack = new AsyncDisposableStack();
let mc: string;
let home: string;

beforeAll(async () => {
  mc = await installConda('mc', 'minio-client', { ignoresPath: true });
  home = stack.use(await mkdtempDisposable(join(tmpdir(), 's3d-watch-'))).path;
}, 300_000);
afterAll(() => stack.disposeAsync());

function clientOf({ url, keys, region = 'us-east-1' }: Store): Client {
  const { hostname: endPoint, port } = new URL(url);
  const secrets = { accessKey: keys.accessKeyId, secretKey: keys.secretAccessKey };
  return new Client({
    endPoint,
    port: Number(port),
    useSSL: false,
    region,
    ...secrets,
    retryOptions: { disableRetry: true },
  });
}

/** Starts a program for which the alias `it` is the store. */
function start({ url, keys }: Store, program: string, ...args: string[]): Disposable & { output: string } {
  const env = { HOME: home, MC_HOST_it: url.replace('//', `//${keys.accessKeyId}:${keys.secretAccessKey}@`) };
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
  const running = { output: '', [Symbol.dispose]: () => void child.kill('SIGKILL') };
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (running.output += text));
  return running;
}

/** No client tells when its watch has begun, so this writes until all have seen something. */
async function warmUp(writer: Client, bucket: string, seen: () => boolean): Promise<void> {
  await vi.waitUntil(async () => {
    await writer.putObject(bucket, 'ready', '');
    return seen();
  }, patience);
}

function listen(store: Store, bucket: string): Disposable & { records: EventRecord[] } {
  const poller = clientOf(store).listenBucketNotification(bucket, '', '', [
    's3:ObjectCreated:*',
    's3:ObjectRemoved:*',
  ]);
  const records: EventRecord[] = [];
  poller.on('notification', (record) => records.push(record as EventRecord));
  // An error shows as records that are missing, and the end of each store causes one.
  poller.on('error', () => undefined);
  return { records, [Symbol.dispose]: () => poller.stop() };
}

async function startOne(options: TestConfigOptions): Promise<Store & { server: ServerProcess }> {
  const config = await writeTestConfig({ region: 'us-east-1', extra: api, ...options });
  stack.defer(() => config.remove());
  const logFile = join(config.directory, 'server.log');
  const server = await ServerProcess.start({ name: 'store', args: ['-config', config.file], logFile });
  stack.defer(async () => {
    await server.kill('SIGKILL');
  });
  return { url: server.url, keys: testKeys, server };
}

/** Writes 200 objects through all writers, and checks that each of three clients sees each object once. */
async function expectAllSeen(reader: Store, writers: readonly Store[]): Promise<void> {
  const clients = writers.map(clientOf);
  const [first = clientOf(reader)] = clients;
  await first.makeBucket('many');
  const { accessKeyId, secretAccessKey } = reader.keys;
  const script = join(import.meta.dirname, 'listen.py');
  using js = listen(reader, 'many');
  using all = start(reader, mc, 'watch', '--json', 'it');
  using python = start(
    reader,
    join(venv, 'bin/python'),
    script,
    new URL(reader.url).host,
    accessKeyId,
    secretAccessKey,
    'many',
  );
  const outputs = (): string[] => [
    js.records.map(({ s3 }) => s3.object.key).join(),
    all.output,
    python.output,
  ];
  await warmUp(first, 'many', () => outputs().every((text) => text.includes('ready')));
  const keys = Array.from({ length: 200 }, (_, at) => `key-${at}`);
  await mapConcurrently([...keys.entries()], 8, ([at, key]) =>
    (clients[at % clients.length] ?? first).putObject('many', key, 'x'),
  );
  keys.sort();
  await vi.waitFor(() => {
    for (const text of outputs()) expect(text.match(/key-\d+/g)?.sort()).toEqual(keys);
  }, patience);
}

describe('the filesystem backend with two threads', () => {
  let store: Awaited<ReturnType<typeof startOne>>;
  beforeAll(async () => {
    store = await startOne({ nodes: 0, databases: 0, top: 'tls = false\ngateways = 2' });
  }, 120_000);

  it('sends the records that MinIO sends', async () => {
    await using minio = await startSource('minio');
    const recordsOf = async (side: Store): Promise<object[]> => {
      const client = clientOf(side);
      await client.makeBucket('odd');
      using watch = listen(side, 'odd');
      await warmUp(client, 'odd', () => watch.records.length > 0);
      const records = (): EventRecord[] => watch.records.filter(({ s3 }) => s3.object.key !== 'ready');
      const steps = [
        ...['a b+c%41/é&<.txt', 'x%2Fy', '"q"\\😀?#'].map(
          (key) => () =>
            client.putObject('odd', key, 'abc', 3, { 'content-type': 'text/plain', 'my-note': 'n' }),
        ),
        () => client.copyObject('odd', 'copy', '/odd/ready'),
        () => client.removeObject('odd', 'copy'),
        async () => {
          await client.setBucketVersioning('odd', { Status: 'Enabled' });
          await client.removeObject('odd', 'x%2Fy');
        },
      ];
      for (const [at, step] of steps.entries()) {
        await step();
        await vi.waitUntil(() => records().length > at, patience);
      }
      return records().map((record) => {
        const { key, size = 0, eTag, versionId, userMetadata } = record.s3.object;
        const isPut = record.eventName.endsWith(':Put');
        const fields = [Object.keys(record), Object.keys(record.s3)];
        return {
          fields,
          event: record.eventName,
          key,
          size,
          eTag,
          hasVersion: versionId !== undefined,
          ...(isPut && { userMetadata }),
        };
      });
    };
    expect(await recordsOf(store)).toEqual(await recordsOf({ ...minio, region: testRegion }));
  });

  it('shows every write to mc, Python and JavaScript', () => expectAllSeen(store, [store]));

  it('stops at once while it is watched, and mc says so', async () => {
    using watch = start(store, mc, 'watch', 'it/many');
    await warmUp(clientOf(store), 'many', () => watch.output.includes('ready'));
    expect(await store.server.kill('SIGTERM')).toMatchObject({ code: 0 });
    await vi.waitFor(() => expect(watch.output).toContain('unexpected EOF'), patience);
  });
});

it('shows every write on PostgreSQL with two threads', async () => {
  const store = await startOne({
    nodes: 3,
    rs: { data: 2, parity: 1 },
    databases: 'postgres',
    top: 'tls = false\ngateways = 2',
  });
  await expectAllSeen(store, [store]);
  await store.server.kill('SIGKILL');
});

describe('a cluster of three gateways', () => {
  let cluster: Cluster;
  const gateway = (id: number): Store => ({ url: cluster.endpoint(id).url, keys: testKeys });
  beforeAll(async () => {
    const config = await writeTestConfig({
      nodes: 3,
      rs: { data: 1, parity: 1 },
      databases: 1,
      region: 'us-east-1',
      top: 'tls = false',
      extra: api,
    });
    stack.defer(() => config.remove());
    cluster = await Cluster.start(config.file);
    stack.defer(() => cluster.killAll());
  }, 300_000);

  it('shows the writes of the others', () => expectAllSeen(gateway(0), [gateway(1), gateway(2)]));

  it('keeps a mirror current, also of new buckets and of a gateway that dies', async () => {
    const target = join(home, 'mirror');
    await mkdir(target);
    const [writer, dying] = [clientOf(gateway(1)), clientOf(gateway(2))];
    using mirror = start(gateway(0), mc, 'mirror', '--watch', '--remove', '--overwrite', 'it', target);
    const files = (bucket: string): Promise<string[]> =>
      readdir(join(target, bucket)).catch(() => [mirror.output]);
    await vi.waitFor(async () => expect(await files('many')).toHaveLength(201), patience);
    await warmUp(writer, 'many', () => mirror.output.split('many/ready`').length > 5);
    await writer.makeBucket('later');
    await writer.putObject('later', 'a b+é', 'first');
    await writer.removeObject('many', 'key-0');
    await dying.putObject('later', 'last', 'last');
    await cluster.kill('node-2');
    await vi.waitFor(async () => {
      expect(await files('later')).toEqual(['a b+é', 'last']);
      expect(await files('many')).toHaveLength(200);
      expect(await readFile(join(target, 'later/last'), 'utf8')).toBe('last');
    }, patience);
  });
});
