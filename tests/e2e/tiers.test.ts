import * as s3 from '@aws-sdk/client-s3';
import { randomBytes } from 'node:crypto';
import { cp, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { remoteFlags } from '../harness/remote_flags.ts';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';

const Bucket = 'data';
const named = { Bucket, Key: 'large' };
/** The leases of a killed process last for 30 seconds. */
const patiently = { timeout: 180_000, interval: 200 };

async function startStore(
  name: string,
  { nodes = 0, databases = 0 }: { nodes?: number; databases?: number | 'postgres' } = {},
) {
  const extra = '[lifecycle]\ndebug_day = "2s"\n[gc]\ndelay = "1s"\ninterval = "1s"';
  const config = await writeTestConfig({ nodes, databases, extra });
  const start = (): Promise<ServerProcess> =>
    ServerProcess.start({ name, args: ['-config', config.file], logFile: join(config.directory, 'log') });
  let server = await start();
  onTestFinished(async () => {
    await server.kill('SIGTERM');
    await config.remove();
  });
  const endpoint = {
    url: `https://127.0.0.1:${config.port}`,
    caFile: join(config.basePath, 'certs', 'ca.pem'),
  };
  const client = awsSdk({ ...endpoint, attempts: attemptsUnderFaults });
  await client.send(new s3.CreateBucketCommand({ Bucket }));
  const crash = async (): Promise<void> => {
    await server.kill('SIGKILL');
    server = await start();
  };
  const replaceByCopy = async (): Promise<void> => {
    await server.kill('SIGTERM');
    await rename(config.basePath, `${config.basePath}.original`);
    await cp(`${config.basePath}.original`, config.basePath, { recursive: true });
    server = await start();
  };
  return { ...endpoint, config, client, crash, replaceByCopy };
}

test(
  'an object moves to a tier through kill -9, and comes back without an orphan',
  { timeout: 400_000 },
  async () => {
    const [{ client, config, crash }, far] = await Promise.all([startStore('near'), startStore('far')]);
    const admin = (...words: string[]): Promise<string> =>
      s3dOutput(['admin', ...words, '-config', config.file]);
    const objectsAtRemote = async (): Promise<number> => {
      const { Versions = [], DeleteMarkers = [] } = await far.client.send(
        new s3.ListObjectVersionsCommand({ Bucket }),
      );
      return [...Versions, ...DeleteMarkers].filter(({ Key }) => !Key!.includes('s3d-owner')).length;
    };
    await far.client.send(
      new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
    );
    // The limit leaves time for a kill between the first part and the end of the move.
    await admin('remote', 'add', 'far', ...(await remoteFlags(config, far)), '-bandwidth', '2MiB/s');
    await expect(admin('tier', 'add', 'COLD', '-remote', 'far', '-bucket', 'typo')).rejects.toThrow('(409)');
    await admin('tier', 'add', 'COLD', '-remote', 'far', '-bucket', Bucket, '-prefix', 'near');

    const parts = [randomBytes(5 * 1024 ** 2), randomBytes(1024 ** 2)];
    const { UploadId } = await client.send(new s3.CreateMultipartUploadCommand(named));
    const Parts = [];
    for (const [at, Body] of parts.entries()) {
      const { ETag } = await client.send(
        new s3.UploadPartCommand({ ...named, UploadId, PartNumber: at + 1, Body }),
      );
      Parts.push({ PartNumber: at + 1, ETag });
    }
    const { ETag } = await client.send(
      new s3.CompleteMultipartUploadCommand({ ...named, UploadId, MultipartUpload: { Parts } }),
    );
    const expectIntact = async (): Promise<void> => {
      const read = await client.send(new s3.GetObjectCommand(named));
      expect([read.ETag, Buffer.concat(parts).equals(await read.Body!.transformToByteArray())]).toEqual([
        ETag,
        true,
      ]);
    };
    const Transitions = [{ Days: 0, StorageClass: 'COLD' as s3.TransitionStorageClass }];
    const Rules = [{ Status: 'Enabled' as const, Filter: {}, Transitions }];
    await client.send(
      new s3.PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }),
    );

    await expect.poll(objectsAtRemote, patiently).toBeGreaterThan(0);
    await crash();
    await expectIntact();
    await admin('remote', 'set', 'far', '-bandwidth', 'unlimited');
    await expect
      .poll(() => client.send(new s3.HeadObjectCommand(named)), patiently)
      .toMatchObject({ StorageClass: 'COLD' });
    await expect.poll(objectsAtRemote, patiently).toBe(parts.length);
    await expectIntact();
    expect(await admin('tier', 'list')).toMatch(/COLD +far +data\/near\/ +active +1 /);
    expect(await admin('object', 'inspect', Bucket, named.Key)).toMatch(/part 2 +ok .* at remote far/);
    const archive = join(config.directory, 'archive.tar');
    await s3dOutput(['export', Bucket, archive, '-config', config.file]);
    await s3dOutput(['import', 'imported', archive, '-config', config.file]);
    await expect(admin('tier', 'remove', 'COLD')).rejects.toThrow('still holds content');
    await expect(admin('remote', 'remove', 'far')).rejects.toThrow('the tier COLD');

    expect(await admin('tier', 'recall', 'COLD', '-wait')).toContain('everything is back');
    await expect.poll(objectsAtRemote, patiently).toBe(0);
    await expectIntact();
    await client.send(new s3.DeleteBucketLifecycleCommand({ Bucket }));
    await expect.poll(() => admin('tier', 'remove', 'COLD'), patiently).toContain('was removed');
  },
);

test.each([
  ['filesystem', {}],
  ['distributed', { nodes: 5, databases: 1 }],
  ['PostgreSQL', { nodes: 5, databases: 'postgres' as const }],
])(
  'a tier moves to another provider, where a copy of the %s store deletes only after a take-over',
  { timeout: 400_000 },
  async (_, shape) => {
    const [near, far, next] = await Promise.all([
      startStore('near', shape),
      startStore('far'),
      startStore('next'),
    ]);
    const { client, config } = near;
    const admin = async (...words: string[]): Promise<string> => {
      const { code, stdout, stderr } = await runS3d(['admin', ...words, '-config', config.file]);
      return `exit ${code}: ${stdout}${stderr}`;
    };
    const keysAt = async (store: typeof far): Promise<string[]> =>
      (await store.client.send(new s3.ListObjectsV2Command({ Bucket }))).Contents!.map(({ Key }) => Key!);
    await far.client.send(
      new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
    );
    await admin('remote', 'add', 'far', ...(await remoteFlags(config, far)));
    await admin('tier', 'add', 'COLD', '-remote', 'far', '-bucket', Bucket);
    await client.send(new s3.PutObjectCommand({ ...named, Body: randomBytes(200_000) }));
    const Transitions = [{ Days: 0, StorageClass: 'COLD' as s3.TransitionStorageClass }];
    const Rules = [{ Status: 'Enabled' as const, Filter: {}, Transitions }];
    await client.send(
      new s3.PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }),
    );
    await expect.poll(() => admin('tier', 'list'), patiently).toMatch(/active +1 .* ok\n$/);

    expect(await admin('remote', 'set', 'far', ...(await remoteFlags(config, next)))).toContain(
      'test failed',
    );
    expect(await admin('tier', 'check', 'COLD')).toMatch(/^exit 1: .*damaged.*"data\/large"/s);
    expect(await admin('remote', 'test', 'far')).toMatch(/^exit 1: tier COLD/);
    expect(await admin('health')).toContain("content in 1 tier can't be read");
    for (const Key of await keysAt(far)) {
      const { Body } = await far.client.send(new s3.GetObjectCommand({ Bucket, Key }));
      await next.client.send(
        new s3.PutObjectCommand({ Bucket, Key, Body: await Body!.transformToByteArray() }),
      );
    }
    expect(await admin('tier', 'check', 'COLD')).toMatch(/^exit 0: tier COLD: ok/);
    await expect.poll(() => admin('health'), patiently).not.toMatch(/\btier\b/);

    await near.replaceByCopy();
    expect(await admin('tier', 'recall', 'COLD', '-wait')).toContain('everything is back');
    expect(await admin('health')).toContain("doesn't own 1 tier");
    expect(await admin('tier', 'list')).toContain('were copied or moved');
    expect(await keysAt(next)).toHaveLength(2);
    expect(await admin('tier', 'take-over', 'COLD')).toMatch(/^exit 0/);
    await expect.poll(() => keysAt(next), patiently).toEqual([expect.stringContaining('s3d-owner')]);
  },
);
