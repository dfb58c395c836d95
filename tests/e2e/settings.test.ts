import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, mkdir, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { otherKeys, writeTestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { askAdmin } from '../harness/cluster_status.ts';

const Bucket = 'settings';
const patience = { timeout: 60_000, interval: 250 };
const put = (s3: S3Client, Key: string, Body: Buffer) => s3.send(new PutObjectCommand({ Bucket, Key, Body }));

async function holds(s3: S3Client, Key: string, content: Buffer): Promise<boolean> {
  const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key }));
  return content.equals((await Body?.transformToByteArray()) ?? new Uint8Array());
}

test('settings reach every gateway, and health tells writes from reads', async () => {
  const config = await writeTestConfig({ nodes: 3, databases: 1, rs: { data: 2, parity: 1 } });
  onTestFinished(() => config.remove());
  const cluster = await Cluster.start(config.file);
  onTestFinished(() => cluster.stop('SIGKILL'));
  const gateway = (id: number) => ({ url: cluster.nodes.get(id)?.url ?? '', caFile: cluster.caFile });
  const admin = (...words: string[]) => runS3d(['admin', 'config', ...words, '-config', config.file]);
  const logOf = (id: number) => readFile(join(config.basePath, 'logs', `node-${id}.log`), 'utf8');
  const [first, second] = [awsSdk(gateway(0)), awsSdk(gateway(1))];
  await first.send(new CreateBucketCommand({ Bucket }));
  const content = randomBytes(11_000_000);
  for (const size of ['64KiB', '8MiB']) {
    expect((await admin('set', 'objects.chunk_size', size)).stdout).toBe(
      `objects.chunk_size = "${size}"  # set at run time\n`,
    );
    await put(first, size, content);
  }

  await admin(
    'set',
    'objects.max_object_size=6MiB',
    `logging.rules=[{bucket="${Bucket}", prefix="loud/", level="bodies"}]`,
  );
  await expect
    .poll(() => logOf(0), patience)
    .toContain('"subject":{"config":{"objects.max_object_size":"6MiB"');
  await expect
    .poll(() => logOf(1), patience)
    .toContain('"key":"objects.max_object_size","from":"0","to":"6MiB"');
  const tooLarge = { name: 'EntityTooLarge' };
  await expect(put(second, 'big', content)).rejects.toMatchObject(tooLarge);
  await expect(
    new Upload({ client: second, params: { Bucket, Key: 'big', Body: content } }).done(),
  ).rejects.toMatchObject(tooLarge);
  await put(second, 'loud/a', Buffer.from('hello'));
  await expect.poll(() => logOf(1), patience).toContain('"requestBody":{"text":"hello"');
  expect((await admin('set', 'gc.ratio=nan')).stderr).toContain('gc.ratio: invalid input');
  expect((await admin('unset', 'objects.max_object_size')).stdout).toBe('objects.max_object_size = "0"\n');

  const health = (path: string, auth: string | null = null) => askAdmin(gateway(0), { path, auth });
  const plain = { status: 200, body: { status: 'ok' } };
  await expect.poll(() => health('/health/write'), patience).toEqual(plain);
  for (const auth of [null, 'no:body', `${otherKeys.accessKeyId}:${otherKeys.secretAccessKey}`]) {
    await expect.poll(() => health('/health', auth), patience).toEqual(plain);
  }
  await cluster.nodes.get(2)?.kill('SIGKILL');
  await expect.poll(async () => (await health('/health/write')).status, patience).toBe(503);
  await expect
    .poll(() => askAdmin(gateway(0), { path: '/health' }), patience)
    .toMatchObject({
      status: 200,
      body: {
        writable: false,
        write_obstacles: ['2 shard nodes are up and have space; writing needs 3'],
        disks: [
          { name: 'node 0', free_bytes: expect.any(Number) as number },
          {},
          { free_bytes: null },
          { name: 'db 1', full: false },
        ],
        replication: [{ id: 1, role: 'leader', lag_entries: 0 }],
        repair: { audit: { halted: false } },
      },
    });
  const reader = awsSdk({ ...gateway(1), attempts: attemptsUnderFaults });
  for (const size of ['64KiB', '8MiB']) expect(await holds(reader, size, content)).toBe(true);
});

test.each([
  { backend: 'filesystem', nodes: 0, databases: 0, folders: ['state', 'users'] },
  { backend: 'distributed', nodes: 5, databases: 1, folders: ['db'] },
])(
  'the metadata of the $backend backend moves to another disk, with its settings',
  async ({ folders, ...shape }) => {
    const config = await writeTestConfig(shape);
    onTestFinished(() => config.remove());
    const args = ['-config', config.file];
    const start = async () => {
      const server = await ServerProcess.start({ name: 's3d', args, logFile: join(config.directory, 'log') });
      onTestFinished(async () => {
        await server.kill('SIGKILL');
      });
      const gateway = { url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem') };
      return { server, gateway, s3: awsSdk(gateway) };
    };
    const before = await start();
    await before.s3.send(new CreateBucketCommand({ Bucket }));
    await put(before.s3, 'kept', Buffer.from('content'));
    await runS3d(['admin', 'config', 'set', 'objects.max_object_size=4B', ...args]);
    await before.server.kill('SIGKILL');

    const fast = join(config.directory, 'fast');
    await appendFile(
      config.file,
      `\n[metadata]\npath = "${fast}"\nblock_cache = "1MiB"\nrow_cache = "0"\n[gc]\ninterval = "1s"`,
    );
    expect((await runS3d(args)).stderr).toContain(`move it to ${fast}`);
    expect(existsSync(fast)).toBe(false);
    await mkdir(fast);
    for (const folder of folders) await rename(join(config.basePath, folder), join(fast, folder));

    const { s3, gateway } = await start();
    expect(await holds(s3, 'kept', Buffer.from('content'))).toBe(true);
    await expect(put(s3, 'new', Buffer.alloc(5))).rejects.toMatchObject({ name: 'EntityTooLarge' });
    await put(s3, 'new', Buffer.alloc(4));
    expect((await askAdmin(gateway, { path: '/health' })).body).toMatchObject({ writable: true });
    expect(folders.filter((folder) => existsSync(join(config.basePath, folder)))).toEqual([]);
  },
);
