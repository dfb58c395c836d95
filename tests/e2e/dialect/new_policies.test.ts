/** Policies that the differential test doesn't draw, sent through each entrance that MinIO has. */
import { mkdir } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Client } from '../../differential/client.ts';
import { succeeded, type Actor, type Step } from '../../differential/step.ts';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';
import { ServerOnDisks } from '../../harness/migration/server_on_disks.ts';
import { sourceKeys } from '../../harness/migration/sources.ts';

const objects = 'arn:aws:s3:::data/*';
const root: Actor = { kind: 'root', keys: sourceKeys, policies: [] };
const secretKey = 'secret-of-a-user';

function when(operator: string, key: string, ...values: unknown[]): object[] {
  return values.map((value) => ({ Condition: { [operator]: { [key]: value } } }));
}

const [overTls] = when('Bool', 'aws:SecureTransport', 'true');
const notAction = { Action: undefined, NotAction: 's3:GetObject' };
const statements: readonly object[] = [
  notAction,
  { ...notAction, Effect: 'Deny' },
  { NotAction: [] },
  { Resource: undefined, NotResource: objects },
  { Resource: 'arn:minio:kms:::key' },
  { Action: '*' },
  { Action: '*', Resource: undefined },
  { Action: '*', NotResource: objects },
  { Action: '*', ...overTls },
  { Action: ['*', 's3:GetObject'] },
  ...['admin:*', 'admin:Heal', 'admin:Create*', 'admin:InspectData', 'kms:Status', 'kms:Decrypt'].map(
    (Action) => ({ Action, Resource: undefined }),
  ),
  { Action: 'kms:*' },
  { Action: 'admin:*', ...overTls },
  { Action: 'admin:*', ...when('StringEquals', 's3:authType', 'POST')[0] },
  { Action: 'sts:AssumeRoleWithWebIdentity', ...overTls },
  { Principal: { Service: 'logging.s3.amazonaws.com' } },
  ...when('StringNotEquals', 's3:x-amz-server-side-encryption', 'aws:kms', 'none'),
  ...when('StringNotLike', 's3:x-amz-server-side-encryption', 'none'),
  ...when('StringNotEquals', 's3:x-amz-server-side-encryption-customer-algorithm', 'AES256', 'DES'),
  ...when('StringNotEquals', 's3:x-amz-metadata-directive', 'copy'),
  ...when('StringNotEquals', 's3:x-amz-content-sha256', ''),
  ...when('StringLike', 's3:x-amz-copy-source', '/data/*', 'data', '*/a'),
  ...when('StringLike', 'aws:Referer', ['a', 'a']),
  ...when('BinaryEquals', 'aws:Referer', 'YQ==', 'a'),
  ...when('NumericGreaterThan', 'aws:EpochTime', 1, '1', '1.5'),
  ...when(
    'DateGreaterThan',
    'aws:CurrentTime',
    '2020-01-01T00:00:00.5+01:00',
    '2020-01-01',
    '2020-02-30T00:00:00Z',
    '1',
  ),
  ...when('Null', 'aws:Referer', false, 'maybe'),
  ...when('Bool', 'aws:SecureTransport', 'False', 'fALSE'),
  ...when('NotIpAddress', 'aws:SourceIp', 'here'),
  { Condition: { StringEquals: {} } },
  { Resource: [objects, objects] },
];

function request(fields: Partial<Step>): Step {
  return {
    operation: '',
    actor: root,
    signing: 'header',
    method: 'PUT',
    bucket: 'data',
    key: '',
    query: {},
    headers: {},
    body: '',
    ...fields,
  };
}

function admin(operation: string, fields: Partial<Step>): Step {
  return request({ operation, bucket: 'minio', key: `admin/v3/${operation}`, ...fields });
}

function policyOf(...list: object[]): string {
  const Statement = list.map((one) => ({
    Effect: 'Allow',
    Action: 's3:PutObject',
    Resource: objects,
    ...one,
  }));
  return JSON.stringify({ Version: '2012-10-17', Statement });
}

const entrances = {
  user: (...list: object[]) =>
    admin('add-canned-policy', { query: { name: 'own' }, body: policyOf(...list) }),
  bucket: (one: object) => request({ query: { policy: '' }, body: policyOf({ Principal: '*', ...one }) }),
  session: (one: object) =>
    request({
      operation: 'AssumeRole',
      method: 'POST',
      bucket: '',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: String(
        new URLSearchParams({ Action: 'AssumeRole', Version: '2011-06-15', Policy: policyOf(one) }),
      ),
    }),
};

function newKey(one: object): Step {
  return admin('add-service-account', { body: `{"policy":${policyOf(one)}}` });
}

/** Returns statements that make a policy of this size, and of one byte more, as MinIO writes it. */
function around(sizeBytes: number): object[] {
  const rest = sizeBytes - policyOf({ Action: ['s3:PutObject'], Resource: [objects] }).length;
  return [rest, rest + 1].map((length) => ({ Resource: objects + 'x'.repeat(length) }));
}

test('s3d takes the policies that MinIO takes, and the action * allows no more', async () => {
  await using minio = await MinioOnDisks.start({ disks: 1, env: { MINIO_SITE_REGION: '' } });
  const path = `${minio.paths[0]}-s3d`;
  await mkdir(path);
  await using s3d = await ServerOnDisks.on([path]);
  await s3d.start({ S3D_DIALECT: 'minio' });
  await using theirs = new Client(minio.url, 'minio');
  await using ours = new Client(s3d.url, 's3d');
  const compare = async (step: Step): Promise<boolean> => {
    const [expected, actual] = await Promise.all([theirs.send(step), ours.send(step)]);
    const label = `${step.operation} ${decodeURIComponent(step.body).slice(0, 300)}: MinIO ${expected.status}`;
    expect.soft(succeeded(actual), label).toBe(succeeded(expected));
    return succeeded(expected);
  };

  await compare(request({}));
  for (const entrance of Object.values(entrances)) {
    expect(await compare(entrance({}))).toBe(true);
    // The row `anyResource`: only releases after this one accept it.
    expect(succeeded(await ours.send(entrance({ Resource: '*' })))).toBe(true);
    for (const one of statements) await compare(entrance(one));
  }
  for (const one of around(2048)) await compare(entrances.session(one));
  // Only a few, because MinIO seals its answer with Argon2.
  for (const one of [notAction, ...around(4096)]) await compare(newKey(one));

  await compare(entrances.user({ Action: '*' }));
  await compare(
    admin('add-user', {
      query: { accessKey: 'ann' },
      body: JSON.stringify({ secretKey, status: 'enabled' }),
    }),
  );
  await compare(
    admin('set-user-or-group-policy', { query: { policyName: 'own', userOrGroup: 'ann', isGroup: 'false' } }),
  );
  const write = request({
    key: 'a',
    actor: { kind: 'user', keys: { accessKeyId: 'ann', secretAccessKey: secretKey }, policies: [] },
  });
  expect(await compare(write)).toBe(true);
  await compare(entrances.user({}, { Effect: 'Deny', Action: '*', Resource: 'arn:aws:s3:::other/*' }));
  expect(await compare(write)).toBe(false);
  // boto3 signs this path and sends it without the slash, so its signature gives the same listing on MinIO.
  expect(await compare(request({ method: 'GET', bucket: 'data/', signing: 'presigned-v2' }))).toBe(true);
});
