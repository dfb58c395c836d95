import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import type { Engine } from '../../backend/engine/engine.ts';
import { openFilesystemBackend } from '../../backend/filesystem/filesystem_backend.ts';
import { alice, bob, createHarness, dropbox, region, textOf, textsOf } from '../testing/harness.ts';

const silent = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};

let basePath: string;
let backend: Engine;
let send: ReturnType<typeof createHarness>['send'];
let buckets = 0;

beforeAll(async () => {
  basePath = await mkdtemp(join(tmpdir(), 's3d-access-'));
  backend = await openFilesystemBackend({ basePath, region, logger: silent });
  send = createHarness({ backend }).send;
});
afterAll(async () => {
  await backend.close();
  await rm(basePath, { recursive: true });
});

type Who = Credential | null;

async function code(response: Promise<Response>): Promise<string> {
  const answer = await response;
  const found = textOf(await answer.text(), 'Code');
  return found === undefined ? String(answer.status) : `${answer.status} ${found}`;
}

async function newBucket(headers: Record<string, string> = {}): Promise<string> {
  buckets += 1;
  const bucket = `access-${buckets}`;
  expect(await code(send({ method: 'PUT', target: `/${bucket}`, headers }))).toBe('200');
  return bucket;
}

const put = (
  target: string,
  as: Who = alice,
  headers: Record<string, string> = {},
  body = 'x',
): Promise<string> => code(send({ method: 'PUT', target, as, headers, body }));
const get = (target: string, as: Who = alice, headers: Record<string, string> = {}): Promise<string> =>
  code(send({ target, as, headers }));
const del = (target: string, as: Who = alice): Promise<string> =>
  code(send({ method: 'DELETE', target, as }));

function policy(bucket: string, ...statements: object[]): string {
  const full = statements.map((statement) => ({
    Effect: 'Allow',
    Principal: { AWS: '*' },
    Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`],
    ...statement,
  }));
  return JSON.stringify({ Version: '2012-10-17', Statement: full });
}

async function setPolicy(bucket: string, ...statements: object[]): Promise<void> {
  expect(await put(`/${bucket}?policy`, alice, {}, policy(bucket, ...statements))).toBe('204');
}

it('a key that was just removed elsewhere can not change who has access', async () => {
  const bucket = await newBucket();
  const credentials = { find: () => Promise.resolve(alice), findCurrent: () => Promise.resolve(undefined) };
  const late = createHarness({ backend, credentials });
  const answer = (method: string, target: string): Promise<string> =>
    code(late.send({ method, target, body: method === 'PUT' ? policy(bucket, { Action: 's3:*' }) : '' }));
  expect(await answer('PUT', `/${bucket}/k`)).toBe('200');
  for (const resource of ['policy', 'acl', 'publicAccessBlock', 'ownershipControls']) {
    expect(await answer('PUT', `/${bucket}?${resource}`)).toBe('403 InvalidAccessKeyId');
    expect(await answer('DELETE', `/${bucket}?${resource}`)).toBe('403 InvalidAccessKeyId');
  }
  expect(await answer('GET', `/${bucket}?acl`)).toBe('200');
});

const denied = '403 AccessDenied';

describe('a bucket policy', () => {
  it('is given back as it came, replaced and deleted', async () => {
    const b = await newBucket();
    expect(await get(`/${b}?policy`)).toBe('404 NoSuchBucketPolicy');
    const text = policy(b, { Action: 's3:ListBucket', Sid: 'caf\u00e9' });
    expect(await put(`/${b}?policy`, alice, {}, text)).toBe('204');
    const answer = await send({ target: `/${b}?policy` });
    expect([answer.headers.get('content-type'), await answer.text()]).toEqual(['application/json', text]);
    expect(await put(`/${b}?policy`, alice, {}, '{}')).toBe('400 MalformedPolicy');
    expect(await (await send({ target: `/${b}?policy` })).text()).toBe(text);
    expect(await del(`/${b}?policy`)).toBe('204');
    expect(await del(`/${b}?policy`)).toBe('204');
    expect(await get(`/${b}?policy`)).toBe('404 NoSuchBucketPolicy');
  });

  it('lets in anybody, another account, or one key', async () => {
    const b = await newBucket();
    await put(`/${b}/k`);
    expect([await get(`/${b}/k`, null), await get(`/${b}/k`, bob), await get(`/${b}/k`, dropbox)]).toEqual([
      denied,
      denied,
      denied,
    ]);
    await setPolicy(b, { Action: 's3:GetObject', Principal: { AWS: bob.accountId } });
    expect([await get(`/${b}/k`, null), await get(`/${b}/k`, bob)]).toEqual([denied, '200']);
    expect(await get(`/${b}`, bob)).toBe(denied);
    await setPolicy(b, { Action: 's3:GetObject', Principal: '*' });
    expect([await get(`/${b}/k`, null), await get(`/${b}/k`, bob)]).toEqual(['200', '200']);
    // The policy names only the account, so the credential's own policy decides, and that grants nothing here.
    await setPolicy(b, { Action: 's3:GetObject', Principal: { AWS: alice.accountId } });
    expect(await get(`/${b}/k`, dropbox)).toBe(denied);
    await setPolicy(b, {
      Action: 's3:GetObject',
      Principal: { AWS: `arn:aws:iam::${alice.accountId}:user/${dropbox.displayName}` },
    });
    expect(await get(`/${b}/k`, dropbox)).toBe('200');
    expect(await put(`/${b}/k`, dropbox)).toBe(denied);
  });

  it('denies also the owner, but for the policy itself', async () => {
    const b = await newBucket();
    await put(`/${b}/k`);
    await setPolicy(b, { Effect: 'Deny', Action: 's3:*' });
    expect([await get(`/${b}/k`), await put(`/${b}/k`), await get(`/${b}`), await del(`/${b}`)]).toEqual([
      denied,
      denied,
      denied,
      denied,
    ]);
    expect(await get(`/${b}?policy`)).toBe('200');
    expect(await put(`/${b}?policy`, alice, {}, policy(b, { Effect: 'Deny', Action: '*' }))).toBe('204');
    expect(await del(`/${b}?policy`)).toBe('204');
    expect(await get(`/${b}/k`)).toBe('200');
  });

  it('gives nobody of another account a say over the policy itself', async () => {
    const b = await newBucket();
    await setPolicy(b, { Action: '*' });
    expect([await get(`/${b}?policy`, bob), await del(`/${b}?policy`, bob)]).toEqual([denied, denied]);
    expect(await put(`/${b}?policy`, bob, {}, policy(b, { Action: '*' }))).toBe(denied);
    expect(await get(`/${b}?policy`, null)).toBe(denied);
    expect([await put(`/${b}/k`, bob), await get(`/${b}?location`, bob)]).toEqual(['200', '200']);
  });

  it('looks at what the request says', async () => {
    const b = await newBucket();
    await put(`/${b}/k`);
    await setPolicy(b, {
      Action: 's3:GetObject',
      Condition: { StringLike: { 'aws:Referer': 'https://example.com/*' } },
    });
    expect(await get(`/${b}/k`, bob, { referer: 'https://example.com/a' })).toBe('200');
    expect([await get(`/${b}/k`, bob, { referer: 'https://other.com/' }), await get(`/${b}/k`, bob)]).toEqual(
      [denied, denied],
    );
    await setPolicy(
      b,
      { Action: 's3:PutObject' },
      { Action: 's3:PutObject', Effect: 'Deny', Condition: { StringLike: { 's3:x-amz-acl': 'public*' } } },
    );
    expect([await put(`/${b}/n`, bob), await put(`/${b}/n`, bob, { 'x-amz-acl': 'public-read' })]).toEqual([
      '200',
      denied,
    ]);
    await setPolicy(b, {
      Effect: 'Deny',
      Action: '*',
      Condition: { Bool: { 'aws:SecureTransport': 'true' } },
    });
    expect(await get(`/${b}/k`)).toBe(denied);
  });

  it('goes by no header that the operation ignores', async () => {
    const bucket = await newBucket();
    expect(await put(`/${bucket}/k`)).toBe('200');
    const allowIf = (Action: string[], key: string, value: string): Promise<void> =>
      setPolicy(bucket, { Action, Condition: { StringEquals: { [key]: value } } });
    const copied = { 'x-amz-copy-source': `/${bucket}/k`, 'x-amz-tagging': 'team=red' };
    await allowIf(['s3:PutObject', 's3:PutObjectTagging', 's3:GetObject'], 's3:RequestObjectTag/team', 'red');
    // A copy has the tags of its source, unless it says that it replaces them.
    expect(await put(`/${bucket}/copy`, bob, copied)).toBe('403 AccessDenied');
    const tags = '<Tagging><TagSet/></Tagging>';
    for (const header of ['x-amz-acl', 'x-amz-grant-read', 'x-amz-storage-class']) {
      await allowIf(['s3:PutObjectTagging'], `s3:${header}`, 'x');
      expect(await put(`/${bucket}/k?tagging`, bob, { [header]: 'x' }, tags)).toBe('403 AccessDenied');
    }
  });

  it('looks for the source of a copy where the operation does', async () => {
    const bucket = await newBucket();
    const source = `/${bucket}/k?versionId=a`;
    expect(await put(`/${bucket}/${encodeURIComponent('k?versionId=a')}`)).toBe('200');
    const Condition = { StringEquals: { 's3:x-amz-copy-source': `${bucket}/k?versionId=a` } };
    await setPolicy(bucket, { Action: 's3:GetObject*' }, { Action: 's3:PutObject', Condition });
    const copy = (versionId: string): Promise<string> =>
      put(`/${bucket}/copy`, bob, { 'x-amz-copy-source': source + versionId });
    expect(await copy('&versionId=null')).toBe('403 AccessDenied');
    expect(await copy('?versionId=null')).toBe('200');
  });

  it('tells of missing keys only those who may list them', async () => {
    const b = await newBucket();
    await setPolicy(b, { Action: 's3:ListBucket', Condition: { StringLike: { 's3:prefix': 'public/*' } } });
    expect(await get(`/${b}/public/none`, bob)).toBe('404 NoSuchKey');
    expect(await get(`/${b}/private/none`, bob)).toBe(denied);
    expect([await get(`/${b}?prefix=public/x`, bob), await get(`/${b}?prefix=x`, bob)]).toEqual([
      '200',
      denied,
    ]);
    await put(`/${b}/public/k`);
    expect(await get(`/${b}/public/k`, bob)).toBe(denied);
  });

  it('tells nobody else of missing keys by copies, tags and locks either', async () => {
    const b = await newBucket();
    const mine = await newBucket();
    await setPolicy(b, { Action: ['s3:GetObject', 's3:GetObjectTagging', 's3:GetObjectRetention'] });
    const started = await send({ method: 'POST', target: `/${mine}/k?uploads` });
    const part = `/${mine}/k?partNumber=1&uploadId=${textOf(await started.text(), 'UploadId') ?? ''}`;
    const copy = { 'x-amz-copy-source': `/${b}/none` };
    const answers = async (): Promise<string[]> => [
      await get(`/${b}/none`, bob),
      await get(`/${b}/none?tagging`, bob),
      await get(`/${b}/none?retention`, bob),
      await put(`/${bobs}/k`, bob, copy, ''),
    ];
    const bobs = `access-bob-${b}`;
    expect(await put(`/${bobs}`, bob, {}, '')).toBe('200');
    expect(await answers()).toEqual([denied, denied, denied, denied]);
    expect(await put(part, alice, copy, '')).toBe('404 NoSuchKey');
    await setPolicy(b, { Action: ['s3:GetObject*', 's3:ListBucket'] });
    expect(new Set(await answers())).toEqual(new Set(['404 NoSuchKey']));
  });

  it('names the source of a copy, and each key of a deletion', async () => {
    const from = await newBucket();
    const to = await newBucket();
    for (const key of ['open/a', 'shut/a']) await put(`/${from}/${key}`);
    await setPolicy(from, { Action: 's3:GetObject' });
    await setPolicy(to, {
      Action: 's3:PutObject',
      Condition: { StringLike: { 's3:x-amz-copy-source': `${from}/open/*` } },
    });
    expect(await put(`/${to}/k`, bob, { 'x-amz-copy-source': `/${from}/open/a` }, '')).toBe('200');
    expect(await put(`/${to}/k`, bob, { 'x-amz-copy-source': `/${from}/shut/a` }, '')).toBe(denied);
    await setPolicy(from, { Action: 's3:DeleteObject', Resource: `arn:aws:s3:::${from}/open/*` });
    const body = '<Delete><Object><Key>open/a</Key></Object><Object><Key>shut/a</Key></Object></Delete>';
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const answer = await (
      await send({ method: 'POST', target: `/${from}?delete`, body, headers, as: bob })
    ).text();
    expect(textsOf(answer, 'Key')).toEqual(['open/a', 'shut/a']);
    expect(textsOf(answer, 'Code')).toEqual(['AccessDenied']);
    expect([await get(`/${from}/open/a`), await get(`/${from}/shut/a`)]).toEqual(['404 NoSuchKey', '200']);
  });
});

describe('ACLs', () => {
  const permissions = async (target: string): Promise<string[]> =>
    textsOf(await (await send({ target })).text(), 'Permission');

  it('of buckets let in whom they name', async () => {
    const b = await newBucket({ 'x-amz-acl': 'public-read' });
    await put(`/${b}/k`);
    expect([await get(`/${b}`, null), await get(`/${b}/k`, null), await put(`/${b}/k`, null)]).toEqual([
      '200',
      denied,
      denied,
    ]);
    expect(await permissions(`/${b}?acl`)).toEqual(['READ', 'FULL_CONTROL']);
    expect(await put(`/${b}?acl`, alice, { 'x-amz-acl': 'authenticated-read' }, '')).toBe('200');
    expect([await get(`/${b}`, null), await get(`/${b}`, bob)]).toEqual([denied, '200']);
    expect(await put(`/${b}?acl`, alice, { 'x-amz-acl': 'public-read-write' }, '')).toBe('200');
    expect([await put(`/${b}/anon`, null), await del(`/${b}/anon`, null)]).toEqual(['200', '204']);
    expect(await put(`/${b}?acl`, alice, { 'x-amz-grant-write-acp': `id="${bob.accountId}"` }, '')).toBe(
      '200',
    );
    expect([await get(`/${b}`, bob), await get(`/${b}?acl`, bob)]).toEqual([denied, denied]);
    expect(await put(`/${b}?acl`, bob, { 'x-amz-acl': 'private' }, '')).toBe('200');
    expect(await put(`/${b}?acl`, bob, { 'x-amz-acl': 'private' }, '')).toBe(denied);
    expect(await permissions(`/${b}?acl`)).toEqual(['FULL_CONTROL']);
  });

  it('of objects let in whom they name', async () => {
    const b = await newBucket();
    await put(`/${b}/k`, alice, { 'x-amz-acl': 'public-read' });
    expect([await get(`/${b}/k`, null), await get(`/${b}`, null), await get(`/${b}/k?acl`, null)]).toEqual([
      '200',
      denied,
      denied,
    ]);
    const xml =
      `<AccessControlPolicy><Owner><ID>${alice.accountId}</ID></Owner><AccessControlList><Grant><Grantee>` +
      `<ID>${bob.accountId}</ID></Grantee><Permission>READ_ACP</Permission></Grant></AccessControlList></AccessControlPolicy>`;
    expect(await put(`/${b}/k?acl`, alice, {}, xml)).toBe('200');
    expect([await get(`/${b}/k`, null), await get(`/${b}/k`, bob), await get(`/${b}/k?acl`, bob)]).toEqual([
      denied,
      denied,
      '200',
    ]);
    expect(await put(`/${b}/k?acl`, bob, {}, xml)).toBe(denied);
    expect(await get(`/${b}/k`)).toBe('200');
    await put(`/${b}/copy`, alice, { 'x-amz-copy-source': `/${b}/k`, 'x-amz-acl': 'public-read' }, '');
    expect(await get(`/${b}/copy`, null)).toBe('200');
    await put(`/${b}/copy`, alice, { 'x-amz-copy-source': `/${b}/k` }, '');
    expect(await get(`/${b}/copy`, null)).toBe(denied);
  });

  it('give what another account writes to that account', async () => {
    const b = await newBucket({ 'x-amz-acl': 'public-read-write' });
    await put(`/${b}/theirs`, bob);
    expect([
      await get(`/${b}/theirs`),
      await get(`/${b}/theirs?acl`),
      await get(`/${b}/theirs`, bob),
    ]).toEqual([denied, denied, '200']);
    await setPolicy(b, { Action: 's3:GetObject' });
    expect(await get(`/${b}/theirs`, null)).toBe(denied);
    await put(`/${b}/shared`, bob, { 'x-amz-acl': 'bucket-owner-read' });
    expect([await get(`/${b}/shared`), await get(`/${b}/shared?acl`)]).toEqual(['200', denied]);
    await put(`/${b}/given`, bob, { 'x-amz-acl': 'bucket-owner-full-control' });
    expect(await permissions(`/${b}/given?acl`)).toEqual(['FULL_CONTROL', 'FULL_CONTROL']);
    expect([await del(`/${b}/theirs`), await put(`/${b}/anon`, null), await get(`/${b}/anon`)]).toEqual([
      '204',
      '200',
      '200',
    ]);
  });

  it('that make no sense are refused', async () => {
    const b = await newBucket();
    await put(`/${b}/k`);
    const xml = (inside: string): string => `<AccessControlPolicy>${inside}</AccessControlPolicy>`;
    const owner = `<Owner><ID>${alice.accountId}</ID></Owner>`;
    const grant = (grantee: string, permission = 'READ'): string =>
      `<AccessControlList><Grant><Grantee>${grantee}</Grantee><Permission>${permission}</Permission></Grant></AccessControlList>`;
    for (const target of [`/${b}?acl`, `/${b}/k?acl`]) {
      const cases: readonly (readonly [string, Record<string, string>, string])[] = [
        ['400 MissingSecurityHeader', {}, ''],
        ['400 InvalidArgument', { 'x-amz-acl': 'open' }, ''],
        ['400 InvalidArgument', { 'x-amz-grant-read': 'id="nobody"' }, ''],
        ['400 InvalidArgument', { 'x-amz-grant-read': 'somebody' }, ''],
        ['400 InvalidArgument', { 'x-amz-grant-read': 'uri="http://example.com"' }, ''],
        ['400 UnresolvableGrantByEmailAddress', { 'x-amz-grant-read': 'emailAddress="a@b.c"' }, ''],
        ['400 InvalidRequest', { 'x-amz-acl': 'private', 'x-amz-grant-read': `id="${bob.accountId}"` }, ''],
        ['400 UnexpectedContent', { 'x-amz-acl': 'private' }, xml(owner)],
        ['400 MalformedACLError', {}, '<x/>'],
        ['400 MalformedACLError', {}, xml(owner)],
        ['400 MalformedACLError', {}, xml(owner + grant(`<ID>${bob.accountId}</ID>`, 'ALL'))],
        ['400 MalformedACLError', {}, xml(owner + grant(''))],
        ['400 MalformedACLError', {}, xml(grant(`<ID>${bob.accountId}</ID>`))],
        ['400 InvalidArgument', {}, xml(owner + grant('<ID>nobody</ID>'))],
        [denied, {}, xml(`<Owner><ID>${bob.accountId}</ID></Owner>${grant(`<ID>${bob.accountId}</ID>`)}`)],
      ];
      for (const [answer, headers, body] of cases) {
        expect([target, headers, body, await put(target, alice, headers, body)]).toEqual([
          target,
          headers,
          body,
          answer,
        ]);
      }
      expect(await permissions(target)).toEqual(['FULL_CONTROL']);
    }
    expect(await put(`/${b}/none?acl`, alice, { 'x-amz-acl': 'private' }, '')).toBe('404 NoSuchKey');
  });
});

describe('a key that may only write', () => {
  const writeOnly = async (bucket: string): Promise<void> =>
    setPolicy(bucket, {
      Action: ['s3:PutObject', 's3:GetObject'],
      Principal: { AWS: `arn:aws:iam::${alice.accountId}:user/${dropbox.displayName}` },
    });

  it('sets no ACL but the default', async () => {
    const b = await newBucket();
    await writeOnly(b);
    expect(await put(`/${b}/k`, dropbox, { 'x-amz-acl': 'private' })).toBe('200');
    expect(await put(`/${b}/k`, dropbox, { 'x-amz-acl': 'bucket-owner-full-control' })).toBe('200');
    for (const headers of [{ 'x-amz-acl': 'public-read' }, { 'x-amz-grant-read': `id=${bob.accountId}` }]) {
      const given = headers as Record<string, string>;
      expect(await put(`/${b}/k`, dropbox, given)).toBe(denied);
      expect(await put(`/${b}/copy`, dropbox, { ...given, 'x-amz-copy-source': `/${b}/k` }, '')).toBe(denied);
      expect(
        await code(send({ method: 'POST', target: `/${b}/k?uploads`, as: dropbox, headers: given })),
      ).toBe(denied);
    }
    expect(await get(`/${b}/k`, null)).toBe(denied);
  });

  it('does not learn which accounts exist', async () => {
    const b = await newBucket();
    await writeOnly(b);
    for (const who of [dropbox, bob, null]) {
      for (const grantee of [`id=${bob.accountId}`, 'id=nobody', 'emailAddress=a@b.c']) {
        const headers = { 'x-amz-grant-read': grantee };
        expect([grantee, await put(`/${b}/k`, who, headers)]).toEqual([grantee, denied]);
        expect([grantee, await put('/access-new', dropbox, headers, '')]).toEqual([grantee, denied]);
      }
    }
  });

  it('does not see retention and legal hold of what it reads', async () => {
    const b = await newBucket({ 'x-amz-bucket-object-lock-enabled': 'true' });
    await writeOnly(b);
    await put(`/${b}/k`, alice, {
      'x-amz-tagging': 'a=b',
      'x-amz-object-lock-legal-hold': 'ON',
      'x-amz-object-lock-mode': 'GOVERNANCE',
      'x-amz-object-lock-retain-until-date': '2099-01-01T00:00:00Z',
    });
    const marks = async (as: Credential): Promise<string[]> =>
      [...(await send({ method: 'HEAD', target: `/${b}/k`, as })).headers.keys()].filter((name) =>
        /^x-amz-(?:object-lock|tagging)/.test(name),
      );
    expect(await marks(alice)).toHaveLength(4);
    expect(await marks(dropbox)).toEqual(['x-amz-tagging-count']);
  });
});

describe('a key whose rights change during a request', () => {
  /** Sends a request of alice, whose key is as `later` says once the request has been authenticated. */
  async function answer(later: Credential | undefined, request: Parameters<typeof send>[0]): Promise<string> {
    let finds = 0;
    const find = (): Promise<Credential | undefined> => Promise.resolve(finds++ === 0 ? alice : later);
    return code(createHarness({ backend, credentials: { find } }).send(request));
  }

  it('stores nothing that it may not store at the end', async () => {
    const b = await newBucket();
    await put(`/${b}/source`);
    const started = await send({ method: 'POST', target: `/${b}/upload?uploads` });
    const part = `/${b}/upload?partNumber=1&uploadId=${textOf(await started.text(), 'UploadId') ?? ''}`;
    const copy = { headers: { 'x-amz-copy-source': `/${b}/source` } };
    const reader = { ...alice, admin: false, policy: [{ bucket: '*', actions: ['s3:GetObject'] }] };
    for (const request of [
      { method: 'PUT', target: `/${b}/k`, body: 'x' },
      { method: 'PUT', target: `/${b}/k`, ...copy },
      { method: 'PUT', target: part, body: 'x' },
      { method: 'PUT', target: part, ...copy },
    ]) {
      expect(await answer(undefined, request)).toBe('403 InvalidAccessKeyId');
      expect(await answer(reader, request)).toBe(denied);
    }
    expect(await get(`/${b}/k`)).toBe('404 NoSuchKey');
    const parts = await (await send({ target: part.replace('partNumber=1&', '') })).text();
    expect(textsOf(parts, 'PartNumber')).toEqual([]);
    expect(await answer({ ...alice, displayName: 'alice 2' }, { method: 'PUT', target: `/${b}/k` })).toBe(
      '200',
    );
  });
});

describe('object ownership', () => {
  const controls = (rule: string): string =>
    `<OwnershipControls><Rule><ObjectOwnership>${rule}</ObjectOwnership></Rule></OwnershipControls>`;

  it('enforced for the bucket owner turns ACLs off', async () => {
    const b = await newBucket({ 'x-amz-acl': 'public-read' });
    await put(`/${b}/k`, alice, { 'x-amz-acl': 'public-read' });
    expect(await put(`/${b}?ownershipControls`, alice, {}, controls('BucketOwnerEnforced'))).toBe(
      '400 InvalidBucketAclWithObjectOwnership',
    );
    await put(`/${b}?acl`, alice, { 'x-amz-acl': 'private' }, '');
    expect(await put(`/${b}?ownershipControls`, alice, {}, controls('BucketOwnerEnforced'))).toBe('200');
    expect(await get(`/${b}/k`, null)).toBe(denied);
    await setPolicy(b, { Action: 's3:PutObject' });
    expect(await put(`/${b}/theirs`, bob)).toBe('200');
    expect([await get(`/${b}/theirs`), await get(`/${b}/theirs`, bob)]).toEqual(['200', denied]);
    for (const headers of [{ 'x-amz-acl': 'public-read' }, { 'x-amz-grant-read': `id="${bob.accountId}"` }]) {
      const wanted = '400 AccessControlListNotSupported';
      const given = headers as Record<string, string>;
      expect(await put(`/${b}/n`, alice, given)).toBe(wanted);
      expect(await put(`/${b}?acl`, alice, given, '')).toBe(wanted);
      expect(await put(`/${b}/k?acl`, alice, given, '')).toBe(wanted);
    }
    expect(await put(`/${b}/n`, bob, { 'x-amz-acl': 'bucket-owner-full-control' })).toBe('200');
    expect(await del(`/${b}?ownershipControls`)).toBe('204');
    expect(await get(`/${b}/k`, null)).toBe('200');
    expect(await get(`/${b}?ownershipControls`)).toBe('404 OwnershipControlsNotFoundError');
  });

  it('enforced for the bucket owner accepts the ACL private, which grants nothing', async () => {
    const b = await newBucket();
    const headers = { 'x-amz-acl': 'private' };
    await put(`/${b}/old`, alice, { 'x-amz-acl': 'public-read' });
    await put(`/${b}?ownershipControls`, alice, {}, controls('BucketOwnerEnforced'));
    await setPolicy(b, { Action: 's3:PutObject' });
    expect(await put(`/${b}/k`, bob, headers)).toBe('200');
    expect(await put(`/${b}/copy`, alice, { ...headers, 'x-amz-copy-source': `/${b}/k` }, '')).toBe('200');
    expect((await send({ method: 'POST', target: `/${b}/parts?uploads`, headers })).status).toBe(200);
    for (const target of [`/${b}?acl`, `/${b}/old?acl`]) {
      expect(await put(target, bob, headers, '')).toBe(denied);
      expect(await put(target, alice, headers, '')).toBe('200');
    }
    // With ACLs on again, the writer has gained nothing, and the older grant doesn't come back.
    await del(`/${b}?ownershipControls`);
    expect([await get(`/${b}/k`), await get(`/${b}/k`, bob)]).toEqual(['200', denied]);
    expect(await get(`/${b}/old`, null)).toBe(denied);
  });

  it('preferred for the bucket owner takes what is offered', async () => {
    const b = await newBucket({
      'x-amz-object-ownership': 'BucketOwnerPreferred',
      'x-amz-acl': 'public-read-write',
    });
    await put(`/${b}/theirs`, bob);
    await put(`/${b}/offered`, bob, { 'x-amz-acl': 'bucket-owner-full-control' });
    const owner = async (key: string, as: Credential): Promise<string | undefined> =>
      textOf(await (await send({ target: `/${b}/${key}?acl`, as })).text(), 'ID');
    expect([await owner('theirs', bob), await owner('offered', alice)]).toEqual([
      bob.accountId,
      alice.accountId,
    ]);
  });

  it('is one of three', async () => {
    const b = await newBucket();
    for (const body of [controls('Mine'), '<OwnershipControls></OwnershipControls>', '<x/>']) {
      expect(await put(`/${b}?ownershipControls`, alice, {}, body)).toBe('400 MalformedXML');
    }
    const headers = { 'x-amz-object-ownership': 'BucketOwnerEnforced', 'x-amz-acl': 'public-read' };
    expect(await put('/access-none', alice, headers, '')).toBe('400 InvalidBucketAclWithObjectOwnership');
    expect(await put('/access-none', alice, { 'x-amz-object-ownership': 'x' }, '')).toBe(
      '400 InvalidArgument',
    );
  });
});

describe('the public access block', () => {
  async function block(bucket: string, ...on: string[]): Promise<void> {
    const body = on.map((name) => `<${name}>true</${name}>`).join('');
    const xml = `<PublicAccessBlockConfiguration>${body}</PublicAccessBlockConfiguration>`;
    expect(await put(`/${bucket}?publicAccessBlock`, alice, {}, xml)).toBe('200');
  }

  it('is given back, and deleted', async () => {
    const b = await newBucket();
    await block(b);
    const none = await (await send({ target: `/${b}?publicAccessBlock` })).text();
    expect(textOf(none, 'BlockPublicAcls')).toBe('false');
    await block(b, 'IgnorePublicAcls');
    const one = await (await send({ target: `/${b}?publicAccessBlock` })).text();
    expect([textOf(one, 'IgnorePublicAcls'), textOf(one, 'BlockPublicPolicy')]).toEqual(['true', 'false']);
    expect(await del(`/${b}?publicAccessBlock`)).toBe('204');
    expect(await get(`/${b}?publicAccessBlock`)).toBe('404 NoSuchPublicAccessBlockConfiguration');
    expect(await put(`/${b}?publicAccessBlock`, alice, {}, '<x/>')).toBe('400 MalformedXML');
  });

  it('BlockPublicAcls refuses to set public ACLs', async () => {
    const b = await newBucket();
    await put(`/${b}/k`);
    await block(b, 'BlockPublicAcls');
    for (const acl of ['public-read', 'public-read-write', 'authenticated-read']) {
      const headers = { 'x-amz-acl': acl };
      expect(await put(`/${b}?acl`, alice, headers, '')).toBe(denied);
      expect(await put(`/${b}/n`, alice, headers)).toBe(denied);
      expect(await put(`/${b}/k?acl`, alice, headers, '')).toBe(denied);
      expect(await put(`/${b}/n`, alice, { ...headers, 'x-amz-copy-source': `/${b}/k` }, '')).toBe(denied);
      expect(await code(send({ method: 'POST', target: `/${b}/n?uploads`, headers }))).toBe(denied);
    }
    expect(await put(`/${b}/n`, alice, { 'x-amz-acl': 'private' })).toBe('200');
  });

  it('BlockPublicAcls also refuses to complete an upload that was started with a public ACL before', async () => {
    const b = await newBucket();
    const headers = { 'x-amz-acl': 'public-read' };
    const started = await send({ method: 'POST', target: `/${b}/k?uploads`, headers });
    const upload = `/${b}/k?uploadId=${textOf(await started.text(), 'UploadId') ?? ''}`;
    const part = await send({ method: 'PUT', target: `${upload}&partNumber=1`, body: 'x' });
    const etag = part.headers.get('etag') ?? '';
    const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
    await block(b, 'BlockPublicAcls');
    expect(await code(send({ method: 'POST', target: upload, body }))).toBe(denied);
    await block(b);
    expect(await code(send({ method: 'POST', target: upload, body }))).toBe('200');
  });

  it('IgnorePublicAcls leaves them without effect', async () => {
    const b = await newBucket({ 'x-amz-acl': 'public-read' });
    await put(`/${b}/k`, alice, { 'x-amz-acl': 'public-read' });
    await put(`/${b}/bobs`, alice, { 'x-amz-grant-read': `id="${bob.accountId}"` });
    await block(b, 'IgnorePublicAcls');
    expect([await get(`/${b}`, null), await get(`/${b}/k`, bob), await get(`/${b}/bobs`, bob)]).toEqual([
      denied,
      denied,
      '200',
    ]);
    expect(await put(`/${b}?acl`, alice, { 'x-amz-acl': 'public-read' }, '')).toBe('200');
  });

  it('BlockPublicPolicy refuses to set public policies', async () => {
    const b = await newBucket();
    await block(b, 'BlockPublicPolicy');
    expect(await put(`/${b}?policy`, alice, {}, policy(b, { Action: 's3:GetObject' }))).toBe(denied);
    await setPolicy(b, { Action: 's3:GetObject', Principal: { AWS: bob.accountId } });
    await setPolicy(b, { Effect: 'Deny', Action: 's3:GetObject' });
  });

  it('RestrictPublicBuckets keeps a public policy to the own account', async () => {
    const b = await newBucket();
    await put(`/${b}/k`);
    await setPolicy(b, { Action: 's3:GetObject' });
    await block(b, 'RestrictPublicBuckets');
    expect([await get(`/${b}/k`, null), await get(`/${b}/k`, bob)]).toEqual([denied, denied]);
    expect([await get(`/${b}/k`), await get(`/${b}/k`, dropbox)]).toEqual(['200', '200']);
    await setPolicy(b, { Action: 's3:GetObject', Principal: { AWS: bob.accountId } });
    expect(await get(`/${b}/k`, bob)).toBe('200');
  });

  it('is seen by the policy status', async () => {
    const isPublic = async (bucket: string): Promise<string | undefined> =>
      textOf(await (await send({ target: `/${bucket}?policyStatus` })).text(), 'IsPublic');
    const b = await newBucket();
    expect(await isPublic(b)).toBe('false');
    await put(`/${b}?acl`, alice, { 'x-amz-acl': 'authenticated-read' }, '');
    expect(await isPublic(b)).toBe('true');
    await block(b, 'IgnorePublicAcls');
    expect(await isPublic(b)).toBe('false');
    await setPolicy(b, { Action: 's3:GetObject' });
    expect(await isPublic(b)).toBe('true');
    await block(b, 'IgnorePublicAcls', 'RestrictPublicBuckets');
    expect(await isPublic(b)).toBe('false');
  });
});

/** Uploads one part and completes the upload twice. Returns the answers to these requests. */
async function uploadInParts(target: string, headers: Record<string, string>): Promise<string[]> {
  const begun = await send({ method: 'POST', target: `${target}?uploads`, headers });
  const upload = `${target}?uploadId=${textOf(await begun.text(), 'UploadId')}`;
  const etag = createHash('md5').update('x').digest('hex');
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
  const complete = () => code(send({ method: 'POST', target: upload, body }));
  return [await put(`${upload}&partNumber=1`), await complete(), await complete()];
}

async function denyingPuts(Condition: object): Promise<string> {
  const b = await newBucket();
  await setPolicy(b, { Effect: 'Deny', Action: 's3:PutObject', Condition });
  return b;
}

describe('conditions on new objects', () => {
  it.each([
    ['s3:x-amz-acl', { 'x-amz-acl': 'bucket-owner-full-control' }],
    ['s3:x-amz-grant-read', { 'x-amz-grant-read': `id=${bob.accountId}` }],
    ['s3:x-amz-storage-class', { 'x-amz-storage-class': 'STANDARD' }],
    ['s3:RequestObjectTag/a', { 'x-amz-tagging': 'a=b' }],
  ])('see %s in all requests of an upload as in the first one', async (key, headers) => {
    const required = await denyingPuts({ Null: { [key]: 'true' } });
    expect(await uploadInParts(`/${required}/k`, headers)).toEqual(['200', '200', '200']);
    const forbidden = await denyingPuts({ Null: { [key]: 'false' } });
    expect(await uploadInParts(`/${forbidden}/k`, {})).toEqual(['200', '200', '200']);
  });

  it.each([
    ['x-amz-copy-source', 'other/k', 'POST', '?uploads'],
    ['x-amz-metadata-directive', 'COPY', 'PUT', ''],
    ['x-amz-object-ownership', 'ObjectWriter', 'PUT', ''],
    ['if-none-match', '"x"', 'PUT', ''],
  ])('are not met by %s: %s where it has no such effect', async (name, value, method, query) => {
    const b = await denyingPuts({ Null: { [`s3:${name}`]: 'true' } });
    expect(
      await code(send({ method, target: `/${b}/k${query}`, headers: { [name]: value }, body: '' })),
    ).toBe(denied);
  });

  it('see the tags that a copy takes from its source', async () => {
    const source = await newBucket();
    await put(`/${source}/k`, alice, { 'x-amz-tagging': 'public=yes' });
    const b = await denyingPuts({ StringEquals: { 's3:RequestObjectTag/public': 'yes' } });
    expect(await put(`/${b}/k`, alice, { 'x-amz-copy-source': `${source}/k` }, '')).toBe(denied);
  });
});

describe.each([
  ['POST', `/k?uploadId=${'0'.repeat(32)}`],
  ['POST', '?delete'],
  ['PUT', '/k?tagging'],
  ['PUT', '/k?retention'],
  ['PUT', '?versioning'],
  ['PUT', '?policy'],
])('the document of %s %s', (method, path) => {
  const request = {
    method,
    body: 'x',
    headers: { 'content-md5': createHash('md5').update('x').digest('base64') },
  };

  it('is not parsed for another account', async () => {
    expect(await code(send({ ...request, target: `/${await newBucket()}${path}`, as: bob }))).toBe(denied);
  });

  it('is refused if the key was removed while it arrived', async () => {
    const answers = [alice];
    const late = createHarness({ backend, credentials: { find: async () => answers.shift() } });
    expect(await code(late.send({ ...request, target: `/${await newBucket()}${path}` }))).toBe(
      '403 InvalidAccessKeyId',
    );
  });
});
