/** Guards that must hold through each entrance. iam/credentials/README.md has their table. */
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { allow, inline } from '../../../iam/sts/testing/gateway.ts';
import { textOf } from '../../../s3/testing/harness.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import {
  accountId,
  issued,
  madeKey,
  openEntrances,
  password,
  readerArn,
  roleFields,
  type Answer,
  type Caller,
  type Entrances,
} from './entrances.ts';

const ann = { kind: 'user', accountId, name: 'ann' } as const;
const staff = { kind: 'group', accountId, name: 'staff' } as const;
let idp: OidcProvider;
let gateway: Entrances;
beforeAll(async () => {
  idp = await OidcProvider.start();
});
afterAll(() => idp[Symbol.asyncDispose]());
beforeEach(async () => {
  gateway = await openEntrances(idp);
});
afterEach(() => gateway[Symbol.asyncDispose]());

const code = async (answer: Promise<Answer>): Promise<string> => textOf((await answer).text, 'Code') ?? 'ok';
const read = (as: Caller): Promise<string> => code(gateway.send(as, 'GET /data/a'));
const assume = async (as: Caller, fields = {}): Promise<Caller> =>
  issued(await gateway.sts(as, 'AssumeRole', fields));
const failedLogins = (): object[] => gateway.log.filter((line) => 'audit' in line && line.audit === 'login');
const changePassword = (OldPassword: string, NewPassword = 'another password'): Promise<string> =>
  code(gateway.iam({ keys: gateway.keys.ann }, 'ChangePassword', { OldPassword, NewPassword }));

test("a person's lock ends the sessions of roles, and refuses new ones", async () => {
  const first = await assume(issued(await gateway.webIdentity()), roleFields('red'));
  const direct = issued(await gateway.webIdentity(roleFields('red')));
  expect.soft(gateway.log.at(-1)).toMatchObject({ user: `${accountId}:${gateway.holderOf('corp').name}` });
  const sessions = [first, direct, await assume(first), await assume(direct, roleFields('blue'))];
  await gateway.lockOut('corp');
  gateway.world.nowMs += 5000;
  for (const session of sessions) expect(await read(session)).toBe('InvalidAccessKeyId');
  expect(await code(gateway.webIdentity(roleFields('red')))).toBe('AccessDenied');
});

test('a deleted session policy ends the roles that its session has assumed', async () => {
  const narrow = await assume({ keys: gateway.keys.ann }, { 'PolicyArns.member.1.arn': readerArn });
  const last = await assume(await assume(narrow, roleFields('red')), roleFields('blue'));
  expect(await read(last)).toBe('ok');
  await gateway.change((change) => change.delete({ kind: 'policy', accountId, name: 'reader' }));
  gateway.world.nowMs += 5000;
  expect(await read(last)).toBe('InvalidAccessKeyId');
});

test("a session can't renew its aws:TokenIssueTime without a role", async () => {
  const key = { keys: gateway.keys.ann };
  const old = await assume(key);
  gateway.world.nowMs += 5000;
  const Condition = { DateLessThan: { 'aws:TokenIssueTime': new Date(gateway.world.nowMs).toISOString() } };
  const policies = inline(allow('*'), { Effect: 'Deny', Action: 's3:*', Resource: '*', Condition });
  await gateway.change((change) => change.update(ann, () => policies));
  expect([await read(await assume(old)), await read(await assume(key))]).toEqual(['AccessDenied', 'ok']);
});

test.each(['ann', 'boss'])("a token of %s's login makes no key and no password", async (name) => {
  const login = await gateway.signIn({ user_name: name, password });
  const token = await assume(login, { DurationSeconds: '900' });
  for (const as of [token, await assume(token)]) {
    expect(await code(gateway.iam(as, 'CreateAccessKey'))).toBe('AccessDenied');
    expect(await code(gateway.iam(as, 'UpdateLoginProfile', { Password: 'long enough' }))).toBe(
      'AccessDenied',
    );
    expect((await gateway.listUsersAsAdmin(as)).status).toBe(401);
    expect(await read(as)).toBe('ok');
  }
  expect(await code(gateway.iam(login, 'CreateAccessKey'))).toBe('ok');
});

test("a person's token can disable the person's lasting key, but not enable it", async () => {
  const { keys } = madeKey(await gateway.post(await gateway.signInAt('corp'), '/keys', {}));
  const token = issued(await gateway.webIdentity({ DurationSeconds: '900' }));
  const key = { UserName: gateway.holderOf('corp').name, AccessKeyId: keys.accessKeyId };
  const set = (Status: string) => code(gateway.iam(token, 'UpdateAccessKey', { ...key, Status }));
  expect([await set('Inactive'), await set('Active')]).toEqual(['ok', 'AccessDenied']);
});

test('ChangePassword answers five guesses, also if more come at once, and logs them', async () => {
  const answers = await Promise.all(Array.from({ length: 7 }, () => changePassword('a guess')));
  expect(answers.filter((answer) => answer === 'AccessDenied')).toHaveLength(5);
  expect(await changePassword(password)).toBe('Throttling');
  const line = {
    action: 'ChangePassword',
    accessKeyId: gateway.keys.ann.accessKeyId,
    principal: `arn:aws:iam::${accountId}:user/ann`,
  };
  expect(failedLogins()).toMatchObject(Array.from({ length: 5 }, () => line));
  expect(JSON.stringify(gateway.log)).not.toContain('a guess');
  gateway.world.nowMs += 1000;
  expect(await changePassword(password)).toBe('ok');
});

test('ChangePassword wants another password', async () => {
  expect(await changePassword(password, password)).toBe('PasswordPolicyViolation');
});

test('STS logs a wrong password of LDAP, and the login of a person who is locked out', async () => {
  await gateway.ldapIdentity('a guess');
  await gateway.lockOut('corp');
  await gateway.webIdentity();
  expect(failedLogins()).toMatchObject([
    { action: 'AssumeRoleWithLDAPIdentity' },
    { action: 'AssumeRoleWithWebIdentity' },
  ]);
});

test.each([
  ['key', { keys: [] }, 'InvalidClientTokenId'],
  ['permission', { inlinePolicies: [] }, 'AccessDenied'],
])('IAM changes nothing for a caller who loses the %s while the call waits', async (_, fields, expected) => {
  vi.spyOn(gateway.passwords, 'hash').mockImplementation(async () => {
    await gateway.change((change) => change.update(ann, () => fields));
    return 'late';
  });
  const update = { UserName: 'ann', Password: 'long enough' };
  expect(await code(gateway.iam({ keys: gateway.keys.ann }, 'UpdateLoginProfile', update))).toBe(expected);
  expect((await gateway.directory.get(ann)).loginProfile?.hash).not.toBe('late');
});

test('a person whose group is gone is no administrator, and is told to sign in again', async () => {
  gateway.world.person = { ...gateway.world.person, admin: true };
  const key = madeKey(await gateway.post(await gateway.signInAt('ldap'), '/keys', {}));
  const callers = [key, issued(await gateway.ldapIdentity())];
  for (const as of callers) expect((await gateway.listUsersAsAdmin(as)).ok).toBe(true);
  await gateway.change((change) => change.delete(staff));
  gateway.world.nowMs += 5000;
  for (const as of callers) expect.soft((await gateway.listUsersAsAdmin(as)).ok).toBe(false);
  const { text } = await gateway.iam({ keys: gateway.keys.boss }, 'SimulatePrincipalPolicy', {
    PolicySourceArn: `arn:aws:iam::${accountId}:user/${gateway.holderOf('ldap').name}`,
    'ActionNames.member.1': 's3:GetObject',
  });
  expect(text).toContain('must sign in again');
});

test('only a Deny on the duration binds GetSessionToken and a sign-in without a role', async () => {
  const deny = { Effect: 'Deny', Action: 'sts:*', Resource: '*' };
  const Condition = { NumericGreaterThan: { 'sts:DurationSeconds': 900 } };
  for (const name of [ann, staff])
    await gateway.change((change) => change.update(name, () => inline(deny, { ...deny, Condition })));
  gateway.world.nowMs += 5000;
  for (const [fields, expected] of [
    [{ DurationSeconds: '900' }, 'ok'],
    [{ DurationSeconds: '901' }, 'AccessDenied'],
    [{}, 'AccessDenied'],
  ] as const) {
    expect(await code(gateway.webIdentity(fields))).toBe(expected);
    expect(await code(gateway.sts({ keys: gateway.keys.ann }, 'GetSessionToken', fields))).toBe(expected);
  }
  expect(await code(gateway.ldapIdentity())).toBe('AccessDenied');
});
