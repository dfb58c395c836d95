import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, rmdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  GetObjectCommand,
  PutBucketLifecycleConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { freeSpaceOf } from '../../base/files/free_space.ts';
import { createVersioned, Site } from '../harness/replication/site.ts';

const mib = 1024 ** 2;
const Key = 'k';
const Body = randomBytes(12 * mib);
const patiently = { timeout: 120_000, interval: 500 };

async function expectIntact({ s3 }: Site, buckets: readonly string[]): Promise<void> {
  for (const Bucket of buckets) {
    const read = await s3.send(new GetObjectCommand({ Bucket, Key }));
    expect(Body.equals(await read.Body!.transformToByteArray()), Bucket).toBe(true);
  }
}

test.skipIf(process.getuid?.() !== 0).each([
  { backend: 'filesystem', nodes: 0, databases: 0 },
  { backend: 'distributed', nodes: 5, databases: 1 },
])(
  'a migration, replication and a recall wait for space on the $backend backend (needs root)',
  { timeout: 400_000 },
  async ({ nodes, databases }) => {
    await using cleanup = new AsyncDisposableStack();
    const parent = cleanup.adopt(await mkdtemp(join(tmpdir(), 's3d-full-')), rmdir);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1200m', 's3d-test', parent]);
    cleanup.defer(() => void execFileSync('umount', ['--lazy', parent]));
    await using near = await Site.open({ nodes, databases, parent, extra: '[lifecycle]\ndebug_day = "2s"' });
    await using far = await Site.open({ nodes: 0, databases: 0 });
    await near.remote('add', { ...far.endpoint, name: 'far' });
    await far.remote('add', { ...near.endpoint, name: 'near' });
    for (const bucket of ['moved', 'copied', 'tiered']) await createVersioned(far.s3, bucket);
    for (const bucket of ['copied', 'tiered']) await createVersioned(near.s3, bucket);
    await far.replicate('copied', 'near');

    await near.admin('jobs', 'pause', 'migration');
    await near.admin('tier', 'add', 'GLACIER', '-remote', 'far', '-bucket', 'tiered');
    await near.s3.send(new PutObjectCommand({ Bucket: 'tiered', Key, Body }));
    await near.s3.send(
      new PutBucketLifecycleConfigurationCommand({
        Bucket: 'tiered',
        LifecycleConfiguration: {
          Rules: [{ Status: 'Enabled', Filter: {}, Transitions: [{ Days: 0, StorageClass: 'GLACIER' }] }],
        },
      }),
    );
    await expect.poll(() => near.admin('tier', 'list'), patiently).toMatch(/active +1 /);
    await far.s3.send(new PutObjectCommand({ Bucket: 'moved', Key, Body }));
    await near.admin('migrate', 'start', 'far', '-bucket', 'moved');
    await expectIntact(near, ['moved']);

    // What stays free is less than the reserve of either backend.
    const filler = join(parent, 'filler');
    execFileSync('fallocate', ['--length', String((await freeSpaceOf(parent)) - 56 * mib), filler]);
    await far.s3.send(new PutObjectCommand({ Bucket: 'copied', Key, Body }));
    await expect
      .poll(() => far.route('copied'), patiently)
      .toMatchObject({ backlog: 1, last_error: expect.any(String) as string });
    await near.admin('jobs', 'resume', 'migration');
    await near.admin('tier', 'recall', 'GLACIER');
    await expect.poll(() => near.admin('migrate', 'status', '-json'), patiently).toMatch(/"error": ?"/);
    await expect.poll(() => near.admin('tier', 'list', '-json'), patiently).toMatch(/"last_error": ?"/);
    await expect(near.admin('migrate', 'finish')).rejects.toThrow(/verif/);
    await expectIntact(near, ['moved', 'tiered']);

    await rm(filler);
    await expect.poll(() => far.route('copied'), patiently).toMatchObject({ backlog: 0 });
    await near.admin('tier', 'recall', 'GLACIER', '-wait');
    await near.admin('migrate', 'status', '-wait');
    await near.admin('migrate', 'verify');
    await near.admin('migrate', 'finish');
    await far.kill();
    await expectIntact(near, ['moved', 'copied', 'tiered']);
  },
);
