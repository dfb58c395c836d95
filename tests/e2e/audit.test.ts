import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import type { Endpoint } from '../harness/endpoint.ts';
import { putRandom, sha256OfObject } from './clients/objects.ts';
import { clusterStatus } from '../harness/cluster_status.ts';
import { s3dOutput } from '../harness/run_s3d.ts';

const bucket = 'audited';
/** For what the audit does, which runs every five seconds. */
const patience = { timeout: 60_000, interval: 200 };

/** Each backend runs in one process, whose metadata is in these directories. */
const stores = [
  { backend: 'filesystem', nodes: 0, databases: 0, metadata: ['state', 'archive.s3d'], orphansOfObject: 1 },
  { backend: 'distributed', nodes: 5, databases: 1, metadata: ['db'], orphansOfObject: 5 },
];

describe.each(stores)('an operator decides about content without metadata: $backend', (store) => {
  const { backend, metadata, orphansOfObject } = store;
  let config: TestConfig;
  let server: ServerProcess;

  const start = async (): Promise<void> => {
    server = await ServerProcess.start({
      name: backend,
      args: ['-backend', backend, '-config', config.file],
      logFile: join(config.directory, 'server.log'),
    });
  };
  const endpoint = (): Endpoint => ({ url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem') });
  const s3 = (): ReturnType<typeof awsSdk> => awsSdk({ ...endpoint(), attempts: attemptsUnderFaults });
  const admin = (...args: string[]) => s3dOutput(['admin', ...args, '-config', config.file]);
  const audit = async () => {
    const { repair } = await clusterStatus(endpoint());
    if (repair === null) throw new Error('the metadata database does not answer');
    return repair.audit;
  };

  beforeAll(async () => {
    config = await writeTestConfig(store);
    await start();
  });
  afterAll(async () => {
    await server.kill('SIGTERM');
    await config.remove();
  });

  test('nothing is deleted before resume and approve, and then only what no metadata names', async () => {
    // The first audit links the empty stores to this metadata.
    await expect.poll(async () => (await audit()).finished, patience).not.toBeNull();
    await s3().send(new CreateBucketCommand({ Bucket: bucket }));
    for (const key of ['a', 'b', 'c']) await putRandom(s3(), { bucket, key, sizeBytes: 10_000 });
    await server.kill('SIGTERM');
    for (const name of metadata) await rm(join(config.basePath, name), { recursive: true });
    await start();

    await expect.poll(async () => (await audit()).halted, patience).toBe(true);
    expect(JSON.parse(await admin('audit', 'status'))).toMatchObject({ halted: true });
    await expect(admin('audit', 'approve')).rejects.toThrow('nothing to approve while the audit is halted');
    await s3().send(new CreateBucketCommand({ Bucket: bucket }));
    const sha256 = await putRandom(s3(), { bucket, key: 'new', sizeBytes: 10_000 });

    expect(await admin('audit', 'resume')).toContain('the audit goes on');
    const orphans = async (): Promise<number> =>
      (await audit()).asking.reduce((sum, asking) => sum + asking.orphans, 0);
    await expect.poll(orphans, patience).toBe(3 * orphansOfObject);
    expect(await audit()).toMatchObject({ halted: false, deleted: 0 });

    expect(await admin('audit', 'approve')).toContain('the next audit deletes');
    await expect.poll(async () => (await audit()).deleted, patience).toBe(3 * orphansOfObject);
    expect((await audit()).asking).toEqual([]);
    expect(await sha256OfObject(s3(), { bucket, key: 'new' })).toBe(sha256);
  });
});
