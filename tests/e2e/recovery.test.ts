import { appendFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  ListObjectsV2Command,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterEach, expect, test } from 'vitest';
import { openStore } from '../../provision/database/archive_target.ts';
import { DatabaseAdmin } from '../../server/database/database_admin.ts';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { quietMoment } from '../../s3db/testing/quiet_moment.ts';
import { Cluster } from '../harness/cluster.ts';
import { askAdmin } from '../harness/cluster_status.ts';
import { ServerProcess } from '../harness/server_process.ts';
import {
  testKeys,
  writeTestConfig,
  type TestConfig,
  type TestConfigOptions,
} from '../harness/test_config.ts';
import { Random } from '../sim/random.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { putRandom, sha256OfObject } from './clients/objects.ts';
import { startFilesystem } from './servers.ts';

const bucket = 'recovered';
const patience = { timeout: 60_000, interval: 200 };

/** SHA-256 of each object by its key. */
type Objects = Map<string, string>;

let config: TestConfig;
const cleanUps: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function configure(options: TestConfigOptions): Promise<void> {
  config = await writeTestConfig(options);
  cleanUps.push(() => config.remove());
}

async function start(args: readonly string[], readyLine = /^s3d ready (\S+)$/): Promise<ServerProcess> {
  const logFile = join(config.directory, 'server.log');
  const server = await ServerProcess.start({
    name: args.join(' '),
    args: [...args, '-config', config.file],
    logFile,
    readyLine,
  });
  cleanUps.push(() => server.kill('SIGKILL'));
  return server;
}

function startArchiver(): Promise<ServerProcess> {
  return start(['admin', 'db', 'archive'], /^the archive is up to date at (\S+)$/);
}

/** Runs `s3d admin db`. Resolves with its output, or rejects with it if the command fails. */
async function admin(...args: readonly string[]): Promise<string> {
  const { code, output } = await runInProcess(['admin', 'db', ...args, '-config', config.file]);
  if (code !== 0) throw new Error(output);
  return output.trimEnd();
}

function clientOf({ url }: ServerProcess, attempts = 1): S3Client {
  return awsSdk({ url, caFile: join(config.basePath, 'certs', 'ca.pem'), attempts });
}

async function now(): Promise<string> {
  return new Date(await quietMoment()).toISOString();
}

async function readObjects(s3: S3Client): Promise<Objects> {
  const { Contents = [] } = await s3.send(new ListObjectsV2Command({ Bucket: bucket }));
  const objects: Objects = new Map();
  for (const { Key: key = '' } of Contents) objects.set(key, await sha256OfObject(s3, { bucket, key }));
  return objects;
}

async function changeOne(
  s3: S3Client,
  { objects, random }: { objects: Objects; random: Random },
): Promise<void> {
  const key = `key-${random.between(0, 5)}`;
  if (objects.has(key) && random.chance(0.4)) {
    await s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: key }));
    objects.delete(key);
  } else objects.set(key, await putRandom(s3, { bucket, key, sizeBytes: random.between(1, 200_000) }));
}

test('at ten random moments, a restore gives the objects of that moment byte for byte', async () => {
  const extra = '[archive]\ntarget = "archive"\ninterval = "100ms"\nbase_interval = "1s"\nwindow = "2h"';
  await configure({ nodes: 3, databases: 1, rs: { data: 2, parity: 1 }, extra });
  const random = new Random(Number(process.env['SEED'] ?? 1));
  // Later starts give the empty database the dialect aws, which a restore must replace.
  const text = await readFile(config.file, 'utf8');
  await writeFile(config.file, `initial_dialect = "minio"\n${text}`);
  let server = await start(['-backend', 'distributed']);
  await writeFile(config.file, text);
  const dialect = async () => (await runInProcess(['admin', 'dialect', '-config', config.file])).output;
  const startEmpty = async (): Promise<void> => {
    await server.kill('SIGTERM');
    await rm(join(config.basePath, 'db'), { recursive: true });
    server = await start(['-backend', 'distributed']);
  };
  const s3 = clientOf(server);
  await s3.send(new CreateBucketCommand({ Bucket: bucket }));
  let archiver = await startArchiver();
  expect(archiver.stdout[0]).toContain('[archive] window is 2h, but [gc] delay is 1h');

  const objects: Objects = new Map();
  const moments: { time: string; objects: Objects }[] = [];
  for (let step = 0; step < 60; step++) {
    if (step === 20) await archiver.kill('SIGKILL');
    if (step === 40) archiver = await startArchiver();
    await changeOne(s3, { objects, random });
    moments.push({ time: await now(), objects: new Map(objects) });
  }
  for (const key of objects.keys()) await s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: key }));
  expect(await archiver.kill('SIGTERM')).toMatchObject({ code: 0 });
  expect(await admin('archive', '-list')).toMatch(/^can be restored: \S+ to \S+ \(chain 1\)$/);
  await expect(admin('restore', '-to', 'latest')).rejects.toThrow('the database is not empty');

  for (let round = 0; round < 10; round++) {
    const moment = moments.splice(random.between(0, moments.length - 1), 1)[0]!;
    await startEmpty();
    await expect(admin('restore', '-to', await now())).rejects.toThrow("can't be restored");
    if (round > 0)
      await expect(admin('restore', '-to', moment.time)).rejects.toThrow('the history before the restore');
    await admin('restore', '--to', moment.time, ...(round > 0 ? ['-again'] : []));
    expect(await readObjects(clientOf(server, attemptsUnderFaults)), moment.time).toEqual(moment.objects);
    expect(await dialect()).toMatch(/^minio\n/);
  }
  await expect(admin('archive', '-once')).rejects.toThrow('archive it to a new directory or prefix');
  expect(await admin('archive', join(config.directory, 'next'), '-once')).toContain('can be restored');

  const backup = join(config.directory, 'backup');
  await admin('backup', backup);
  await startEmpty();
  expect(await dialect()).toMatch(/^aws\n/);
  await admin('restore', backup);
  expect(await dialect()).toMatch(/^minio\n/);
}, 600_000);

test('an archive in a bucket of the store itself gets a warning, and is not counted', async () => {
  await configure({ nodes: 1, databases: 1, rs: { data: 1, parity: 0 } });
  const server = await start(['-backend', 'distributed']);
  await clientOf(server).send(new CreateBucketCommand({ Bucket: bucket }));
  await appendFile(
    config.file,
    `\n[archive]\ntarget = "${server.url}/${bucket}/site"\nca_file = "certs/ca.pem"\n` +
      `access_key_id = "${testKeys.accessKeyId}"\nsecret_access_key = "${testKeys.secretAccessKey}"\n`,
  );
  expect(await admin('archive', '-once')).toContain('is in this store');
  const caFile = join(config.basePath, 'certs', 'ca.pem');
  expect((await askAdmin({ url: server.url, caFile }, { path: '/health' })).body).toMatchObject({
    archives: [],
  });
});

test('an archive in the bucket of a second s3d has no gap after the leader is killed', async () => {
  const many = await writeTestConfig({ nodes: 0, databases: 0 });
  cleanUps.push(() => many.remove());
  // More keys than one page of a listing has. A served directory has them without a thousand uploads.
  await mkdir(join(many.directory, 'keys'));
  for (let i = 0; i < 1001; i++) await writeFile(join(many.directory, 'keys', String(i)), '');
  const vault = await startFilesystem(`[[buckets]]\nname = "many"\npathname = "${many.directory}"`);
  cleanUps.push(() => vault.stop());
  const [{ url, caFile }] = vault.endpoints;
  await configure({ nodes: 1, databases: 3, rs: { data: 1, parity: 0 } });
  await appendFile(
    config.file,
    `\n[archive]\ntarget = "${url}/vault/site/one"\nca_file = "${caFile}"\ninterval = "200ms"\n` +
      `access_key_id = "${testKeys.accessKeyId}"\nsecret_access_key = "${testKeys.secretAccessKey}"\n`,
  );
  const cluster = await Cluster.start(config.file);
  cleanUps.push(() => cluster.stop('SIGKILL'));
  expect(await (await openStore(cluster.config, [`${url}/many/keys`])).list()).toHaveLength(1001);
  await expect(admin('archive', '-once')).rejects.toThrow('answered 404 NoSuchBucket');
  await awsSdk({ url, caFile }).send(new CreateBucketCommand({ Bucket: 'vault' }));
  const archiver = await startArchiver();

  const s3 = clientOf(cluster.nodes.get(0)!, attemptsUnderFaults);
  const put = async (key: string): Promise<[string, string]> => [
    key,
    await putRandom(s3, { bucket, key, sizeBytes: 100_000 }),
  ];
  await s3.send(new CreateBucketCommand({ Bucket: bucket }));
  // The same name doesn't make it the same bucket.
  await s3.send(new CreateBucketCommand({ Bucket: 'vault' }));
  expect(await admin('archive', '-once', `${url}/vault/site/two`)).not.toContain('is in this store');
  const before = await put('before');
  const database = await DatabaseAdmin.open(cluster.config);
  cleanUps.push(() => database.close());
  await cluster.databases.get((await database.leader()).id)!.kill('SIGKILL');
  const after = await put('after');
  const time = await now();
  await put('after');
  await s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: 'before' }));
  const end = await now();
  await expect.poll(() => admin('verify', '-to', end), patience).toContain('can be restored');
  await archiver.kill('SIGKILL');
  expect(await admin('archive', '-list')).toMatch(/^can be restored: \S+ to \S+ \(chain 1\)$/);

  await cluster.stop('SIGKILL');
  await rm(join(config.basePath, 'db'), { recursive: true });
  await Promise.all(cluster.config.db.map(({ id }) => cluster.startDatabase(id)));
  await admin('restore', '-to', time);
  expect(await readObjects(clientOf(await cluster.startNode(0), attemptsUnderFaults))).toEqual(
    new Map([before, after]),
  );

  const store = await openStore(cluster.config, []);
  const part = (await store.list()).find((name) => name.endsWith('.rows'))!;
  await store.delete(part);
  await expect(admin('verify', '-to', time)).rejects.toThrow(`${part} is missing`);
});

test('the archiver and the restore follow a delay that was set at run time', async () => {
  const extra = '[archive]\ntarget = "archive"\nbase_interval = "1s"';
  await configure({ nodes: 1, databases: 1, rs: { data: 1, parity: 0 }, extra });
  await start(['-backend', 'distributed']);
  await admin('archive', '-once');
  const firstPeriod = async (): Promise<string> =>
    (await admin('archive', '-once')).replace(/^.*restored: (\S+).*$/s, '$1');
  const from = await firstPeriod();
  const set = await runInProcess(['admin', 'config', 'set', 'gc.delay=1ms', '-config', config.file]);
  expect(set.output).toContain('gc.delay = "1ms"');
  await expect.poll(firstPeriod, patience).not.toBe(from);
  expect(await admin('verify', '-to', 'latest')).toContain('is longer ago than [gc] delay (1ms)');
});
