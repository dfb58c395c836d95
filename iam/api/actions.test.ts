/** Calls the IAM API in process with the AWS SDK. `vitest run FILE -u` rewrites the list of actions in the manual. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { alice, bob } from '../../s3/testing/harness.ts';
import type { KeyTerms, User } from '../store/entities.ts';
import { testActor } from '../testing/memory_directory.ts';
import { actionsBySubject } from './actions.ts';
import { accountId, allow, documentOf, openIam, outcome } from './testing/harness.ts';

const denied = '403 AccessDenied';
const missing = '404 NoSuchEntity';
const conflict = '409 DeleteConflict';
const arn = (rest: string): string => `arn:aws:iam::${accountId}:${rest}`;
const readOnly = 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess';
const PolicyDocument = documentOf(allow('s3:GetObject', 'arn:aws:s3:::b/a b+&<ü>/*'));
const trust = documentOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: arn('root') } });
const ann = { UserName: 'ann' };

it('lists its actions in the manual', async () => {
  const page = readFileSync(new URL('../../docs/reference/iam.md', import.meta.url), 'utf8');
  const rows = Object.entries(actionsBySubject).map(
    ([title, actions]) => `| ${title} | ${Object.keys(actions).join(', ')} |\n`,
  );
  const head = '| subject | actions |\n|---|---|\n';
  await expect(page.slice(0, page.indexOf(head)) + head + rows.join('')).toMatchFileSnapshot(
    '../../docs/reference/iam.md',
  );
});

describe('entities', () => {
  it('keeps the ID, key and groups of a renamed user, and deletes only an empty one', async () => {
    const { iam, audit } = await openIam();
    const { User: made } = await iam.createUser({ ...ann, Path: '/a/', Tags: [{ Key: 'team', Value: 'x' }] });
    expect(made).toMatchObject({ Arn: arn('user/a/ann'), Tags: [{ Key: 'team', Value: 'x' }] });
    const { AccessKey: key } = await iam.createAccessKey(ann);
    await iam.createGroup({ GroupName: 'staff' });
    await iam.addUserToGroup({ ...ann, GroupName: 'STAFF' });
    await iam.updateUser({ ...ann, NewUserName: 'bea', NewPath: '/b/' });
    await iam.updateGroup({ GroupName: 'staff', NewGroupName: 'crew' });
    const bea = { UserName: 'bea', GroupName: 'crew', AccessKeyId: key?.AccessKeyId };
    expect((await iam.getGroup(bea)).Users).toMatchObject([{ UserId: made?.UserId, Arn: arn('user/b/bea') }]);
    expect((await iam.listGroupsForUser(bea)).Groups).toMatchObject([{ GroupName: 'crew' }]);
    await iam.updateAccessKey({ ...bea, Status: 'Inactive' });
    expect((await iam.listAccessKeys(bea)).AccessKeyMetadata).toMatchObject([
      { UserName: 'bea', Status: 'Inactive' },
    ]);
    expect(await outcome(iam.deleteGroup(bea))).toBe(conflict);
    await iam.removeUserFromGroup(bea);
    expect(await outcome(iam.deleteUser(bea))).toBe(conflict);
    await iam.deleteAccessKey(bea);
    await iam.deleteUser(bea);
    await iam.deleteGroup(bea);
    expect(await outcome(iam.getUser(bea))).toBe(missing);
    expect(JSON.stringify(audit[0])).toMatch(new RegExp(`(?=.*CreateUser)(?=.*${alice.accessKeyId})`));
    expect(JSON.stringify(audit)).not.toContain(key?.SecretAccessKey);
  });

  it('describes a key of the config as the root, and gives it no keys', async () => {
    const { iam } = await openIam();
    expect((await iam.getUser({})).User).toMatchObject({ Arn: arn('root'), UserName: 'alice' });
    expect(await outcome(iam.createAccessKey({}))).toBe('400 ValidationError');
  });

  it('pages by name, whatever is deleted in between', async () => {
    const { iam } = await openIam();
    for (const UserName of ['d', 'C', 'b', 'A'])
      await iam.createUser({ UserName, Path: UserName === 'C' ? '/' : '/p/' });
    const first = await iam.listUsers({ MaxItems: 2, PathPrefix: '/p' });
    expect(first).toMatchObject({ IsTruncated: true, Users: [{ UserName: 'A' }, { UserName: 'b' }] });
    await iam.deleteUser({ UserName: 'b' });
    const second = await iam.listUsers({ MaxItems: 1, PathPrefix: '/p', Marker: first.Marker });
    expect(second).toMatchObject({ IsTruncated: false, Users: [{ UserName: 'd' }] });
    expect((await iam.getAccountSummary({})).SummaryMap).toMatchObject({ Users: 3, Groups: 0 });
  });

  it('keeps the versions and uses of a managed policy', async () => {
    const { iam } = await openIam();
    const PolicyArn = (await iam.createPolicy({ PolicyName: 'p', Path: '/x/', PolicyDocument })).Policy?.Arn;
    const all = { ...ann, PolicyArn, RoleName: 'r', PolicyDocument };
    await iam.createUser({ ...ann, PermissionsBoundary: PolicyArn });
    await iam.createRole({ RoleName: 'r', AssumeRolePolicyDocument: trust });
    await iam.attachRolePolicy(all);
    for (let i = 0; i < 4; i++) await iam.createPolicyVersion({ ...all, SetAsDefault: i === 1 });
    expect(await outcome(iam.createPolicyVersion(all))).toBe('409 LimitExceeded');
    expect((await iam.getPolicy(all)).Policy).toMatchObject({
      DefaultVersionId: 'v3',
      AttachmentCount: 1,
      PermissionsBoundaryUsageCount: 1,
    });
    const { PolicyVersion } = await iam.getPolicyVersion({ PolicyArn, VersionId: 'v1' });
    expect(decodeURIComponent(PolicyVersion?.Document ?? '')).toBe(PolicyDocument);
    expect(await iam.listEntitiesForPolicy(all)).toMatchObject({
      PolicyUsers: [ann],
      PolicyRoles: [{ RoleName: 'r' }],
      PolicyGroups: [],
    });
    expect((await iam.listPolicies({ OnlyAttached: true })).Policies).toMatchObject([{ Arn: PolicyArn }]);
    expect((await iam.listPolicies({ Scope: 'AWS' })).Policies?.map(({ Arn }) => Arn)).toContain(readOnly);
    expect(await outcome(iam.deletePolicyVersion({ PolicyArn, VersionId: 'v3' }))).toBe(conflict);
    await iam.setDefaultPolicyVersion({ PolicyArn, VersionId: 'v1' });
    for (const VersionId of ['v2', 'v3', 'v4', 'v5']) await iam.deletePolicyVersion({ PolicyArn, VersionId });
    await iam.createPolicyVersion(all);
    expect((await iam.listPolicyVersions(all)).Versions).toMatchObject([
      { VersionId: 'v6' },
      { VersionId: 'v1' },
    ]);
    expect(await outcome(iam.deleteRole(all))).toBe(conflict);
    await iam.detachRolePolicy(all);
    await iam.deleteUserPermissionsBoundary(ann);
    expect(await outcome(iam.deletePolicy(all))).toBe(conflict);
    await iam.deletePolicyVersion({ PolicyArn, VersionId: 'v6' });
    await iam.deletePolicy(all);
    expect(await outcome(iam.createPolicyVersion({ PolicyArn: readOnly, PolicyDocument }))).toBe(denied);
    expect(await outcome(iam.createPolicy({ PolicyName: 'q', PolicyDocument: '{}' }))).toBe(
      '400 MalformedPolicyDocument',
    );
  });

  it('changes roles, providers and their tags', async () => {
    const { iam } = await openIam();
    const role = { RoleName: 'r' };
    await iam.createRole({
      ...role,
      AssumeRolePolicyDocument: trust,
      Description: 'old',
      Tags: [{ Key: 'a', Value: '1' }],
    });
    await iam.updateRole({ ...role, MaxSessionDuration: 7200 });
    await iam.tagRole({
      ...role,
      Tags: [
        { Key: 'A', Value: '2' },
        { Key: 'b', Value: '' },
      ],
    });
    await iam.untagRole({ ...role, TagKeys: ['B'] });
    expect((await iam.getRole(role)).Role).toMatchObject({
      Description: 'old',
      MaxSessionDuration: 7200,
      Tags: [{ Key: 'A', Value: '2' }],
    });
    expect(await outcome(iam.updateAssumeRolePolicy({ ...role, PolicyDocument }))).toBe(
      '400 MalformedPolicyDocument',
    );
    const { OpenIDConnectProviderArn } = await iam.createOpenIDConnectProvider({
      Url: 'https://id.test/realm',
      ClientIDList: ['a'],
    });
    expect(OpenIDConnectProviderArn).toBe(arn('oidc-provider/id.test/realm'));
    await iam.addClientIDToOpenIDConnectProvider({ OpenIDConnectProviderArn, ClientID: 'b' });
    expect(await iam.getOpenIDConnectProvider({ OpenIDConnectProviderArn })).toMatchObject({
      Url: 'id.test/realm',
      ClientIDList: ['a', 'b'],
    });
    expect((await iam.listInstanceProfilesForRole(role)).InstanceProfiles).toEqual([]);
    expect(await outcome(iam.createAccountAlias({ AccountAlias: 'ours' }))).toBe('501 NotImplemented');
  });

  it('sets a password, which its user can change with the old one', async () => {
    const { iam, userWith, directory, passwords } = await openIam();
    const own = await userWith('ann', allow('iam:ChangePassword', arn('user/${aws:username}')));
    expect(await outcome(iam.createLoginProfile({ ...ann, Password: 'short' }))).toBe(
      '400 PasswordPolicyViolation',
    );
    await iam.createLoginProfile({ ...ann, Password: 'the first one', PasswordResetRequired: true });
    expect(
      await outcome(own.changePassword({ OldPassword: 'a wrong one', NewPassword: 'the second one' })),
    ).toBe(denied);
    await own.changePassword({ OldPassword: 'the first one', NewPassword: 'the second one' });
    const { loginProfile } = await directory.get({ kind: 'user', accountId, name: 'ann' });
    expect(await passwords.verify('the second one', loginProfile?.hash)).toBe(true);
    expect((await iam.getLoginProfile(ann)).LoginProfile?.PasswordResetRequired).toBe(false);
    await iam.deleteLoginProfile(ann);
    expect(await outcome(iam.getLoginProfile(ann))).toBe(missing);
  });
});

describe('permissions', () => {
  it('refuses every action to a key with all rights of S3', async () => {
    const full = { ...alice, accessKeyId: 'AKIAFULL', displayName: 'full', admin: false };
    const { iam, as, directory } = await openIam([full]);
    await iam.createUser(ann);
    await directory.change(testActor, (change) => change.create({ kind: 'group', accountId, name: 'g' }));
    const client = as(full) as unknown as Record<string, (input: object) => Promise<unknown>>;
    const input = {
      ...{
        ...ann,
        GroupName: 'g',
        RoleName: 'r',
        PolicyName: 'p',
        PolicyArn: readOnly,
        PermissionsBoundary: readOnly,
      },
      ...{
        PolicyDocument,
        AssumeRolePolicyDocument: trust,
        Description: 'd',
        Password: 'long enough',
        Status: 'Active',
      },
      ...{
        AccessKeyId: 'AKIAANY',
        Url: 'https://id.test',
        OpenIDConnectProviderArn: arn('oidc-provider/id.test'),
      },
      ...{ ClientID: 'c', InstanceProfileName: 'p', PolicySourceArn: arn('user/ann') },
    };
    for (const name of Object.values(actionsBySubject).flatMap((actions) => Object.keys(actions))) {
      const call = client[name.charAt(0).toLowerCase() + name.slice(1)]?.(input) ?? Promise.resolve();
      expect.soft(await outcome(call), name).toBe(name === 'ChangePassword' ? '400 ValidationError' : denied);
    }
  });

  it("shows nothing of another account's entities", async () => {
    const { iam, as } = await openIam();
    await iam.createUser(ann);
    const { AccessKey: key } = await iam.createAccessKey(ann);
    const PolicyArn = (await iam.createPolicy({ PolicyName: 'p', PolicyDocument })).Policy?.Arn;
    const other = as(bob);
    expect((await other.listUsers({})).Users).toEqual([]);
    expect(await outcome(other.getUser(ann))).toBe(missing);
    expect(await outcome(other.getPolicy({ PolicyArn }))).toBe(missing);
    expect(await outcome(other.getAccessKeyLastUsed({ AccessKeyId: key?.AccessKeyId }))).toBe(missing);
    await other.createUser(ann);
    expect(await outcome(other.attachUserPolicy({ ...ann, PolicyArn }))).toBe(missing);
  });

  it('decides by the stored path and name, and by both ARNs of a rename', async () => {
    const { iam, userWith } = await openIam();
    const lead = await userWith('lead', allow('iam:*', arn('user/team/*')), {
      ...allow('iam:*', arn('user/team/Boss')),
      Effect: 'Deny',
    });
    await iam.createUser({ UserName: 'Boss', Path: '/team/' });
    await lead.createUser({ ...ann, Path: '/team/' });
    expect(await outcome(lead.createUser({ UserName: 'outside' }))).toBe(denied);
    expect(await outcome(lead.createAccessKey({ UserName: 'boss' }))).toBe(denied);
    expect(await outcome(lead.updateUser({ ...ann, NewPath: '/' }))).toBe(denied);
    expect(await outcome(lead.updateUser({ UserName: 'lead', NewPath: '/team/' }))).toBe(denied);
    expect(await outcome(lead.updateUser({ ...ann, NewUserName: 'bea' }))).toBe('ok');
    expect(await outcome(lead.listUsers({ PathPrefix: '/team/' }))).toBe('ok');
    expect(await outcome(lead.listUsers({}))).toBe(denied);
    expect(await outcome(lead.createUser({ UserName: 'Alice', Path: '/team/' }))).toBe(
      '409 EntityAlreadyExists',
    );
  });

  it('supplies the boundary, the policy and the tags to conditions', async () => {
    const { userWith } = await openIam();
    const bounded = { StringEquals: { 'iam:PermissionsBoundary': readOnly } };
    const lead = await userWith(
      'lead',
      allow('iam:CreateUser', '*', bounded),
      allow('iam:PutUserPolicy', '*', bounded),
      allow('iam:AttachUserPolicy', '*', {
        ArnNotEquals: { 'iam:PolicyARN': 'arn:aws:iam::aws:policy/AmazonS3FullAccess' },
      }),
      allow('iam:TagUser', '*', { 'ForAllValues:StringEquals': { 'aws:TagKeys': 'team' } }),
      allow('iam:GetUser', '*', { StringEquals: { 'aws:ResourceTag/team': 'x' } }),
    );
    const user = { ...ann, PermissionsBoundary: readOnly };
    expect(await outcome(lead.createUser(ann))).toBe(denied);
    expect(await outcome(lead.createUser({ ...user, Tags: [{ Key: 'rank', Value: 'x' }] }))).toBe(denied);
    await lead.createUser({ ...user, Tags: [{ Key: 'team', Value: 'x' }] });
    expect(await outcome(lead.putUserPolicy({ ...ann, PolicyName: 'p', PolicyDocument }))).toBe('ok');
    expect(await outcome(lead.putUserPolicy({ UserName: 'lead', PolicyName: 'p', PolicyDocument }))).toBe(
      denied,
    );
    const attach = (name: string) =>
      outcome(lead.attachUserPolicy({ ...ann, PolicyArn: `arn:aws:iam::aws:policy/${name}` }));
    expect(await attach('AmazonS3FullAccess')).toBe(denied);
    expect(await attach('amazons3fullaccess')).toBe(missing);
    expect(await attach('AmazonS3ReadOnlyAccess')).toBe('ok');
    expect(await outcome(lead.getUser(ann))).toBe('ok');
    expect(await outcome(lead.getUser({}))).toBe(denied);
  });
});

describe('escalation', () => {
  /** Makes the user `ann` with `iam:*`, and returns the client of a key with these terms. */
  async function annWith(
    store: Awaited<ReturnType<typeof openIam>>,
    fields: Partial<User>,
    terms?: KeyTerms,
  ) {
    const pair = await store.directory.change(testActor, async (change) => {
      const made = change.makeKey();
      const inlinePolicies = [{ name: 'all', document: documentOf(allow('iam:*')) }];
      const keys = [terms === undefined ? made.key : { ...made.key, terms }];
      await change.create({ kind: 'user', accountId, name: 'ann' }, { inlinePolicies, keys, ...fields });
      return made.pair;
    });
    return { client: store.as(pair), key: { ...ann, AccessKeyId: pair.accessKeyId } };
  }

  it('lets only an administrator change an administrator, or add a provider without HTTPS', async () => {
    const store = await openIam();
    const { key } = await annWith(store, { admin: true });
    const lead = await store.userWith('lead', allow('iam:*'));
    await lead.createGroup({ GroupName: 'g' });
    for (const call of [
      () => lead.createAccessKey(ann),
      () => lead.updateAccessKey({ ...key, Status: 'Active' }),
      () => lead.deleteAccessKey(key),
      () => lead.createLoginProfile({ ...ann, Password: 'long enough' }),
      () => lead.updateUser({ ...ann, NewUserName: 'bea' }),
      () => lead.addUserToGroup({ ...ann, GroupName: 'g' }),
      () => lead.putUserPermissionsBoundary({ ...ann, PermissionsBoundary: readOnly }),
      () => lead.deleteUser(ann),
      () => lead.createOpenIDConnectProvider({ Url: 'http://id.test' }),
    ]) {
      expect.soft(await outcome(call()), String(call)).toBe(denied);
    }
    expect(await outcome(lead.listAccessKeys(ann))).toBe('ok');
    expect(await outcome(store.iam.createAccessKey(ann))).toBe('ok');
  });

  it("lets only an administrator give a policy the name of one of AWS's, which it would replace", async () => {
    const { iam, userWith } = await openIam();
    const author = await userWith('author', allow('iam:CreatePolicy'));
    const named = (PolicyName: string) => ({ PolicyName, PolicyDocument: documentOf(allow('*')) });
    expect(await outcome(author.createPolicy(named('amazons3readonlyaccess')))).toBe(denied);
    expect(await outcome(author.createPolicy(named('other')))).toBe('ok');
    expect(await outcome(iam.createPolicy(named('AmazonS3ReadOnlyAccess')))).toBe('ok');
  });

  it("leaves a provider's person only with what the provider gives", async () => {
    const store = await openIam();
    const external = {
      provider: 'corp',
      subject: 's',
      displayName: 'Ann',
      admin: false,
      policies: [],
      groups: [],
      context: {},
    };
    const { key } = await annWith(store, { external }, { expiresMs: 2 ** 45 });
    expect(await outcome(store.iam.attachUserPolicy({ ...ann, PolicyArn: readOnly }))).toBe(denied);
    expect(await outcome(store.iam.createAccessKey(ann))).toBe(denied);
    expect(await outcome(store.iam.deleteAccessKey(key))).toBe('ok');
  });

  it.each([
    ['a plain key', undefined, 'ok'],
    ['a key with a policy', { policy: documentOf(allow('iam:*')) }, denied],
    ['a key that expires', { expiresMs: 2 ** 45 }, denied],
  ])('decides whether %s may give its own user a key or a password', async (_, terms, expected) => {
    const { client, key } = await annWith(await openIam(), {}, terms);
    expect(await outcome(client.createAccessKey({}))).toBe(expected);
    expect(await outcome(client.createAccessKey({ UserName: 'ANN' }))).toBe(expected);
    expect(await outcome(client.updateAccessKey({ ...key, Status: 'Active' }))).toBe(expected);
    expect(await outcome(client.createLoginProfile({ Password: 'long enough' }))).toBe(expected);
    expect(await outcome(client.updateAccessKey({ ...key, Status: 'Inactive' }))).toBe('ok');
  });

  it.each([
    [true, 'ok'],
    [false, denied],
  ])('lets a token make a key for its user only after a login (%s)', async (isLogin, expected) => {
    const token: Credential = {
      ...{ ...alice, accessKeyId: 'AKIATOKEN', displayName: 'ann', admin: false },
      policies: [{ source: 'all', rights: documentOf(allow('iam:*')) }],
      temporary: { token: '', issuedMs: 0, isLogin },
    };
    const { as, directory } = await openIam([token]);
    await directory.change(testActor, (change) =>
      change.create({ kind: 'user', accountId, name: 'ann' }, {}, { hasOlderRules: true }),
    );
    expect(await outcome(as(token).createAccessKey({}))).toBe(expected);
  });
});

describe('simulation', () => {
  it('names the deciding statement of a user or a bucket, but not of a foreign bucket', async () => {
    const { iam, userWith, s3 } = await openIam();
    await userWith('ann', allow('s3:GetObject'));
    for (const [bucket, as] of [
      ['ours', alice],
      ['theirs', bob],
    ] as const) {
      const body = documentOf({
        ...allow('s3:GetObject', `arn:aws:s3:::${bucket}/secret`),
        Effect: 'Deny',
        Principal: '*',
      });
      await s3.send({ method: 'PUT', target: `/${bucket}`, as });
      expect((await s3.send({ method: 'PUT', target: `/${bucket}?policy`, body, as })).status).toBe(204);
    }
    const { EvaluationResults } = await iam.simulatePrincipalPolicy({
      PolicySourceArn: arn('user/ann'),
      ActionNames: ['s3:GetObject'],
      ResourceArns: ['ours/a', 'ours/secret', 'theirs/secret'].map((path) => `arn:aws:s3:::${path}`),
    });
    expect(EvaluationResults).toMatchObject([
      {
        EvalDecision: 'allowed',
        MatchedStatements: [
          { SourcePolicyId: "inline policy 'own' of user 'ann'", StartPosition: { Line: 1, Column: 38 } },
        ],
      },
      {
        EvalDecision: 'explicitDeny',
        MatchedStatements: [{ SourcePolicyId: expect.stringContaining('bucket') as string }],
      },
      { EvalDecision: 'implicitDeny', MatchedStatements: [] },
    ]);
  });

  it("tells nothing about the tags of another account's objects", async () => {
    const { iam, userWith, s3 } = await openIam();
    await s3.send({ method: 'PUT', target: '/theirs', as: bob });
    const headers = { 'x-amz-tagging': 'project=apollo' };
    await s3.send({ method: 'PUT', target: '/theirs/k', body: 'x', headers, as: bob });
    const decisionFor = async (guess: string) => {
      const Condition = { StringLike: { 's3:ExistingObjectTag/project': guess } };
      const { EvaluationResults } = await iam.simulateCustomPolicy({
        PolicyInputList: [documentOf(allow('s3:*', '*', Condition))],
        ResourcePolicy: documentOf({ ...allow('s3:*', 'arn:aws:s3:::theirs/*', Condition), Principal: '*' }),
        ActionNames: ['s3:GetObject'],
        ResourceArns: ['arn:aws:s3:::theirs/k'],
      });
      return EvaluationResults?.[0]?.EvalDecision;
    };
    expect([await decisionFor('a*'), await decisionFor('b*')]).toEqual(['implicitDeny', 'implicitDeny']);

    const inOffice = allow('s3:*', 'arn:aws:s3:::theirs/*', { IpAddress: { 'aws:SourceIp': '10.0.0.7' } });
    const body = documentOf({ ...inOffice, Principal: '*' });
    expect((await s3.send({ method: 'PUT', target: '/theirs?policy', body, as: bob })).status).toBe(204);
    await userWith('ann', allow('s3:*', '*', { StringLike: { 's3:ExistingObjectTag/project': 'a*' } }));
    const { EvaluationResults } = await iam.simulatePrincipalPolicy({
      PolicySourceArn: arn('user/ann'),
      ActionNames: ['s3:GetObject'],
      ResourceArns: ['arn:aws:s3:::theirs/k'],
      ContextEntries: [{ ContextKeyName: 'aws:SourceIp', ContextKeyValues: ['10.0.0.7'] }],
    });
    expect(EvaluationResults).toMatchObject([{ EvalDecision: 'implicitDeny' }]);
  });

  it('evaluates given documents, boundaries and context', async () => {
    const { iam } = await openIam();
    const input = {
      PolicyInputList: [documentOf(allow('s3:*', '*', { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } }))],
      PermissionsBoundaryPolicyInputList: [documentOf(allow('s3:Get*'))],
      ActionNames: ['s3:GetObject', 's3:PutObject'],
    };
    expect((await iam.simulateCustomPolicy({ ...input, MaxItems: 1 })).EvaluationResults).toMatchObject([
      { EvalDecision: 'implicitDeny', MissingContextValues: ['aws:sourceip'] },
    ]);
    const ContextEntries = [{ ContextKeyName: 'aws:SourceIp', ContextKeyValues: ['10.1.2.3'] }];
    expect((await iam.simulateCustomPolicy({ ...input, ContextEntries })).EvaluationResults).toMatchObject([
      { EvalDecision: 'allowed', MatchedStatements: [{ SourcePolicyId: 'PolicyInputList.1' }] },
      {
        EvalDecision: 'implicitDeny',
        PermissionsBoundaryDecisionDetail: { AllowedByPermissionsBoundary: false },
      },
    ]);
  });
});
