import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { encodeDeletion, encodeReplica } from '../../backend/replication/protocol.ts';
import {
  alice,
  bob,
  openHarness,
  signedHeaders,
  textOf,
  textsOf,
  type Harness,
  type TestRequest,
} from '../testing/harness.ts';

const version = { versionId: 'from-afar', mtimeMs: Date.UTC(2020, 0, 1), etag: 'abc-1' };
const headers = encodeReplica(version);
const put = { method: 'PUT', target: '/bkt/k', body: 'x', headers };
const retag = { ...put, target: '/bkt/k?tagging&versionId=from-afar', body: '<Tagging><TagSet/></Tagging>' };

let s3: Harness;
let caller: Credential;
beforeEach(async () => {
  caller = alice;
  s3 = await openHarness({ credentials: { find: async () => caller } });
  await send({
    method: 'PUT',
    target: '/bkt',
    headers: { 'x-amz-bucket-object-lock-enabled': 'true', 'x-amz-acl': 'public-read-write' },
  });
});

/** Returns the error code, or `ok`. */
async function send(request: TestRequest): Promise<string> {
  const md5 = createHash('md5')
    .update(request.body ?? '')
    .digest('base64');
  const answer = await s3.send({
    as: caller,
    ...request,
    headers: { 'content-md5': md5, ...request.headers },
  });
  return textOf(await answer.text(), 'Code') ?? 'ok';
}

function without(Action: string): Credential {
  const rights = JSON.stringify({
    Version: '2012-10-17',
    Statement: { Effect: 'Deny', Action, Resource: '*' },
  });
  return { ...alice, policies: [{ source: 'test', rights }] };
}

async function completion(): Promise<TestRequest> {
  const created = await s3.send({ method: 'POST', target: '/bkt/k?uploads' });
  const target = `/bkt/k?uploadId=${textOf(await created.text(), 'UploadId')}`;
  const part = await s3.send({ method: 'PUT', target: `${target}&partNumber=1`, body: 'x' });
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.get('etag')}</ETag></Part></CompleteMultipartUpload>`;
  return { method: 'POST', target, body, headers };
}

async function changeOf(fields: Partial<Parameters<typeof encodeReplica>[0]>): Promise<TestRequest> {
  await send(put);
  return { ...retag, headers: encodeReplica({ ...version, ...fields }) };
}

test.each([
  ['PutObject', async () => put],
  ['CompleteMultipartUpload', completion],
])('%s keeps the ID, time and ETag of a replica, and stores a repeat only once', async (_, request) => {
  expect(await send(await request())).toBe('ok');
  expect(await send(await request())).toBe('VersionAlreadyExists');
  const head = await s3.send({ method: 'HEAD', target: '/bkt/k' });
  expect(Object.fromEntries(head.headers)).toMatchObject({
    etag: '"abc-1"',
    'last-modified': 'Wed, 01 Jan 2020 00:00:00 GMT',
    'x-amz-replication-status': 'REPLICA',
  });
  expect(textsOf(await (await s3.send({ target: '/bkt?versions' })).text(), 'VersionId')).toEqual([
    'from-afar',
  ]);
});

const retention = { mode: 'GOVERNANCE', untilMs: Date.UTC(2040, 0) } as const;
const marker = { method: 'DELETE', target: '/bkt/k', headers };
const deletion = { method: 'DELETE', target: '/bkt/k?versionId=from-afar', headers: encodeDeletion(version) };
const locked = { ...put, headers: encodeReplica({ ...version, lock: { retention, legalHold: true } }) };

test.each<[string, string, () => Promise<TestRequest>]>([
  ['an object', 's3:ReplicateObject', async () => put],
  ['an object', 's3:PutObject', async () => put],
  [
    'the start of an upload',
    's3:ReplicateObject',
    async () => ({ method: 'POST', target: '/bkt/k?uploads', headers }),
  ],
  ['the end of an upload', 's3:ReplicateObject', completion],
  ['a marker', 's3:ReplicateDelete', async () => marker],
  ['a marker', 's3:DeleteObject', async () => marker],
  ['a deletion', 's3:ReplicateDeleteVersion', async () => deletion],
  ['a deletion', 's3:DeleteObjectVersion', async () => deletion],
  ['a lock', 's3:PutObjectRetention', async () => locked],
  ['a lock', 's3:PutObjectLegalHold', async () => locked],
  ['a change of tags', 's3:ReplicateTags', () => changeOf({ changedMs: { tags: 1 } })],
  ['hiding an overtaken replica', 's3:ReplicateObject', () => changeOf({ standing: 'overtaken' })],
  ['the end of a hold', 's3:PutObjectLegalHold', () => changeOf({ changedMs: { legalHold: 1 } })],
  [
    'the end of a retention',
    's3:BypassGovernanceRetention',
    () => send(locked).then(() => changeOf({ changedMs: { retention: s3.backend.nowMs } })),
  ],
])('%s needs %s', async (_, action, prepare) => {
  const request = await prepare();
  caller = without(action);
  expect(await send(request)).toBe('AccessDenied');
  caller = alice;
  expect(await send(request)).toBe('ok');
});

test('a change that names no lock leaves it as it is', async () => {
  await send(locked);
  expect(await send(retag)).toBe('ok');
  const head = await s3.send({ method: 'HEAD', target: '/bkt/k' });
  expect(Object.fromEntries(head.headers)).toMatchObject({
    'x-amz-object-lock-legal-hold': 'ON',
    'x-amz-object-lock-mode': 'GOVERNANCE',
  });
});

test('a replicated deletion names one version, and bypasses no retention', async () => {
  await send({ ...put, headers: encodeReplica({ ...version, lock: { retention } }) });
  const bypassing = { ...deletion.headers, 'x-amz-bypass-governance-retention': 'true' };
  expect(await send({ ...deletion, headers: bypassing })).toBe('VersionIsLocked');
  for (const target of ['/bkt/k', '/bkt/k?versionId=null'])
    expect(await send({ ...deletion, target })).toBe('InvalidRequest');
});

describe('no replica is accepted', () => {
  test('by an ACL', async () => {
    caller = bob;
    expect([await send(put), await send({ ...put, headers: {} })]).toEqual(['AccessDenied', 'ok']);
  });

  test('without a key, whatever the policy allows', async () => {
    const Statement = { Effect: 'Allow', Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::bkt/*' };
    expect(await send({ method: 'PUT', target: '/bkt?policy', body: JSON.stringify({ Statement }) })).toBe(
      'ok',
    );
    expect(await send({ ...put, as: null })).toBe('AccessDenied');
  });

  test('in a header that was added after signing', async () => {
    const signed = signedHeaders({ ...put, headers: {} });
    expect(await send({ ...put, as: null, headers: { ...signed, ...headers } })).toBe('AccessDenied');
    expect(await send({ ...put, as: null, headers: signed })).toBe('ok');
  });

  test('as the deletion of a version', async () => {
    await send(put);
    expect(await send({ ...marker, target: '/bkt/k?versionId=from-afar' })).toBe('InvalidRequest');
  });

  test('while versioning is suspended', async () => {
    await send({ method: 'PUT', target: '/other' });
    const body = '<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>';
    await send({ method: 'PUT', target: '/other?versioning', body });
    expect(await send({ ...put, target: '/other/k' })).toBe('InvalidRequest');
  });
});

describe('in a bucket with a default retention', () => {
  beforeEach(async () => {
    const rule = '<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>365</Days></DefaultRetention></Rule>';
    const body = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
    expect(await send({ method: 'PUT', target: '/bkt?object-lock', body })).toBe('ok');
  });

  test.each([
    ['PutObject', async () => put],
    ['CompleteMultipartUpload', completion],
  ])('%s locks an old replica from its arrival on', async (_, request) => {
    expect(await send(await request())).toBe('ok');
    expect(await send({ method: 'DELETE', target: '/bkt/k?versionId=from-afar' })).toBe('AccessDenied');
    const head = await s3.send({ method: 'HEAD', target: '/bkt/k' });
    const untilMs = Date.parse(head.headers.get('x-amz-object-lock-retain-until-date') ?? '');
    expect((untilMs - s3.backend.nowMs) / 86_400_000).toBeCloseTo(365);
  });

  test('a policy can refuse a replica whose own retention has ended', async () => {
    const Statement = {
      ...{ Effect: 'Deny', Principal: '*', Action: 's3:PutObjectRetention', Resource: 'arn:aws:s3:::bkt/*' },
      Condition: { NumericLessThan: { 's3:object-lock-remaining-retention-days': 365 } },
    };
    await send({ method: 'PUT', target: '/bkt?policy', body: JSON.stringify({ Statement }) });
    const lock = { retention: { ...retention, untilMs: Date.UTC(2021, 0) } };
    expect(await send({ ...put, headers: encodeReplica({ ...version, lock }) })).toBe('AccessDenied');
    expect(await send(locked)).toBe('ok');
  });
});
