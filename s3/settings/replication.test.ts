import { createHash } from 'node:crypto';
import { beforeEach, expect, test, vi } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import type { Backend } from '../../backend/backend.ts';
import { openFixture } from '../../backend/engine/testing/fixture.ts';
import { BackendError } from '../../backend/errors.ts';
import { routesOf } from '../../backend/replication_configuration.ts';
import { alice, bob, createHarness, region, textOf, type Harness } from '../testing/harness.ts';
import { TestRemotes } from '../testing/remotes.ts';

const on = '<Status>Enabled</Status>';
const off = '<Status>Disabled</Status>';
const tag = '<Tag><Key>k</Key><Value>v</Value></Tag>';
const role = '<Role>arn:s3d:remote:::far</Role>';
const ownRemote = `mc-of-${alice.displayName}-0123456789ab`;
const otherRemote = `mc-of-${alice.displayName}-2-0123456789ab`;
const requireFormat = vi.fn(async () => undefined);

let s3: Harness<Backend>;
let caller: Credential;
beforeEach(async () => {
  const remotes = new TestRemotes({});
  const fixture = await openFixture({ region, remotes: () => remotes, requireFormat });
  caller = alice;
  s3 = createHarness({
    backend: fixture.engine,
    credentials: { find: async () => caller },
    adminAccounts: [alice.accountId],
    minioReplication: { status: async () => [], check: async () => undefined },
  });
  for (const name of ['far', ownRemote, otherRemote]) remotes.stores.set(name, s3);
  await send('PUT', '');
  await setVersioning('Enabled');
  return () => fixture.close();
});

/** Returns the error code, or else the body. */
async function send(method: string, query: string, body = ''): Promise<string> {
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const target = `/of-${caller.displayName}${query}`;
  const text = await (await s3.send({ method, target, body, headers, as: caller })).text();
  return textOf(text, 'Code') ?? text;
}

function setVersioning(status: string): Promise<string> {
  return send(
    'PUT',
    '?versioning',
    `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
  );
}

function put(rules: string, roleXml = role): Promise<string> {
  return send(
    'PUT',
    '?replication',
    `<ReplicationConfiguration>${roleXml}${rules}</ReplicationConfiguration>`,
  );
}

function rule(selection: string, { id = 'a', destination = '' } = {}): string {
  return `<Rule><ID>${id}</ID>${on}${selection}<Destination><Bucket>arn:aws:s3:::copy</Bucket>${destination}</Destination></Rule>`;
}

function filter(conditions: string, markers = off): string {
  return `<Priority>1</Priority><Filter>${conditions}</Filter><DeleteMarkerReplication>${markers}</DeleteMarkerReplication>`;
}

test.each([
  rule('<Prefix>a&amp;</Prefix>') + rule('<Prefix>b</Prefix>', { id: 'b' }),
  rule(filter('<Prefix> a</Prefix>', on)),
  rule(filter(tag)).replace(on, off),
  ...[
    '',
    '<Prefix></Prefix>',
    `<And>${tag}</And>`,
    `<And><Prefix></Prefix>${tag}</And>`,
    '<And><Prefix>a</Prefix></And>',
  ].map((conditions) => rule(filter(conditions))),
  rule(`${filter(tag)}<DeleteReplication>${on}</DeleteReplication>`),
  rule(filter(tag), {
    destination: `<ReplicationTime>${off}<Time><Minutes>15</Minutes></Time></ReplicationTime><Metrics>${off}</Metrics>`,
  }),
  rule(
    filter(`<And><Prefix>a</Prefix>${tag}</And>`) +
      `<SourceSelectionCriteria><SseKmsEncryptedObjects>${on}</SseKmsEncryptedObjects><ReplicaModifications>${on}</ReplicaModifications></SourceSelectionCriteria>` +
      `<ExistingObjectReplication>${on}</ExistingObjectReplication>`,
    {
      destination:
        '<StorageClass>COLD</StorageClass><EncryptionConfiguration><ReplicaKmsKeyID>k</ReplicaKmsKeyID></EncryptionConfiguration>',
    },
  ),
])('configuration %# is returned as it was sent', async (rules) => {
  expect(await put(rules)).toBe('');
  expect(await send('GET', '?replication')).toContain(role + rules);
});

test.each([
  ['no rule', '', 'MalformedXML'],
  ['two conditions without And', rule(filter(`<Prefix>a</Prefix>${tag}`)), 'MalformedXML'],
  [
    'a class that no header can carry',
    rule('', { destination: '<StorageClass>a\nb</StorageClass>' }),
    'MalformedXML',
  ],
  ['a filter alone', rule('<Filter/>'), 'InvalidRequest'],
  ['markers with tags', rule(filter(tag, on)), 'InvalidRequest'],
  ['equal priorities', rule(filter('')) + rule(filter(tag), { id: 'b' }), 'InvalidRequest'],
  ['both forms of rules', rule(filter('')) + rule('', { id: 'b' }), 'InvalidRequest'],
  ['overlaps without priorities', rule('<Prefix>a</Prefix>') + rule('', { id: 'b' }), 'InvalidRequest'],
  ['equal IDs', rule('') + rule(''), 'InvalidArgument'],
  ['a path as the bucket', rule('').replace('copy', 'copy/a'), 'InvalidArgument'],
  ['a time limit', rule('', { destination: `<ReplicationTime>${on}</ReplicationTime>` }), 'NotImplemented'],
])('a configuration with %s is refused', async (_, rules, code) => {
  expect(await put(rules)).toBe(code);
});

test('the remote must exist, and all processes must know replication', async () => {
  expect(await put(rule(''), role.replace('far', 'near'))).toBe('InvalidArgument');
  expect(await put(rule(''), '<Role>arn:aws:iam::1:role/far</Role>')).toBe('InvalidArgument');
  requireFormat.mockRejectedValueOnce(new BackendError('ServiceUnavailable', 'an older process runs'));
  expect(await put(rule(''))).toBe('ServiceUnavailable');
  expect(await send('GET', '?replication')).toBe('ReplicationConfigurationNotFoundError');
});

test('a bucket with rules always has versioning', async () => {
  await put(rule(''));
  expect(await setVersioning('Suspended')).toBe('InvalidBucketState');
  await send('DELETE', '?replication');
  expect(await setVersioning('Suspended')).toBe('');
  expect(await put(rule(''))).toBe('InvalidRequest');
});

test("a bucket's owner needs iam:PassRole on the remote, in an administrator's account", async () => {
  const passing = (user: Credential, Resource: string): Credential => {
    const Statement = { Effect: 'Allow', Action: 'iam:PassRole', Resource };
    return { ...user, admin: false, policies: [{ source: 'test', rights: JSON.stringify({ Statement }) }] };
  };
  caller = passing(alice, 'arn:s3d:remote:::near');
  expect(await put(rule(''))).toBe('AccessDenied');
  caller = passing(alice, 'arn:s3d:remote:::far');
  expect(await put(rule(''))).toBe('');

  caller = passing(bob, '*');
  await send('PUT', '');
  await setVersioning('Enabled');
  expect(await put(rule(''))).toBe('AccessDenied');
  caller = bob;
  expect(await put(rule(''))).toBe('');
});

test("MinIO's right to set targets passes only the remote that mc has made for the bucket", async () => {
  const Condition = { StringLike: { 'minio:action': 'admin:*' } };
  const allow = { Effect: 'Allow', Action: 'iam:*', Resource: '*', Condition };
  const putWith = (remote: string, ...Statement: object[]): Promise<string> => {
    const rights = JSON.stringify({ Statement });
    caller = { ...alice, admin: false, policies: [{ source: 'test', rights }] };
    return put(rule('').replace('arn:aws:s3:::', `arn:minio:replication::${remote}:`), '');
  };
  expect([
    await putWith('far', allow),
    await putWith(otherRemote, allow),
    await putWith(ownRemote, { ...allow, Condition: { StringLike: { 'minio:action': 'admin:Get*' } } }),
    await putWith(ownRemote, allow, { Effect: 'Deny', Action: 'iam:PassRole', Resource: '*' }),
    await putWith(ownRemote, allow, { Effect: 'Deny', Action: 'admin:SetBucketTarget', Resource: '*' }),
  ]).toEqual(Array(5).fill('AccessDenied'));
  expect(await putWith(ownRemote, allow)).toBe('');
});

test.each([
  ['s3d', 'aws'],
  ['aws', 's3d'],
  ['aws', 'aws'],
])('a policy with arn:%s:remote applies to a role with arn:%s:remote', async (inPolicy, inRole) => {
  const written = role.replace('s3d', inRole);
  const allow = { Effect: 'Allow', Action: 'iam:PassRole', Resource: `arn:${inPolicy}:remote:::far` };
  const putWith = (...Statement: object[]): Promise<string> => {
    caller = {
      ...alice,
      admin: false,
      policies: [{ source: 'test', rights: JSON.stringify({ Statement }) }],
    };
    return put(rule(''), written);
  };
  expect(await putWith({ ...allow, Resource: '*' }, { ...allow, Effect: 'Deny' })).toBe('AccessDenied');
  expect(await putWith(allow)).toBe('');
  expect(await send('GET', '?replication')).toContain(written);
  const bucket = await s3.backend.headBucket({
    bucket: `of-${alice.displayName}`,
    authorize: () => undefined,
  });
  expect(routesOf(bucket)).toMatchObject([{ remote: 'far' }]);
});
