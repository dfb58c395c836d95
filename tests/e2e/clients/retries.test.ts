/** A client that retries in silence hides faults of the store, so each must fail at a single error. */
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ListBucketsCommand } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { TestAuthority } from '../../../transport/testing/certificates.ts';
import { aws } from './aws_cli.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { boto3 } from './boto3.ts';
import type { Endpoint } from '../../harness/endpoint.ts';
import { minioJs } from './minio_js.ts';
import { rclone } from './rclone.ts';
import { s3cmd } from './s3cmd.ts';

const listBuckets: Record<string, (endpoint: Endpoint) => Promise<unknown>> = {
  'the AWS SDK': (endpoint) => awsSdk(endpoint).send(new ListBucketsCommand()),
  'aws-cli': (endpoint) => aws(endpoint, 's3', 'ls'),
  boto3: (endpoint) => boto3(endpoint, 's3.list_buckets()'),
  'minio-js': (endpoint) => minioJs(endpoint).listBuckets(),
  rclone: (endpoint) => rclone(endpoint, 'lsd', 's3d:'),
  s3cmd: (endpoint) => s3cmd(endpoint, 'ls'),
};

test.each(Object.entries(listBuckets))('%s fails if only its first request gets a 503', async (_, list) => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-retries-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const { ca, cert, key } = new TestAuthority().issue('localhost');
  const caFile = join(folder, 'ca.pem');
  await writeFile(caFile, String(ca));
  let requests = 0;
  const server = createServer({ cert: String(cert), key: String(key) }, (_request, response) => {
    if (++requests > 1) response.end('<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>');
    else response.writeHead(503).end('<Error><Code>SlowDown</Code><Message>503</Message></Error>');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());

  const url = `https://localhost:${(server.address() as AddressInfo).port}`;
  await expect(list({ url, caFile })).rejects.toThrow('503');
});
