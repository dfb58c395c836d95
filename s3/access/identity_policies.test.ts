import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { describeAnswer } from '../../auth/policy/access.ts';
import { prefixPolicy } from '../../auth/policy/prefix_policy.ts';
import { staticCredentials } from '../../auth/static_credentials.ts';
import {
  alice,
  aliceOwner,
  bob,
  openHarness,
  textOf,
  textsOf,
  type TestRequest,
} from '../testing/harness.ts';
import { accessExplainer } from './explain.ts';

const documentOf = (...statements: object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: statements });

/** Opens a bucket `b` with three objects, and a key of its account that has a document. */
async function open(rights: string, more: Partial<Credential> = {}) {
  const ann: Credential = {
    ...alice,
    ...{ accessKeyId: 'AKANN', displayName: 'ann', admin: false, policy: [] },
    policies: [{ source: "policy 'p'", rights }],
    ...more,
  };
  const s3 = await openHarness({ credentials: staticCredentials([alice, bob, ann]) });
  await s3.backend.addBucket('b', { owner: aliceOwner });
  for (const key of ['ann/k', 'ann/secret', 'anna/k']) {
    await s3.send({ method: 'PUT', target: `/b/${key}`, body: 'x', headers: { 'x-amz-tagging': 'a=1' } });
  }
  const send = (line: string, request: Partial<TestRequest> = {}): Promise<Response> => {
    const [method = '', target = ''] = line.split(' ');
    return s3.send({ method, target, as: ann, ...request });
  };
  const expectStatuses = async (wanted: Record<string, number>): Promise<void> => {
    const got: Record<string, number> = {};
    for (const line of Object.keys(wanted)) {
      const response = await send(line);
      await response.arrayBuffer();
      got[line] = response.status;
    }
    expect(got).toEqual(wanted);
  };
  return { s3, ann, send, expectStatuses };
}

const writing = prefixPolicy({ bucket: 'b', prefix: 'ann', access: 'write' });

describe('the policy for a prefix', () => {
  it('opens that folder and nothing else', async () => {
    const { expectStatuses } = await open(writing);
    await expectStatuses({
      ...{ 'GET /b/ann/k': 200, 'PUT /b/ann/new': 200, 'DELETE /b/ann/new': 204, 'GET /b/ann/none': 404 },
      ...{ 'GET /b/anna/k': 403, 'PUT /b/anna/new': 403, 'DELETE /b/anna/k': 403, 'GET /b/anna/none': 403 },
      ...{
        'GET /b?prefix=ann%2F': 200,
        'GET /b?versions&prefix=ann%2F': 200,
        'GET /b?uploads&prefix=ann%2F': 200,
      },
      ...{ 'GET /b?prefix=ann': 403, 'GET /b': 403, 'GET /b?versions': 403, 'GET /b?uploads': 403 },
      ...{ 'GET /b?location': 200, 'GET /': 403, 'PUT /other': 403, 'DELETE /b/ann/k?versionId=null': 403 },
    });
  });

  it('only reads if asked to, and takes ? and $ as they are, and refuses stars and variables', async () => {
    const { expectStatuses } = await open(prefixPolicy({ bucket: 'b', prefix: 'a?$b/', access: 'read' }));
    const folder = 'a%3F%24b';
    await expectStatuses({
      [`GET /b/${folder}/k`]: 404,
      [`PUT /b/${folder}/k`]: 403,
      'GET /b/ax%24b/k': 403,
    });
    expect(() => prefixPolicy({ bucket: 'b*', access: 'read' })).toThrow('one bucket');
    expect(() => prefixPolicy({ bucket: 'b', prefix: '/a', access: 'read' })).toThrow("begin with '/'");
    for (const [prefix, fix] of [
      ['ann/*', "write 'ann/'"],
      ['/ann*', "write 'ann/'"],
      ['*', 'leave it out'],
      ['*/logs', 'a policy document'],
      ['home/${aws:username}', 'a policy document'],
    ])
      expect(() => prefixPolicy({ bucket: 'b', prefix, access: 'read' })).toThrow(fix);
  });

  it('covers uploads in parts, and decides about both ends of a copy and each key of a deletion', async () => {
    const { send } = await open(writing);
    const id = textOf(await (await send('POST /b/ann/big?uploads')).text(), 'UploadId') ?? '';
    const etag =
      (await send(`PUT /b/ann/big?partNumber=1&uploadId=${id}`, { body: 'x' })).headers.get('etag') ?? '';
    const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
    expect(await (await send(`POST /b/ann/big?uploadId=${id}`, { body: parts })).text()).toContain('<ETag>');

    const copy = async (from: string, to: string): Promise<number> =>
      (await send(`PUT /b/${to}`, { headers: { 'x-amz-copy-source': `/b/${from}` } })).status;
    expect([
      await copy('ann/k', 'ann/c'),
      await copy('anna/k', 'ann/c'),
      await copy('ann/k', 'anna/c'),
    ]).toEqual([200, 403, 403]);

    const body = '<Delete><Object><Key>ann/k</Key></Object><Object><Key>anna/k</Key></Object></Delete>';
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const deleted = await (await send('POST /b?delete', { body, headers })).text();
    expect(deleted).toContain('<Deleted><Key>ann/k</Key>');
    expect(deleted).toContain('<Key>anna/k</Key><Code>AccessDenied');
  });

  it("reaches no upload or key of another folder by an upload's ID, a part's source or a marker", async () => {
    const { s3, send, expectStatuses } = await open(writing);
    const idOf = async (started: Promise<Response>) => textOf(await (await started).text(), 'UploadId') ?? '';
    const own = await idOf(send('POST /b/ann/big?uploads'));
    const other = await idOf(s3.send({ method: 'POST', target: '/b/anna/big?uploads' }));
    await expectStatuses({
      [`GET /b/anna/big?uploadId=${other}`]: 403,
      [`DELETE /b/anna/big?uploadId=${other}`]: 403,
      [`GET /b/ann/big?uploadId=${other}`]: 404,
      [`PUT /b/ann/big?partNumber=1&uploadId=${other}`]: 404,
      [`DELETE /b/ann/big?uploadId=${other}`]: 404,
    });
    const copyPart = async (from: string): Promise<number> => {
      const headers = { 'x-amz-copy-source': `/b/${from}` };
      return (await send(`PUT /b/ann/big?partNumber=1&uploadId=${own}`, { headers })).status;
    };
    expect([await copyPart('ann/k'), await copyPart('anna/k')]).toEqual([200, 403]);
    for (const query of ['marker', 'list-type=2&start-after', 'versions&key-marker', 'uploads&key-marker']) {
      const listed = await send(`GET /b?${query}=ann0&prefix=ann%2F`);
      expect([listed.status, textsOf(await listed.text(), 'Key')], query).toEqual([200, []]);
    }
  });

  it('deletes several keys of a bucket whose ACL lets its account write', async () => {
    const { s3, send } = await open(writing, { accountId: bob.accountId });
    const body = '<Delete><Object><Key>ann/k</Key></Object><Object><Key>anna/k</Key></Object></Delete>';
    const request = { body, headers: { 'content-md5': createHash('md5').update(body).digest('base64') } };
    expect((await send('POST /b?delete', request)).status).toBe(403);
    const headers = { 'x-amz-grant-write': `id=${bob.accountId}` };
    expect((await s3.send({ method: 'PUT', target: '/b?acl', headers })).status).toBe(200);
    const deleted = await (await send('POST /b?delete', request)).text();
    expect(deleted).toContain('<Deleted><Key>ann/k</Key>');
    expect(deleted).toContain('<Key>anna/k</Key><Code>AccessDenied');
  });
});

describe('an identity policy', () => {
  it('binds the root with its Deny, also for the bucket policy, public objects and listings by tag', async () => {
    const { s3, send, expectStatuses } = await open(
      documentOf(
        {
          Effect: 'Deny',
          Action: ['s3:*BucketPolicy', 's3:ListAllMyBuckets', 's3:CreateBucket'],
          Resource: '*',
        },
        { Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::b/*secret' },
      ),
      { admin: true, policy: [{ bucket: '*', actions: ['s3:*'] }] },
    );
    await s3.send({ method: 'PUT', target: '/b/ann/secret?acl', headers: { 'x-amz-acl': 'public-read' } });
    await expectStatuses({
      'DELETE /b?policy': 403,
      'GET /': 403,
      'PUT /new': 403,
      'GET /b/ann/secret': 403,
      'GET /b/ann/k': 200,
    });
    const listed = await send('GET /b?list-type=2', { headers: { 'x-s3d-tag-filter': 'a=1' } });
    expect(textsOf(await listed.text(), 'Key')).toEqual(['ann/k', 'anna/k']);
  });

  it('sees the parameters of a listing only in a listing', async () => {
    const Condition = { StringLike: { 's3:prefix': 'ann/*' } };
    const { expectStatuses } = await open(
      documentOf({ Effect: 'Allow', Action: 's3:*', Resource: '*', Condition }),
    );
    await expectStatuses({
      'GET /b?prefix=ann%2F': 200,
      'GET /b/anna/k?prefix=ann%2F': 403,
      'DELETE /b?policy&prefix=ann%2F': 403,
    });
  });

  it('lists and creates buckets under its conditions', async () => {
    const Condition = { Bool: { 'aws:SecureTransport': true } };
    const { expectStatuses } = await open(
      documentOf(
        { Effect: 'Allow', Action: 's3:ListAllMyBuckets', Resource: 'arn:aws:s3:::*', Condition },
        { Effect: 'Allow', Action: 's3:CreateBucket', Resource: 'arn:aws:s3:::${aws:username}-*', Condition },
      ),
    );
    await expectStatuses({ 'GET /': 200, 'PUT /ann-1': 200, 'PUT /bob-1': 403 });
  });
});

it('names the session of a role in the request log', async () => {
  const session: Credential = {
    ...alice,
    principal: { kind: 'role', name: 'reader', path: '/', id: 'AROA1', sessionName: 'night' },
    temporary: { token: 'the-token', issuedMs: 0 },
  };
  const s3 = await openHarness({ credentials: staticCredentials([session]) });
  await (await s3.send({ target: '/none/k', headers: { 'x-amz-security-token': 'the-token' } })).text();
  const principal = `arn:aws:sts::${alice.accountId}:assumed-role/reader/night`;
  await expect.poll(() => s3.log.map(({ fields }) => fields['principal'])).toContain(principal);
});

it('explains a request with the stored policy, ACL and tags', async () => {
  const { s3, ann } = await open(writing);
  const explain = accessExplainer({ backend: s3.backend, region: 'r', clock: () => 0 });
  const ask = (path: string, more: object = {}) =>
    explain({
      credential: ann,
      action: 's3:getobject',
      resource: `arn:aws:s3:::${path}`,
      resourceAccount: ann.accountId,
      values: () => undefined,
      ...more,
    });
  const Condition = { StringEquals: { 's3:ExistingObjectTag/a': '1' }, Null: { 'aws:Referer': true } };
  const policy = documentOf({
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::b/*secret',
    Condition,
  });
  expect((await ask('b/ann/secret', { bucketPolicy: policy })).decision).toBe('explicitDeny');
  expect((await ask('b/ann/secret')).decision).toBe('allowed');

  await s3.send({ method: 'PUT', target: '/b?policy', body: policy });
  const denied = await ask('b/ann/secret');
  expect(describeAnswer(denied)).toBe('denied by statement 1 (line 1) of the bucket policy');
  expect(denied).toMatchObject({ missingKeys: ['aws:referer'], bucketAccount: alice.accountId });
  expect(describeAnswer(await ask('b/ann/none'))).toMatch(
    /^allowed by statement 1 \('Objects', line 4\) of policy 'p'/,
  );
  expect(describeAnswer(await ask('b/anna/k', { credential: bob }))).toContain('another account');
  await s3.send({ method: 'PUT', target: '/b/anna/k?acl', headers: { 'x-amz-acl': 'public-read' } });
  expect(describeAnswer(await ask('b/anna/k'))).toBe('allowed by an ACL');
  expect(await ask('none/k')).toMatchObject({ decision: 'implicitDeny', bucketAccount: undefined });
});
