import { expect, test } from 'vitest';
import type { ExternalIdentity } from '../store/entities.ts';
import type { Claims } from './issuer.ts';
import { identityOf, mapToken, requireRights } from './mapping.ts';
import type { OidcOptions } from './options.ts';
import { noRights, oidcOptions, smallDirectory } from './testing/providers.ts';

async function map(claims: Claims, more: Partial<OidcOptions> = {}): Promise<ExternalIdentity> {
  const issuer = 'https://login.example.com';
  const mapped = mapToken(
    { issuer, subject: 'f81d', audience: 's3d', claims: { sub: 'f81d', ...claims } },
    oidcOptions(issuer, more),
  );
  const identity = await identityOf(mapped, smallDirectory());
  requireRights(identity, mapped);
  return identity;
}

const adminIf = (claim: string, value: string) => ({ rules: [{ ...noRights, claim, value, admin: true }] });

test.each([
  ['groups', 'ops', { groups: ['other', 'ops'] }],
  ['realm_access.roles', 'ops', { realm_access: { roles: ['ops'] } }],
  ['kubernetes.io.namespace', 'ops', { 'kubernetes.io': { namespace: 'ops' } }],
  ['https://example.com/roles', 'ops', { 'https://example.com/roles': 'ops' }],
  ['team', 'ops:*', { team: 'ops:night' }],
  ['on_call', 'true', { on_call: true }],
])('a rule for %s = %s matches %j', async (claim, value, claims) => {
  expect((await map(claims, adminIf(claim, value))).admin).toBe(true);
});

test.each([
  ['groups', 'ops', { groups: ['ops2', 'OPS', 'a,ops', '*'], roles: ['ops'] }],
  ['groups', '*', { groups: [] }],
  ['constructor.name', '*', {}],
  ['email', 'ann@example.com', { email: 'ann@example.com', email_verified: false }],
])("a rule for %s = %s doesn't match %j", async (claim, value, claims) => {
  await expect(map(claims, adminIf(claim, value))).rejects.toThrow(
    `no rule of 'company' in the config matches (claim '${claim}'`,
  );
});

test('claims name policies and groups only if the config says so, and unknown names are skipped', async () => {
  const claims = { policy: 'write, unknown', groups: ['/staff', 'canteen', '/guests/read'], admin: true };
  expect(await map(claims)).toMatchObject({ policies: ['read'], groups: [], admin: false });
  const named = { policyClaim: 'policy', groupsClaim: 'groups', rules: [] };
  expect(await map(claims, named)).toMatchObject({ policies: ['write'], groups: ['staff'], admin: false });
  await expect(map({ policy: ['raed'] }, named)).rejects.toThrow("no policy or group named 'raed'");
});

test('gives a readable name, and the chosen claims as condition keys', async () => {
  const claims = { email: 'ann@example.com', Team: ['a', 'b'], phone: '1' };
  const { displayName, context } = await map(claims, { contextClaims: ['Team', 'absent'] });
  expect(displayName).toBe('ann@example.com');
  expect(context).toEqual({
    'jwt:team': ['a', 'b'],
    'jwt:sub': ['f81d'],
    'jwt:iss': ['https://login.example.com'],
    'jwt:aud': ['s3d'],
  });
  expect((await map({ ...claims, preferred_username: 'ann\n' })).displayName).toBe('ann\\u000a');
});

test('finds the one known name among 2,000 groups of a claim', async () => {
  const groups = [...Array.from({ length: 2000 }, (_, at) => `team-${at}`), 'staff'];
  expect((await map({ groups }, { groupsClaim: 'groups' })).groups).toEqual(['staff']);
});
