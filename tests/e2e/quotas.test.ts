/** The parts of unfinished uploads in a bucket's usage and its quota. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  PutBucketLifecycleConfigurationCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { awsSdk } from '../harness/aws_sdk.ts';
import { PlainClient } from '../harness/migration/plain_client.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys, writeTestConfig, type TestConfigOptions } from '../harness/test_config.ts';

const mebibyte = 1024 ** 2;
const Bucket = 'data';
const rs = { data: 1, parity: 1 };

test.each<[string, TestConfigOptions]>([
  ['the filesystem backend with threads', { nodes: 0, databases: 0, top: 'gateways = 2' }],
  ['s3db', { nodes: 2, rs, databases: 1 }],
  ['PostgreSQL', { nodes: 2, rs, databases: 'postgres' }],
])('parts are shown, and count for a quota that asks for it, on %s', async (_, options) => {
  const config = await writeTestConfig({ ...options, extra: '[lifecycle]\ndebug_day = "1s"' });
  onTestFinished(() => config.remove());
  const logFile = join(config.directory, 'log');
  const server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  const caFile = join(config.basePath, 'certs/ca.pem');
  const s3 = awsSdk({ url: server.url, caFile });
  const ca = await readFile(caFile, 'utf8');
  await using rest = new PlainClient({ url: `https://127.0.0.1:${config.port + 1000}`, keys: testKeys, ca });
  const read = async (bucket: string, key?: string): Promise<string> =>
    String((await rest.ok('GET', { bucket, ...(key !== undefined && { key }) })).body);
  const quota = async (): Promise<unknown> => JSON.parse(await read('buckets', `${Bucket}/quota`));
  const admin = async (...args: string[]): Promise<void> =>
    expect(await runS3d(['admin', ...args, '-config', config.file])).toMatchObject({ code: 0 });
  const begin = async (Key: string) => {
    const { UploadId } = await s3.send(new CreateMultipartUploadCommand({ Bucket, Key }));
    const upload = { Bucket, Key, UploadId };
    const part = (PartNumber: number, mebibytes: number) =>
      s3.send(new UploadPartCommand({ ...upload, PartNumber, Body: Buffer.alloc(mebibytes * mebibyte) }));
    return { upload, part };
  };

  await s3.send(new CreateBucketCommand({ Bucket }));
  await admin('bucket', 'quota', Bucket, '-max-bytes', '4MiB', '-count-uploads');
  const [done, left] = [await begin('done'), await begin('left')];
  await expect(left.part(1, 5)).rejects.toMatchObject({ name: 'QuotaExceeded' });
  const { ETag } = await done.part(1, 3);
  await left.part(1, 1);
  await expect(left.part(2, 1)).rejects.toMatchObject({ name: 'QuotaExceeded' });
  await expect.poll(quota).toMatchObject({ used_bytes: 0, upload_bytes: 4 * mebibyte, upload_parts: 2 });
  await expect
    .poll(() => read('metrics'))
    .toContain(`s3d_bucket_upload_bytes{bucket="data"} ${4 * mebibyte}`);

  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
  await s3.send(new CompleteMultipartUploadCommand({ ...done.upload, MultipartUpload }));
  await expect.poll(quota).toMatchObject({ used_bytes: 3 * mebibyte, upload_bytes: mebibyte });

  const file = join(config.directory, 'declared.toml');
  await writeFile(file, '[buckets.data]\nquota = { max_bytes = "5MiB", count_uploads = true }');
  await admin('apply', file);
  await left.part(2, 1);
  await expect(left.part(3, 1)).rejects.toMatchObject({ name: 'QuotaExceeded' });

  const abort = { DaysAfterInitiation: 1 };
  const Rules = [{ Status: 'Enabled', Filter: {}, AbortIncompleteMultipartUpload: abort } as const];
  await s3.send(new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }));
  await expect.poll(quota).toMatchObject({ used_bytes: 3 * mebibyte, upload_bytes: 0, upload_parts: 0 });
});
