/** Access in the dialect `minio`, through S3 and STS. tests/differential compares the same with the real MinIO. */
import { expect, test } from 'vitest';
import { keepPolicy } from '../../auth/policy/minio/documents.ts';
import { prefixPolicy } from '../../auth/policy/prefix_policy.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { accessExplainer } from '../../s3/access/explain.ts';
import { alice, region, textsOf } from '../../s3/testing/harness.ts';
import { problemOf } from '../minio/plan.ts';
import { accountId, allow, document, inline, openGateway } from './testing/gateway.ts';

const objects = 'arn:aws:s3:::data/*';
const denied = 'AccessDenied';
const ofAll = { Principal: '*' };

function deny(Action: string | string[], rest = {}): object {
  return allow(Action, objects, { ...rest, Effect: 'Deny' });
}

async function open() {
  const store = { dialect: dialects.minio };
  const gateway = await openGateway(() => store.dialect);
  const stranger = async (line: string, headers = {}): Promise<number> => {
    const [method = '', target = ''] = line.split(' ');
    const answer = await gateway.harness.send({ method, target, headers, as: null });
    await answer.arrayBuffer();
    return answer.status;
  };
  const putPolicy = (...statements: object[]) =>
    gateway.send(alice, 'PUT /data?policy', { body: document(...statements) });
  const userWith = (text: string) =>
    gateway.addUser('ann', { inlinePolicies: [{ name: 'own', document: text }] });
  return { ...gateway, store, stranger, putPolicy, userWith };
}

test('an ACL is accepted from any writer, and grants nothing, even after a change to aws', async () => {
  const { send, addUser, stranger, store } = await open();
  const ann = await addUser('ann', inline(allow('s3:PutObject', objects)));
  const headers = { 'x-amz-acl': 'public-read-write', 'x-amz-tagging': 'a=1' };
  expect((await send(ann, 'PUT /data/b', { headers })).outcome).toBe('ok');
  expect((await send(alice, 'PUT /open', { headers })).outcome).toBe('ok');
  expect((await send(alice, 'PUT /data/b?acl', { headers })).outcome).toBe('NotImplemented');
  store.dialect = dialects.aws;
  expect([await stranger('GET /data/b'), await stranger('PUT /open/b')]).toEqual([403, 403]);
  await send(alice, 'PUT /data/b', { headers });
  expect(await stranger('GET /data/b')).toBe(200);
  store.dialect = dialects.minio;
  expect(await stranger('GET /data/b')).toBe(403);
});

test("a session's Deny covers versions, and still does after a change to aws", async () => {
  const { assume, outcome, store } = await open();
  const Policy = document(allow('s3:*', objects), deny(['s3:GetObject', 's3:DeleteObject']));
  const session = await assume(alice, { Policy, RoleArn: 'made-up', DurationSeconds: '31536000' });
  await expect(assume(session)).rejects.toThrow(denied);
  for (store.dialect of [dialects.minio, dialects.aws]) {
    expect(await outcome(session, 'GET /data')).toBe('ok');
    expect(await outcome(session, 'GET /data/a?versionId=null')).toBe(denied);
    expect(await outcome(session, 'DELETE /data/a?versionId=null')).toBe(denied);
  }
});

test('a role that exists keeps its trust policy, and a service account gets no session', async () => {
  const { assume, addRole, addUser } = await open();
  await expect(assume(await addUser('ann'), await addRole('job'))).rejects.toThrow(denied);
  await expect(assume(await addUser('app', {}, { description: 'app' }))).rejects.toThrow(denied);
});

test('a stored policy follows the dialect, also in explanations', async () => {
  const { userWith, outcome, store, harness, find } = await open();
  const ann = await userWith(document(allow('s3:*', objects)));
  const explain = accessExplainer({
    backend: harness.backend,
    region,
    clock: Date.now,
    dialect: () => store.dialect,
  });
  const asked = {
    action: 's3:ListBucketVersions',
    resource: 'arn:aws:s3:::data',
    resourceAccount: accountId,
  };
  const answers = async (): Promise<string[]> => [
    await outcome(ann, 'GET /data?versions'),
    (await explain({ ...asked, credential: (await find(ann))!, values: () => undefined })).decision,
  ];
  expect(await answers()).toEqual(['ok', 'allowed']);
  store.dialect = dialects.aws;
  expect(await answers()).toEqual([denied, 'implicitDeny']);
});

test('an action that MinIO lacks must be named, and the short form deletes no versions', async () => {
  const { addUser, userWith, outcome } = await open();
  expect(await outcome(await addUser('all', inline(allow('s3:*'))), 'DELETE /data?website')).toBe(denied);
  const named = await addUser('named', inline(allow('s3:DeleteBucketWebsite')));
  expect(await outcome(named, 'DELETE /data?website')).toBe('ok');
  const writer = await userWith(prefixPolicy({ bucket: 'data', access: 'write' }));
  expect(await outcome(writer, 'DELETE /data/a?versionId=null')).toBe(denied);
  expect(await outcome(writer, 'DELETE /data/a')).toBe('ok');
});

test('a bucket policy is only for strangers, and bucket/* is not its bucket', async () => {
  const { putPolicy, addUser, outcome, stranger, send } = await open();
  const statements = [allow('s3:*', objects, ofAll), deny('s3:GetObject', ofAll)];
  await putPolicy(...statements);
  expect((await send(alice, 'GET /data?policy')).text).toBe(document(...statements));
  expect(await outcome(alice, 'GET /data/a')).toBe('ok');
  expect(await outcome(await addUser('ann'), 'PUT /data/b')).toBe(denied);
  const lines = ['PUT /data/b', 'GET /data/a?versionId=null', 'GET /data', 'GET /missing'];
  expect(await Promise.all(lines.map((line) => stranger(line)))).toEqual([200, 403, 403, 403]);
});

test('a stranger can use multipart uploads and copies, but not turn an object into a page', async () => {
  const { putPolicy, stranger } = await open();
  expect(await stranger('POST /data/b?uploads')).toBe(403);
  await putPolicy(allow(['s3:GetObject', 's3:PutObject'], objects, ofAll));
  expect(await stranger('POST /data/b?uploads')).toBe(200);
  expect(await stranger('PUT /data/b', { 'x-amz-copy-source': '/data/a' })).toBe(200);
  expect(await stranger('GET /data/a?response-content-disposition=attachment')).toBe(200);
  expect(await stranger('GET /data/a?response-content-type=text%2Fhtml')).toBe(400);
});

test('a stranger who may create a bucket learns that it exists, and makes none', async () => {
  const { putPolicy, stranger, store } = await open();
  await putPolicy(allow('s3:ListBucket', 'arn:aws:s3:::data', ofAll));
  expect(await stranger('PUT /data')).toBe(403);
  await putPolicy(allow('s3:*', 'arn:aws:s3:::data*', ofAll));
  expect([await stranger('PUT /data'), await stranger('PUT /data2')]).toEqual([409, 403]);
  expect(await stranger('PUT /data', { 'x-amz-bucket-object-lock-enabled': 'true' })).toBe(403);
  store.dialect = dialects.aws;
  expect(await stranger('PUT /data')).toBe(403);
});

test('what only MinIO accepts stays readable in aws', async () => {
  const { putPolicy, userWith, outcome, stranger, store } = await open();
  const ann = await userWith(document(allow('s3:*', objects, ofAll), deny('s3:DeleteObject')));
  await putPolicy(allow('s3:GetObject', objects, { Principal: { AWS: ['a*'] } }));
  store.dialect = dialects.aws;
  expect(await outcome(ann, 'GET /data/a')).toBe('ok');
  expect(await outcome(ann, 'DELETE /data/a?versionId=null')).toBe(denied);
  expect(await stranger('GET /data/a')).toBe(403);
});

test.each([
  [{ Conditon: {} }, 'Unknown field Conditon'],
  [{ Action: 's3:GetObjct' }, 's3:GetObjct'],
  [{ Resource: 'arn:aws:s3:::other/*' }, 'other/*'],
  [{ Condition: { IpAddress: { 'aws:SourceIp': 'here' } } }, 'aws:SourceIp'],
])('a refused policy names its field: %j', async (fields, words) => {
  const { putPolicy, store } = await open();
  for (store.dialect of [dialects.minio, dialects.aws])
    expect((await putPolicy(allow('s3:GetObject', objects, { ...ofAll, ...fields }))).text).toContain(words);
});

test('a forwarded address can refuse a request, but not allow it', async () => {
  const { putPolicy, stranger, userWith, send } = await open();
  const Condition = { IpAddress: { 'aws:SourceIp': '203.0.113.0/24' } };
  const headers = { 'x-forwarded-for': '10.0.0.1, 203.0.113.9' };
  await putPolicy(allow('s3:GetObject', objects, { ...ofAll, Condition }));
  expect(await stranger('GET /data/a', { 'x-real-ip': '203.0.113.9' })).toBe(403);
  const ann = await userWith(document(allow('s3:*'), allow('*', '*', { Effect: 'Deny', Condition })));
  for (const [line, service] of [
    ['GET /data/a', 's3'],
    ['GET /', 's3'],
    ['POST /?Action=AssumeRole&Version=2011-06-15', 'sts'],
  ] as const) {
    expect((await send(ann, line, { service })).outcome).toBe('ok');
    expect((await send(ann, line, { service, headers })).outcome).toBe(denied);
  }
});

test('callers see the buckets and the missing things that their rights cover', async () => {
  const { userWith, addUser, send, outcome } = await open();
  await send(alice, 'PUT /secret');
  const ann = await userWith(document(allow(['s3:GetObject', 's3:GetBucketLocation'], 'arn:aws:s3:::d*')));
  const { text } = await send(ann, 'GET /?max-buckets=1');
  expect([textsOf(text, 'Name'), textsOf(text, 'ContinuationToken')]).toEqual([['data'], []]);
  expect(await outcome(await addUser('bea'), 'GET /')).toBe(denied);
  const lines = ['GET /data/none', 'GET /dust/a', 'GET /other/a'];
  expect(await Promise.all(lines.map((line) => outcome(ann, line)))).toEqual([
    'NoSuchKey',
    'NoSuchBucket',
    denied,
  ]);
});

test('a policy whose translation is too long is kept as its original', async () => {
  const { change, addUser, outcome, store } = await open();
  const buckets = Array.from({ length: 400 }, (_, at) => `arn:aws:s3:::bucket-${at}/*`);
  const original: unknown = JSON.parse(document(allow('s3:*', [...buckets, objects])));
  const kept = keepPolicy(original, { problemOf, dialect: store.dialect });
  const versions = [{ number: 1, createdMs: 0, document: kept.document }];
  await change((one) => one.create({ kind: 'policy', accountId, name: 'long' }, { versions }));
  const ann = await addUser('ann', { attachedPolicies: [`arn:aws:iam::${accountId}:policy/long`] });
  for (store.dialect of [dialects.minio, dialects.aws]) expect(await outcome(ann, 'GET /data')).toBe('ok');
});

test('a session of the dialect aws gains nothing by a change', async () => {
  const { assume, outcome, store } = await open();
  store.dialect = dialects.aws;
  const wide = await assume(alice, { Policy: document(allow('s3:*', objects)) });
  const narrow = await assume(alice, { Policy: document(allow('s3:DeleteObject', objects)) });
  const guarded = await assume(alice, {
    Policy: document(allow('s3:*'), deny('s3:GetObjectVersionTagging')),
  });
  store.dialect = dialects.minio;
  expect(await outcome(wide, 'GET /data/a')).toBe('ok');
  expect(await outcome(wide, 'DELETE /data?policy')).toBe(denied);
  expect(await outcome(guarded, 'GET /data/a?tagging&versionId=null')).toBe(denied);
  expect(await outcome(narrow, 'DELETE /data/a?versionId=null')).toBe(denied);
});

test("a condition sees a copy's source as the client has spelt it", async () => {
  const { userWith, send } = await open();
  const from = (pattern: string): object => ({
    Condition: { StringLike: { 's3:x-amz-copy-source': pattern } },
  });
  const ann = await userWith(
    document(
      allow(['s3:GetObject', 's3:PutObject'], 'arn:aws:s3:::data/a*'),
      allow('s3:PutObject', objects, from('/data/*')),
      deny('s3:PutObject', from('/data/a%20b')),
    ),
  );
  await send(alice, 'PUT /data/a%20b');
  const copy = async (source: string, key: string): Promise<string> =>
    (await send(ann, `PUT /data/${key}`, { headers: { 'x-amz-copy-source': source } })).outcome;
  expect([await copy('/data/a%20b', 'a2'), await copy('/data/a', 'b'), await copy('/data//a', 'b')]).toEqual([
    denied,
    'ok',
    'ok',
  ]);
});

test("the refusal of a name doesn't tell which keys exist", async () => {
  const { userWith, outcome, stranger, store } = await open();
  const Condition = { StringLike: { 's3:prefix': 'ann/*' } };
  const ann = await userWith(document(allow('s3:ListBucket', 'arn:aws:s3:::data', { Condition })));
  store.dialect = dialects.aws;
  await outcome(alice, 'PUT /data/x//secret');
  await outcome(alice, 'PUT /data/x/.env');
  store.dialect = dialects.minio;
  for (const line of ['GET /data?prefix=x%2F%2Fs', 'GET /data?prefix=x%2F.', 'GET /data/x//secret'])
    expect([await stranger(line), await outcome(alice, line)], line).toEqual([400, 'ok']);
  expect(await outcome(ann, 'GET /data?list-type=2&prefix=ann%2F&start-after=x%2F.')).toBe(
    'XMinioInvalidResourceName',
  );
});
