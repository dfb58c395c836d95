import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freeSpaceOf } from '../../base/files/free_space.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { awsSdk } from '../harness/aws_sdk.ts';

const Bucket = 'full';
const mib = 1024 ** 2;
const patience = { timeout: 120_000, interval: 1000 };

/** Starts five nodes and a database in one process, with one folder of its data on a small file system. */
async function startOn(disk: { readonly folder: string; readonly sizeMib: number }, extra = '') {
  const config = await writeTestConfig({ nodes: 5, databases: 1, extra });
  onTestFinished(() => config.remove());
  const mount = join(config.basePath, disk.folder);
  await mkdir(mount, { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${disk.sizeMib}m`, 's3d-test', mount]);
  onTestFinished(() => void execFileSync('umount', ['--lazy', mount]));
  const logFile = join(config.directory, 'log');
  const start = async (): Promise<ServerProcess> => {
    const started = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
    onTestFinished(async () => {
      await started.kill('SIGKILL');
    });
    return started;
  };
  const server = await start();
  const s3 = awsSdk({ url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem') });
  await s3.send(new CreateBucketCommand({ Bucket }));
  return {
    mount,
    log: () => readFile(logFile, 'utf8'),
    restart: () => server.kill('SIGTERM').then(start),
    /** Resolves with false if the answer is 503. */
    put: (Key: string, Body: Buffer) =>
      s3.send(new PutObjectCommand({ Bucket, Key, Body })).then(
        () => true,
        (error: unknown) => (expect(error).toMatchObject({ name: 'ServiceUnavailable' }), false),
      ),
    get: async (Key: string) =>
      Buffer.from(await (await s3.send(new GetObjectCommand({ Bucket, Key }))).Body!.transformToByteArray()),
    remove: (Key: string) => s3.send(new DeleteObjectCommand({ Bucket, Key })),
  };
}

describe.skipIf(process.getuid?.() !== 0)('space comes back (needs root)', () => {
  test('to full shard nodes, long before [gc] delay has passed', async () => {
    const { put, get, remove, log } = await startOn({ folder: 'shards', sizeMib: 800 });
    const content = randomBytes(4 * mib);
    let count = 0;
    while (await put(`k${count}`, content)) count++;
    expect(count).toBeGreaterThan(10);
    for (let i = 1; i < count; i++) await remove(`k${i}`);
    await expect.poll(() => put('new', content), patience).toBe(true);
    expect((await get('k0')).equals(content)).toBe(true);
    await expect.poll(log, patience).toContain('"restoreFrom":');
  });

  test('to a database that overwrites of inline objects have filled', async () => {
    const store = await startOn({ folder: 'db', sizeMib: 300 }, '[objects]\ninline = "64KiB"');
    const { put, remove } = store;
    const keys = Array.from({ length: 50 }, (_, i) => `k${i}`);
    // 100 rounds are more than the disk holds.
    for (let round = 0; round < 100; round++) {
      const accepted = await Promise.all(keys.map((key) => put(key, randomBytes(60_000))));
      if (accepted.includes(false)) break;
    }
    expect(await freeSpaceOf(store.mount)).toBeGreaterThan(128 * mib);
    for (const key of keys.slice(1)) await remove(key);
    await store.restart();
    await expect.poll(() => put('new', randomBytes(60_000)), patience).toBe(true);
    await expect.poll(() => freeSpaceOf(store.mount), patience).toBeGreaterThan(280 * mib);
    expect(await store.get('k0')).toHaveLength(60_000);
  });
});
