import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { accountId, allow, document, type Keys } from '../../../iam/sts/testing/gateway.ts';
import { alice } from '../../../s3/testing/harness.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { controlHeaders, controlPath, openGateway, tagSet, type Gateway } from './gateway.ts';

const idp = await OidcProvider.start();
let gateway: Gateway;
let eTag: string;
beforeEach(async () => {
  gateway = await openGateway(idp);
  await gateway.send(alice, 'PUT /data');
  eTag = String((await gateway.send(alice, 'PUT /data/a')).headers['etag']);
});
afterEach(() => gateway[Symbol.asyncDispose]());
afterAll(() => idp[Symbol.asyncDispose]());

const denied = 'AccessDenied';
const deny = (Action: string, Condition?: object): object => ({
  Effect: 'Deny',
  Action,
  Resource: '*',
  Condition,
});
const outcomes = async (...calls: Promise<{ outcome: string }>[]): Promise<string[]> =>
  (await Promise.all(calls)).map(({ outcome }) => outcome);

async function setPolicy(...statements: object[]): Promise<void> {
  const Resource = ['arn:aws:s3:::data', 'arn:aws:s3:::data/*'];
  const body = document(...statements.map((one) => ({ ...one, Principal: '*', Resource })));
  expect((await gateway.send(alice, 'PUT /data?policy', { body })).outcome).toBe('ok');
}

test.each(['aws:ViaAWSService', 'aws:PrincipalIsAWSService'])(
  'a network fence with %s holds',
  async (key) => {
    const { send, call } = gateway;
    for (const [range, wanted] of [
      ['192.0.2.0/24', 'ok'],
      ['10.0.0.0/8', denied],
    ]) {
      const Condition = { NotIpAddress: { 'aws:SourceIp': range }, Bool: { [key]: 'false' } };
      const user = await gateway.addUser(allow('*'), deny('*', Condition));
      const role = await gateway.addRole([{}, { Effect: 'Deny', Condition }]);
      await setPolicy(allow('s3:GetObject'), deny('s3:*', Condition));
      expect(
        await outcomes(
          send(undefined, 'GET /data/a'),
          send(alice, 'GET /data/a'),
          send(user, 'GET /'),
          call(user, 'iam:ListUsers'),
          call(user, 'sts:AssumeRole'),
          call(alice, 'sts:AssumeRole', role),
          gateway.signIn(role),
        ),
      ).toEqual(Array(7).fill(wanted));
    }
  },
);

test.each(['aws:ViaAWSService', 'aws:PrincipalIsAWSService'])(
  '%s lets no anonymous caller in',
  async (key) => {
    const reading = (Condition?: object): object => allow('s3:GetObject', '*', { Condition });
    for (const [wanted, ...statements] of [
      [denied, reading({ Bool: { [key]: 'false' } })],
      [denied, reading({ Null: { [key]: 'false' } })],
      [denied, reading(), deny('s3:GetObject', { Null: { [key]: 'true' } })],
      [denied, reading(), deny('s3:GetObject', { BoolIfExists: { [key]: 'true' } })],
      [denied, reading(), deny('s3:GetObject', { StringNotEquals: { [key]: 'false' } })],
      ['ok', reading({ BoolIfExists: { [key]: 'false' } })],
      ['ok', reading({ Null: { [key]: 'true' } })],
    ] as const) {
      await setPolicy(...statements);
      const gets = [undefined, alice].map((caller) => gateway.send(caller, 'GET /data/a'));
      expect(await outcomes(...gets), JSON.stringify(statements)).toEqual([wanted, 'ok']);
    }
  },
);

test('IAM and its simulation have the keys that every request has', async () => {
  const Condition = {
    Bool: { 'aws:ViaAWSService': 'false' },
    StringEquals: { 'aws:ResourceAccount': accountId },
  };
  const statement = allow('*', '*', { Condition });
  const { field } = await gateway.call(await gateway.addUser(statement), 'iam:SimulateCustomPolicy', {
    'PolicyInputList.member.1': document(statement),
    'ActionNames.member.1': 's3:GetObject',
  });
  expect(field('EvalDecision')).toBe('allowed');
});

test('an explanation says why a key has no value', async () => {
  const rights = document(allow('*', '*', { Condition: { StringEquals: { 'aws:SourceVpc': 'v' } } }));
  const { unmetConditions } = await gateway.explain({
    credential: { ...alice, policy: [], policies: [{ source: 'p', rights }] },
    ...{ action: 's3:GetObject', resource: 'arn:aws:s3:::data/a', resourceAccount: accountId },
    ...{ values: () => undefined, withUnmetConditions: true },
  });
  expect(unmetConditions).toEqual([expect.stringContaining('because s3d has no VPCs')]);
});

test("the quotes of an ETag don't count, in the request or in the policy", async () => {
  const spellings = [eTag, eTag.slice(1, -1)];
  for (const written of spellings) {
    await setPolicy(deny('s3:PutObject', { StringEquals: { 's3:if-match': written } }));
    const puts = [...spellings, '*'].map((sent) =>
      gateway.send(alice, 'PUT /data/a', { headers: { 'if-match': sent } }),
    );
    expect(await outcomes(...puts)).toEqual([denied, denied, 'ok']);
  }
});

test('sts:DurationSeconds is the parameter or its default', async () => {
  const Condition = { NumericGreaterThan: { 'sts:DurationSeconds': 900 } };
  const role = await gateway.addRole([{}, { Effect: 'Deny', Condition }]);
  const user = await gateway.addUser(deny('sts:*', Condition));
  for (const [asked, wanted] of [
    [{}, denied],
    [{ DurationSeconds: '901' }, denied],
    [{ DurationSeconds: '900' }, 'ok'],
  ] as const) {
    expect(
      await outcomes(
        gateway.call(alice, 'sts:AssumeRole', { ...role, ...asked }),
        gateway.signIn({ ...role, ...asked }),
        gateway.call(user, 'sts:AssumeRole', asked),
      ),
    ).toEqual([wanted, wanted, wanted]);
  }
});

describe("a provider's token", () => {
  test.each([
    ['email', { email: 'x' }],
    ['amr', { amr: ['pwd', 'x'] }],
    ['oaud', { aud: ['s3d', 'x'], azp: 's3d' }],
    ['realm.Roles', { realm: { Roles: ['x'] } }],
  ])('shows the trust policy its %s', async (claim, claims) => {
    const Condition = { 'ForAnyValue:StringEquals': { [`${gateway.issuer}:${claim}`]: 'x' } };
    const role = await gateway.addRole([{}, { Effect: 'Deny', Condition }]);
    expect(await outcomes(gateway.signIn(role, claims), gateway.signIn(role))).toEqual([denied, 'ok']);
  });

  test('gains nothing by an unverified email address', async () => {
    const ours = { [`${gateway.issuer}:email`]: '*@example.com' };
    for (const [trust, ifVerified] of [
      [[{ Condition: { StringLike: ours } }], 'ok'],
      [[{}, { Effect: 'Deny', Condition: { StringNotLike: ours } }], 'ok'],
      [[{}, { Effect: 'Deny', Condition: { StringLike: ours } }], denied],
    ] as const) {
      const role = await gateway.addRole(trust);
      const logins = [true, false, 'false'].map((is) =>
        gateway.signIn(role, { email: 'ann@example.com', email_verified: is }),
      );
      expect(await outcomes(...logins)).toEqual([ifVerified, denied, denied]);
    }
  });

  test('gives flat tags and a source identity, which need permission and pass to the next role', async () => {
    const tag = { 'https://aws.amazon.com/tags/principal_tags/Team': 'red' };
    const identity = { 'https://aws.amazon.com/source_identity': 'ann' };
    const Condition = { StringEquals: { 'aws:PrincipalTag/team': 'red', 'aws:SourceIdentity': 'ann' } };
    const role = await gateway.addRole([{}], allow('*', '*', { Condition }));
    for (const [transitive, wanted] of [
      [['team'], 'ok'],
      ['Team', 'ok'],
      [[], denied],
    ]) {
      const first = await gateway.signIn(role, {
        ...tag,
        ...identity,
        'https://aws.amazon.com/tags/transitive_tag_keys': transitive,
      });
      expect(first.field('SourceIdentity')).toBe('ann');
      const second = await gateway.call(first.keys, 'sts:AssumeRole', role);
      expect(await outcomes(gateway.send(first.keys, 'GET /'), gateway.send(second.keys, 'GET /'))).toEqual([
        'ok',
        wanted,
      ]);
    }
    const plain = await gateway.addRole([{ Action: 'sts:AssumeRoleWithWebIdentity' }]);
    expect(await outcomes(gateway.signIn(plain, tag), gateway.signIn(plain, identity))).toEqual([
      denied,
      denied,
    ]);
    for (const name of Object.keys({ ...tag, ...identity }))
      expect((await gateway.signIn(role, { [name]: 7 })).outcome).toBe('InvalidIdentityToken');
  });
});

describe('the tags of a bucket', () => {
  let count = 0;
  const create = (as: Keys, team: string) =>
    gateway.send(as, `PUT /new-${++count}`, {
      body: `<CreateBucketConfiguration>${tagSet('team', team)}</CreateBucketConfiguration>`,
    });
  const tag = (as: Keys, team: string) =>
    gateway.send(as, `POST ${controlPath('data')}`, {
      headers: controlHeaders,
      body: `<TagResourceRequest>${tagSet('team', team)}</TagResourceRequest>`,
    });
  const isRed = { StringEquals: { 'aws:RequestTag/team': 'red' } };

  test('can be required', async () => {
    const user = await gateway.addUser(
      allow(['s3:CreateBucket', 's3:TagResource'], '*', { Condition: isRed }),
    );
    expect(await outcomes(create(user, 'red'), tag(user, 'red'))).toEqual(['ok', 'ok']);
    expect(await outcomes(create(user, 'blue'), tag(user, 'blue'), gateway.send(user, 'PUT /bare'))).toEqual([
      denied,
      denied,
      denied,
    ]);
    await setPolicy(deny('s3:PutBucketTagging'));
    expect((await tag(user, 'red')).outcome).toBe(denied);
  });

  test('need an Allow of the older or the newer action, and no Deny of either', async () => {
    for (const [statements, wanted] of [
      [[], denied],
      [[allow('s3:PutBucketTagging')], 'ok'],
      [[allow('s3:*'), deny('s3:PutBucketTagging')], denied],
      [[allow('s3:*'), deny('s3:TagResource', isRed)], denied],
    ] as const) {
      const user = await gateway.addUser(allow('s3:CreateBucket'), ...statements);
      expect(await outcomes(create(user, 'red'), tag(user, 'red'))).toEqual([wanted, wanted]);
    }
  });

  test('can be kept from UntagResource', async () => {
    const user = await gateway.addUser(
      allow('s3:*'),
      deny('s3:UntagResource', { 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'team' } }),
    );
    const untag = (key: string) =>
      gateway.send(user, `DELETE ${controlPath('data')}?tagKeys=${key}`, { headers: controlHeaders });
    expect(await outcomes(untag('team'), untag('other'))).toEqual([denied, 'ok']);
  });
});
