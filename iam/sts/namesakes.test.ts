/** A user, a person of LDAP and a person of OpenID who are all called ann. */
import { expect, test } from 'vitest';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { keepPolicy } from '../../auth/policy/minio/documents.ts';
import type { Naming } from '../../auth/policy/minio/foreign_names.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { accessExplainer } from '../../s3/access/explain.ts';
import { bob, region } from '../../s3/testing/harness.ts';
import { rightsOfUser } from '../credentials/rights.ts';
import { checkExport } from '../minio/archive.ts';
import { importExport } from '../minio/import.ts';
import { problemOf } from '../minio/plan.ts';
import { groupOfDn } from '../store/dn_groups.ts';
import { testActor } from '../testing/memory_directory.ts';
import { accountId, allow, document, openGateway, type Keys } from './testing/gateway.ts';

const data = 'arn:aws:s3:::data';
const folders = [`${data}/aws/\${aws:username}/*`, `${data}/ldap/\${ldap:username}/*`];
const homes = document(allow('s3:PutObject', folders));
const asMinio = { accountId, isMinio: true };
const plain = { accountId, isMinio: false };
const cacheMs = 5000;
const ann = { kind: 'user', accountId, name: 'ann' } as const;

async function open(policy: string, ldap: Naming['ldap']) {
  const store = { dialect: dialects.minio, ldap };
  const gateway = await openGateway(
    () => store.dialect,
    () => store.ldap,
  );
  gateway.providers.add('ldap');
  const groups = ['staff'];
  const inlinePolicies = [{ name: 'homes', document: policy }];
  await gateway.change((one) => one.create({ kind: 'group', accountId, name: 'staff' }, { inlinePolicies }));
  const signIn = (provider: string, key: string) => {
    const person = { provider, subject: 'ann', displayName: 'ann', context: { [key]: ['ann'] } };
    const identity = { ...person, admin: false, policies: [], groups };
    const source = { kind: 'external', accountId, identity } as const;
    const session = gateway.sessions.issue({ source, durationS: 3600, actor: testActor });
    return { ...session, identity, temporary: { token: session.token } };
  };
  const reach = async (keys: Keys): Promise<string> => {
    const reached: string[] = [];
    for (const top of ['aws', 'ldap'])
      if ((await gateway.outcome(keys, `PUT /data/${top}/ann/a`)) === 'ok') reached.push(top);
    return reached.join();
  };
  const user = await gateway.addUser('ann', { groups });
  return { ...gateway, store, signIn, reach, user, person: signIn('ldap', 'ldap:username') };
}

test.each([
  ['IAM', homes],
  ['mc', keepPolicy(JSON.parse(homes), { problemOf }).document],
])('no change of [ldap] gives a person the folder that a policy from %s gave a user', async (_, policy) => {
  const { store, time, user, person, signIn, assume, addUser, reach, change } = await open(policy, undefined);
  const users = [user, await assume(user)];
  const people = [
    person,
    await addUser('holder', { external: person.identity }, { expiresMs: time.nowMs + 3_600_000 }),
  ];
  expect(await reach(user)).toBe('aws,ldap');
  for (const [ldap, ofUsers, ofPeople] of [
    [asMinio, '', ''],
    [plain, 'aws', ''],
  ] as const) {
    store.ldap = ldap;
    time.nowMs += cacheMs;
    for (const keys of users) expect(await reach(keys)).toBe(ofUsers);
    for (const keys of people) expect(await reach(keys)).toBe(ofPeople);
    expect(await reach(signIn('corp', 'jwt:username'))).toBe('');
  }
  await change((one) => one.update(ann, () => ({ name: 'anna' })));
  for (const ldap of [asMinio, plain]) {
    store.ldap = ldap;
    time.nowMs += cacheMs;
    for (const keys of people) expect(await reach(keys)).toBe(ldap.isMinio ? 'aws,ldap' : 'ldap');
  }
});

test('a user without rights keeps its name, except for the key that is meant for people', async () => {
  const { store, time, person, reach, change } = await open(homes, asMinio);
  await change((one) => one.update(ann, () => ({ disabled: true, groups: [] })));
  expect(await reach(person)).toBe('');
  store.ldap = plain;
  time.nowMs += cacheMs;
  expect(await reach(person)).toBe('ldap');
});

test('only a user who came from MinIO together with LDAP leaves its name to the person', async () => {
  const { time, person, reach, change, directory } = await open(homes, asMinio);
  time.nowMs += cacheMs;
  // Importing an s3d export recreates each user, but its access keys keep their creation times.
  await change(async (one) => {
    const { keys } = await one.get(ann);
    await one.update(ann, () => ({ name: 'first', keys: [] }));
    await one.create(ann, { keys });
    await one.create({ kind: 'group', accountId, name: groupOfDn('group', 'cn=other') }, {});
  });
  expect(await reach(person)).toBe('');
  await change((one) => one.update(ann, () => ({ name: 'second' })));
  time.nowMs += cacheMs;
  const files = {
    ...{ 'groups.json': {}, 'svcaccts.json': {}, 'user_mappings.json': {}, 'stsuser_mappings.json': {} },
    'policies.json': { homes: JSON.parse(homes) as unknown },
    'users.json': { ann: { secretKey: 'a-forgotten-secret', status: 'disabled' } },
    'group_mappings.json': { 'cn=staff': { policy: 'homes' } },
  };
  const { user } = await importExport(
    checkExport(files, (reason) => expect.unreachable(reason)),
    {
      ...{ directory, accountId, actor: testActor, overwrite: false, isDryRun: false },
      signIn: { providers: ['ldap'], claims: [], hasMinioDirectory: true },
    },
  );
  expect([user.created, await reach(person)]).toEqual([['ann'], 'aws,ldap']);
});

test('users keep their name in the dialect aws, and beside the directory of another account', async () => {
  const { store, time, user, person, reach } = await open(homes, { ...asMinio, accountId: bob.accountId });
  expect(await reach(user)).toBe('aws');
  Object.assign(store, { dialect: dialects.aws, ldap: asMinio });
  time.nowMs += cacheMs;
  expect([await reach(user), await reach(person)]).toEqual(['aws', 'ldap']);
  store.dialect = dialects.minio;
  time.nowMs += cacheMs;
  expect([await reach(user), await reach(person)]).toEqual(['', '']);
});

test.each([
  [{ Resource: folders[0] }, 'ldap', 'ldap'],
  [{ Condition: { StringEquals: { 'aws:username': 'ann' } } }, '', ''],
  [{ Condition: { StringNotEquals: { 'aws:username': 'ann' } } }, '', ''],
])('a Deny binds the namesake, and its exception does not: %j', async (fields, ofUser, ofPerson) => {
  const all = allow('s3:PutObject', `${data}/*`);
  const { user, person, reach } = await open(document(all, { ...all, Effect: 'Deny', ...fields }), asMinio);
  expect([await reach(user), await reach(person)]).toEqual([ofUser, ofPerson]);
});

test("a user keeps its own keys, but no action that MinIO lacks reaches a person's folder", async () => {
  const own = `arn:aws:iam::${accountId}:user/`;
  const policy = document(allow('s3:GetObjectTorrent', folders), allow('iam:*', `${own}\${aws:username}`));
  const { user, find } = await open(policy, asMinio);
  const asked = { credential: await find(user), resourceAccount: accountId, dialect: dialects.minio };
  const decide = (action: string, resource: string): string =>
    evaluateAccess({ ...asked, action, resource, values: () => undefined }).decision;
  expect(decide('iam:CreateAccessKey', `${own}ann`)).toBe('allowed');
  expect(decide('s3:GetObjectTorrent', `${data}/aws/ann/a`)).toBe('implicitDeny');
});

test('an explanation gives the reason', async () => {
  const { user, directory, harness } = await open(homes, asMinio);
  const rights = await directory.read(async (view) =>
    rightsOfUser(view, await view.get({ kind: 'user', accountId, name: 'ann' })),
  );
  const explain = accessExplainer({
    backend: harness.backend,
    region,
    clock: Date.now,
    dialect: () => dialects.minio,
  });
  const asked = { action: 's3:PutObject', resource: `${data}/aws/ann/a`, resourceAccount: accountId };
  expect(
    await explain({
      ...asked,
      credential: { ...rights!, ...user },
      values: () => undefined,
      withUnmetConditions: true,
    }),
  ).toMatchObject({ decision: 'implicitDeny', unmetConditions: [expect.stringContaining('LDAP')] });
});
