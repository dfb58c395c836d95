import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import { alice, bob, textOf } from '../../s3/testing/harness.ts';
import {
  accountId,
  allow,
  document,
  inline,
  openGateway,
  trust,
  type Gateway,
  type Keys,
} from './testing/gateway.ts';

const reading = allow('s3:GetObject');
const everything = { grants: [{ bucket: '*', actions: ['s3:GetObject', 's3:PutObject'] }] };
const readOnly = 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess';
const tag = (key: string, value: string) => ({ 'Tags.member.1.Key': key, 'Tags.member.1.Value': value });

let gateway: Gateway;
beforeEach(async () => {
  gateway = await openGateway();
});

async function rightsOf(keys: Keys): Promise<string[]> {
  const allowed = [];
  for (const method of ['GET', 'PUT'])
    if ((await gateway.outcome(keys, `${method} /data/a`)) === 'ok') allowed.push(method);
  return allowed;
}

it('tells callers who they are', async () => {
  const who = async (keys: Keys) => {
    const { text } = await gateway.sts(keys, 'GetCallerIdentity');
    return ['Arn', 'UserId'].map((name) => textOf(text, name));
  };
  const ann = await gateway.addUser('ann');
  expect(await who(alice)).toEqual([`arn:aws:iam::${accountId}:root`, accountId]);
  expect(await who(ann)).toEqual([`arn:aws:iam::${accountId}:user/ann`, ann.accessKeyId]);
  for (const keys of [alice, ann]) expect(await who(await gateway.assume(keys))).toEqual(await who(keys));
  expect(await who(await gateway.assume(alice, await gateway.addRole('r')))).toEqual([
    `arn:aws:sts::${accountId}:assumed-role/r/job`,
    expect.stringMatching(/^\w+:job$/),
  ]);
});

describe('GetSessionToken', () => {
  it('gives the rights of the key, but not those of an administrator', async () => {
    const session = await gateway.assume(alice, {}, 'GetSessionToken');
    expect(session.lifetimeS).toBe(12 * 3600);
    expect(await rightsOf(session)).toEqual(['GET', 'PUT']);
    expect(await gateway.find(session)).toMatchObject({ admin: false, isOfAdmin: true });
    expect((await gateway.sts(session, 'GetSessionToken')).outcome).toBe('AccessDenied');
    expect(gateway.log).toMatchObject([
      {
        audit: 'session',
        action: 'GetSessionToken',
        accessKeyId: alice.accessKeyId,
        issuedKeyId: session.accessKeyId,
      },
    ]);
    expect(JSON.stringify(gateway.log)).not.toContain(session.temporary.token);
    expect(JSON.stringify(gateway.log)).not.toContain(session.secretAccessKey);
  });

  it.each([{ Policy: document(reading) }, { TokenCode: '123456' }, { DurationSeconds: '899' }])(
    'refuses %o',
    async (parameters) => {
      expect((await gateway.sts(alice, 'GetSessionToken', parameters)).outcome).toBe('ValidationError');
    },
  );
});

describe('AssumeRole without a role', () => {
  it.each([{}, { RoleArn: '' }, { RoleArn: 'arn:xxx:xxx:xxx:xxxx' }])(
    'narrows the rights of the caller: %o',
    async (role) => {
      expect(await rightsOf(await gateway.assume(alice, { ...role, Policy: document(reading) }))).toEqual([
        'GET',
      ]);
    },
  );

  it.each([
    [`arn:aws:iam::${accountId}:role/mistyped`, 'AccessDenied'],
    [`arn:aws:iam::${accountId}:roles/r`, 'ValidationError'],
    ['arn:aws:iam:::role/r', 'ValidationError'],
    ['r', 'ValidationError'],
  ])("doesn't take %s for no role", async (RoleArn, code) => {
    await gateway.addRole('r');
    expect((await gateway.sts(alice, 'AssumeRole', { RoleArn, RoleSessionName: 'job' })).outcome).toBe(code);
  });

  it('keeps the policy and the expiry of a service key', async () => {
    const terms = { policy: document(reading), expiresMs: gateway.time.nowMs + 60_000 };
    const session = await gateway.assume(await gateway.addUser('ann', everything, terms), {
      Policy: document(allow('*')),
    });
    expect(await rightsOf(session)).toEqual(['GET']);
    expect(session.lifetimeS).toBe(60);
  });

  it('lets a token neither renew itself nor shed its policy', async () => {
    const first = await gateway.assume(alice, { 'PolicyArns.member.1.arn': readOnly });
    gateway.time.nowMs += 3000_000;
    for (const parameters of [{}, { Policy: document(allow('*')) }]) {
      const second = await gateway.assume(first, parameters);
      expect(second.lifetimeS).toBe(600);
      expect(await rightsOf(second)).toEqual(['GET']);
    }
    const role = await gateway.addRole('r', { trustPolicy: trust({ Principal: { AWS: '*' } }) });
    await expect(gateway.assume(first, role)).rejects.toThrow('AccessDenied');
  });

  it("doesn't let callers choose the tags that policies see", async () => {
    const Condition = { StringEquals: { 'aws:PrincipalTag/team': 'red' } };
    const ann = await gateway.addUser('ann', inline(allow('s3:*', '*', { Condition })));
    expect(await rightsOf(await gateway.assume(ann, tag('team', 'red')))).toEqual([]);
  });

  it('obeys a Deny', async () => {
    const ann = await gateway.addUser('ann', inline({ ...allow('sts:AssumeRole'), Effect: 'Deny' }));
    await expect(gateway.assume(ann)).rejects.toThrow('AccessDenied');
  });

  it.each([
    ['MalformedPolicyDocument', { Policy: '{' }],
    ['MalformedPolicyDocument', { 'PolicyArns.member.1.arn': `arn:aws:iam::${accountId}:policy/none` }],
    [
      'PackedPolicyTooLarge',
      { Policy: document(allow('s3:*', `arn:aws:s3:::${randomBytes(4900).toString('hex')}`)) },
    ],
  ])('answers %s (%#)', async (code, parameters) => {
    expect((await gateway.sts(alice, 'AssumeRole', parameters)).outcome).toBe(code);
  });

  it("serves an Iceberg catalogue's policy, also for a multipart upload", async () => {
    const Policy = document(
      allow(
        ['s3:GetObject', 's3:PutObject', 's3:DeleteObject'],
        ['arn:aws:s3:::data/t1', 'arn:aws:s3:::data/t1/*'],
      ),
      allow('s3:ListBucket', 'arn:aws:s3:::data', { Condition: { StringLike: { 's3:prefix': 't1/*' } } }),
      allow('s3:GetBucketLocation', 'arn:aws:s3:::data'),
      allow(['kms:Decrypt', 'kms:GenerateDataKey'], `arn:aws:kms:us-east-1:${accountId}:key/k`),
    );
    const session = await gateway.assume(alice, {
      Policy,
      ExternalId: 'lake',
      RoleSessionName: 'iceberg',
      ...tag('table', 't1'),
    });
    const id = textOf((await gateway.send(session, 'POST /data/t1/f?uploads')).text, 'UploadId') ?? '';
    const part = await gateway.send(session, `PUT /data/t1/f?partNumber=1&uploadId=${id}`, { body: 'rows' });
    const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.get('etag')}</ETag></Part></CompleteMultipartUpload>`;
    expect((await gateway.send(session, `POST /data/t1/f?uploadId=${id}`, { body })).outcome).toBe('ok');
    expect((await gateway.send(session, 'GET /data/t1/f')).text).toBe('rows');
    expect(await gateway.outcome(session, 'GET /data?prefix=t1%2F')).toBe('ok');
    for (const line of ['GET /data', 'GET /data/a', 'POST /data/t2/f?uploads'])
      expect(await gateway.outcome(session, line)).toBe('AccessDenied');
  });
});

describe('AssumeRole', () => {
  it("gives the role's rights in place of the caller's", async () => {
    const role = await gateway.addRole('r', { ...inline(reading), path: '/jobs/' });
    expect(await rightsOf(await gateway.assume(alice, role))).toEqual(['GET']);
    expect(
      await rightsOf(await gateway.assume(alice, { ...role, Policy: document(allow('s3:PutObject')) })),
    ).toEqual([]);
    expect(await gateway.find(await gateway.assume(alice, role))).toMatchObject({ admin: false });
    await expect(gateway.assume(await gateway.addUser('ann', everything), role)).rejects.toThrow(
      'AccessDenied',
    );
  });

  it('lets another account in only by the trust policy, and with its external ID', async () => {
    await expect(gateway.assume(bob, await gateway.addRole('own'))).rejects.toThrow('AccessDenied');
    const Condition = { StringEquals: { 'sts:ExternalId': 'secret' } };
    const trustPolicy = trust({ Principal: { AWS: bob.accountId }, Condition });
    const role = await gateway.addRole('r', { ...inline(reading), trustPolicy });
    await expect(gateway.assume(bob, role)).rejects.toThrow('AccessDenied');
    await expect(gateway.assume(bob, { ...role, ExternalId: 'wrong' })).rejects.toThrow('AccessDenied');
    expect(await rightsOf(await gateway.assume(bob, { ...role, ExternalId: 'secret' }))).toEqual(['GET']);
  });

  it("keeps to the role's longest duration, and a chain to the end of its first session", async () => {
    const role = await gateway.addRole('r', { ...inline(allow('sts:*')), maxSessionS: 7200 });
    await expect(gateway.assume(alice, { ...role, DurationSeconds: '7201' })).rejects.toThrow(
      'ValidationError',
    );
    const first = await gateway.assume(alice, { ...role, DurationSeconds: '7200' });
    await expect(gateway.assume(first, { ...role, DurationSeconds: '3601' })).rejects.toThrow(
      'ValidationError',
    );
    gateway.time.nowMs += 7000_000;
    expect((await gateway.assume(first, role)).lifetimeS).toBe(200);
  });

  it('needs permission for tags and a source identity', async () => {
    const role = await gateway.addRole('r', { trustPolicy: trust({ Action: 'sts:AssumeRole' }) });
    await expect(gateway.assume(alice, { ...role, ...tag('a', 'b') })).rejects.toThrow('sts:TagSession');
    await expect(gateway.assume(alice, { ...role, SourceIdentity: 'ann' })).rejects.toThrow(
      'sts:SetSourceIdentity',
    );
  });

  it('passes transitive tags and the source identity along a chain', async () => {
    const Condition = { StringEquals: { 'aws:PrincipalTag/team': 'red', 'aws:SourceIdentity': 'ann' } };
    const role = await gateway.addRole('r', inline(allow('sts:*'), { ...reading, Condition }));
    const tagged = { ...role, ...tag('Team', 'red'), SourceIdentity: 'ann' };
    const plain = await gateway.assume(alice, tagged);
    expect(await rightsOf(plain)).toEqual(['GET']);
    expect(await rightsOf(await gateway.assume(plain, role))).toEqual([]);
    const transitive = await gateway.assume(alice, { ...tagged, 'TransitiveTagKeys.member.1': 'team' });
    expect(await rightsOf(await gateway.assume(transitive, role))).toEqual(['GET']);
    await expect(gateway.assume(transitive, { ...role, ...tag('TEAM', 'blue') })).rejects.toThrow(
      'InvalidParameterValue',
    );
    await expect(gateway.assume(transitive, { ...role, SourceIdentity: 'bob' })).rejects.toThrow(
      'ValidationError',
    );
  });
});

it('refuses an account in RoleArn that is too long to be looked up', async () => {
  const role = { RoleArn: `arn:aws:iam::${'\u00e9'.repeat(1000)}:role/r`, RoleSessionName: 'job' };
  expect((await gateway.sts(alice, 'AssumeRole', role)).outcome).toBe('ValidationError');
});
