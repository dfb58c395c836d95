import { afterAll, beforeAll, expect, test } from 'vitest';
import { OidcProvider } from '../../tests/harness/oidc_provider.ts';
import { findHolder, openHolder, refreshLastingKeys } from '../login/lasting_keys.ts';
import { holderName } from '../store/people.ts';
import { memoryDirectory, testActor } from '../testing/memory_directory.ts';
import type { OidcOptions } from './options.ts';
import { accountId, noRights, oidcOptions, outcomeOf, testProviders } from './testing/providers.ts';

const [full, roles] = ['AmazonS3FullAccess', 'realm_access.roles'];
const rule = (claim: string, ...policies: string[]) => ({ ...noRights, claim, value: '*', policies });
const everybody = rule('sub', full);
let idp: OidcProvider;
beforeAll(async () => {
  idp = await OidcProvider.start();
});
afterAll(() => idp[Symbol.asyncDispose]());

/** The person's roles are only in the access token, and the groups only at the userinfo endpoint. */
async function open(options: Partial<OidcOptions>) {
  const { directory, users, credentials } = memoryDirectory();
  const document = JSON.stringify({ Statement: { Effect: 'Deny', Action: 's3:*', Resource: '*' } });
  await users.import([], {
    ...{ overwrite: false, isDryRun: false },
    policies: [{ accountId, name: 'deny', document }],
    groups: [{ accountId, name: 'guests', attachedPolicies: ['deny'] }],
  });
  const { providers } = testProviders({
    directory,
    oidc: [oidcOptions(idp.issuer, { client: { id: idp.clientId, scopes: [] }, ...options })],
    onSignIn: (identity, _, login) => refreshLastingKeys(directory, { accountId, identity }, login),
  });
  const sts = async (claims = {}) => providers.verifyToken(await idp.token(claims));
  async function inConsole(claims = {}, azp = 's3d') {
    await providers.verifyFederated(await idp.token(), accountId);
    const { pending } = await providers.beginLogin('company', 'https://127.0.0.1/console/callback');
    const answer = JSON.stringify({
      ...{ sub: 'ann', token_type: 'Bearer', groups: ['guests'] },
      id_token: await idp.token({ nonce: pending.nonce, ...claims }),
      access_token: await idp.token({ azp, realm_access: { roles: ['guests'] } }),
    });
    idp.intercept = (_, response) => void response.setHeader('content-type', 'application/json').end(answer);
    const query = new URLSearchParams({ code: 'code', state: pending.state, iss: idp.issuer });
    return providers.finishLogin(pending, query).finally(() => (idp.intercept = undefined));
  }
  async function makeKey(claims = {}) {
    const person = await inConsole(claims);
    const before = await directory.change(testActor, async (change) => {
      await openHolder(change, person);
      return change.update(holderName(person), () => ({
        keys: [{ ...change.makeKey().key, terms: { expiresMs: change.nowMs + 3_600_000 } }],
      }));
    });
    const key = () => credentials.find(before.keys[0]!.accessKeyId);
    return { before, key, holder: () => findHolder(directory, person) };
  }
  return { sts, inConsole, makeKey };
}

test.each([
  { rules: [everybody, rule(roles, 'deny')] },
  { rules: [everybody, { ...rule(roles), groups: ['guests'] }] },
  { rules: [everybody], groupsClaim: roles },
])('a login without the roles is refused if they could deny: %#', async (options) => {
  const { sts, inConsole } = await open(options);
  await expect(sts()).rejects.toThrow('Add to ID token');
  await expect(inConsole({}, 'wiki')).rejects.toThrow('Add to ID token');
  await sts({ realm_access: { roles: [] } });
  await inConsole();
});

test.each([
  { rules: [everybody, rule(roles, 'AmazonS3ReadOnlyAccess')] },
  { rules: [rule('sub', full, 'deny'), rule(roles, 'deny')] },
  { rules: [everybody, rule('team', 'deny')] },
  { rules: [everybody, rule(roles, 'deny')], client: undefined },
])('a login that loses no Deny is accepted: %#', async (options) => {
  expect(await outcomeOf((await open(options)).sts())).toBe('accepted');
});

test.each([roles, 'groups'])('lasting keys keep what %s gave them in the console', async (claim) => {
  for (const [rules, expected] of [
    [[everybody, rule(claim, 'deny')], 'NoRights'],
    [[rule(claim, full)], 'NoRights'],
    [[everybody, { ...rule(claim), admin: true }], 'accepted'],
  ] as const) {
    const { sts, makeKey } = await open({ rules, contextClaims: [claim] });
    const { before, holder } = await makeKey();
    expect(await outcomeOf(sts())).toBe(expected);
    expect(await holder()).toEqual(before);
  }
});

test('lasting keys still lose what other claims gave them, but only a whole login deletes them', async () => {
  const { sts, inConsole, makeKey } = await open({
    rules: [rule('team', full), { ...rule(roles), value: 'ops', admin: true }],
  });
  const { before, holder } = await makeKey({ team: 'a' });
  expect(await outcomeOf(sts())).toBe('NoRights');
  expect(await holder()).toMatchObject({ keys: before.keys, external: noRights });
  expect(await outcomeOf(inConsole())).toBe('NoRights');
  expect(await holder()).toMatchObject({ keys: [] });
});

test.each(['left', 'readers'])(
  'a refused login that shows the new team %s suspends the keys',
  async (team) => {
    const { sts, inConsole, makeKey } = await open({
      rules: [
        { ...rule('team', full), value: 'ops', admin: true },
        { ...rule('team', 'AmazonS3ReadOnlyAccess'), value: 'readers' },
        { ...rule(roles, 'deny'), value: 'interns' },
      ],
    });
    const { before, key, holder } = await makeKey({ team: 'ops' });
    for (let login = 0; login < 2; login++) {
      await expect(sts({ team })).rejects.toThrow('Add to ID token');
      expect(await holder()).toMatchObject({ admin: false, keys: before.keys });
      expect((await key())?.policies?.at(-1)?.rights).toContain('"Deny","Action":"*"');
    }
    await inConsole({ team: 'ops' });
    expect((await holder())?.external).toEqual(before.external);
  },
);

test('lasting keys lose what a role gave them that has left the ID token', async () => {
  const { sts, makeKey } = await open({
    rules: [{ ...rule('resource_access.s3d.roles', full), admin: true }],
  });
  const { holder } = await makeKey({ resource_access: { s3d: { roles: ['ops'] } } });
  expect(await outcomeOf(sts())).toBe('NoRights');
  expect(await holder()).toMatchObject({ admin: false, external: noRights });
});
