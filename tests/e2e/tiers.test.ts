import * as s3 from '@aws-sdk/client-s3';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { remoteFlags } from '../harness/remote_flags.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';

const Bucket = 'data';
const named = { Bucket, Key: 'large' };
/** The leases of a killed process last for 30 seconds. */
const patiently = { timeout: 180_000, interval: 200 };

async function startStore(name: string) {
  const extra = '[lifecycle]\ndebug_day = "2s"\n[gc]\ndelay = "1s"\ninterval = "1s"';
  const config = await writeTestConfig({ nodes: 0, databases: 0, extra });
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
  return { ...endpoint, config, client, crash };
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
