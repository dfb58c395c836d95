import { cp, mkdir, rm } from 'node:fs/promises';
import { IAM } from '@aws-sdk/client-iam';
import { expect, test } from 'vitest';
import { FolderServer, rootKey } from '../../harness/folder_server.ts';

const Bucket = 'photos';

/** Returns the statuses of a user's reads in the console, whose policy allows them only from this machine. */
async function consoleReads(server: FolderServer, forwardedFor: string): Promise<number[]> {
  const url = `http://127.0.0.1:${server.port + 1000}/console`;
  const endpoint = `http://127.0.0.1:${server.port}`;
  const iam = new IAM({ endpoint, region: 'us-east-1', credentials: { ...rootKey }, maxAttempts: 1 });
  const UserName = `from-${forwardedFor}`;
  const Condition = { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } };
  const Statement = [{ Effect: 'Allow', Action: 's3:*', Resource: 'arn:aws:s3:::*', Condition }];
  await iam.createUser({ UserName });
  await iam.putUserPolicy({
    UserName,
    PolicyName: 'local',
    PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  const { AccessKey: key } = await iam.createAccessKey({ UserName });
  const login = await fetch(`${url}/session`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'x-csrf-token': 'none' },
    body: JSON.stringify({ access_key_id: key?.AccessKeyId, secret_access_key: key?.SecretAccessKey }),
  });
  const { csrf_token: token } = (await login.json()) as { csrf_token: string };
  const cookie = login.headers.get('set-cookie')?.split(';')[0] ?? '';
  const headers = { cookie, 'x-csrf-token': token, 'x-forwarded-for': forwardedFor };
  const paths = [`s3?target=/${Bucket}`, `content?bucket=${Bucket}&key=a`, `zip?bucket=${Bucket}`];
  return Promise.all(paths.map(async (path) => (await fetch(`${url}/${path}`, { headers })).status));
}

test('an existing store changes only by the command, which first lists the effects', async () => {
  await using server = await FolderServer.create();
  await server.start(['data']);
  expect(await server.start(['data'], { S3D_DIALECT: 'minio' })).toMatch(/dialect aws: .*dialect set minio/);
  await server.client().createBucket({ Bucket, ACL: 'public-read' });
  const set = (...flags: string[]) => server.run(['admin', 'dialect', 'set', 'minio', ...flags]);

  const anonymous = async () =>
    (await fetch(`http://127.0.0.1:${server.port}/${Bucket}`, { method: 'HEAD' })).status;
  const refused = await set();
  expect(refused.stdout).toMatch(/closes: buckets whose ACL for everybody.*\n +photos\n/);
  expect(refused.stderr).toContain('stays as it is; -yes');
  expect(await anonymous()).toBe(200);
  expect((await set('-yes')).stdout).toContain('every gateway uses the dialect minio');
  expect(await anonymous()).toBe(403);
  expect(JSON.parse((await server.run(['admin', 'health', '-json'])).stdout)).toMatchObject({
    dialect: 'minio',
  });

  await server.client().putObject({ Bucket, Key: 'a', Body: 'a' });
  expect(await consoleReads(server, '127.0.0.2')).toEqual([200, 200, 200]);
  expect(await consoleReads(server, '203.0.113.9')).toEqual([403, 403, 403]);
  await server.client().deleteObject({ Bucket, Key: 'a' });

  // A copy of the stopped store is its backup. It has the dialect, and no folder that brings a deleted bucket back.
  await mkdir(server.path('data', Bucket));
  await server.client().deleteBucket({ Bucket });
  await server.stop();
  await cp(server.path('data'), server.path('copy'), { recursive: true });
  expect(await server.start(['copy'])).toMatch(/dialect minio$/m);
  expect((await server.client().listBuckets()).Buckets).toEqual([]);
});

test('a store on several disks keeps its first dialect through a crash and a recovery', async () => {
  await using server = await FolderServer.create();
  const disks = ['disk1', 'disk2', 'disk3', 'disk4'];
  expect(await server.start(disks, { S3D_DIALECT: 'minio' })).toContain('dialect minio');
  await server.client().createBucket({ Bucket });
  await server.client().createBucket({ Bucket: 'deleted' });
  await mkdir(server.path('disk3/deleted'));
  await server.client().deleteBucket({ Bucket: 'deleted' });
  await server.stop('SIGKILL');
  for (const disk of ['disk1', 'disk2']) await rm(server.path(disk, '.s3d.sys/db'), { recursive: true });
  expect(await server.run(['recover', '-yes', '-disks', disks.join()], server.env)).toMatchObject({
    code: 0,
  });
  await server.start(disks);
  expect((await server.run(['admin', 'dialect'])).stdout).toBe('minio\n');
  expect((await server.client().listBuckets()).Buckets).toMatchObject([{ Name: Bucket }]);
});
