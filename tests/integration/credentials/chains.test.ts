/** Derives credentials in random chains, revokes a link, derives further ones, and asks every entrance about each. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nameOf, type AccessKey, type Kind, type User } from '../../../iam/store/entities.ts';
import { allow, inline } from '../../../iam/sts/testing/gateway.ts';
import { testActor } from '../../../iam/testing/memory_directory.ts';
import { testSeed } from '../../fuzz/seed.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { Random } from '../../sim/random.ts';
import { derive, disagreements, firstLinks, hourMs, type Link } from './chain_model.ts';
import { accountId, openEntrances, roleNames, type Entrances } from './entrances.ts';

interface Effect {
  /** An entry of `Link.needs`, or one credential alone. */
  readonly ends?: string | Link;
  readonly losesS3?: (link: Link) => boolean;
}

type Revocation = (gateway: Entrances, random: Random, links: readonly Link[]) => Promise<Effect>;

const holders = { ann: 'user', boss: 'user', staff: 'group', red: 'role', blue: 'role' } as const;

function editUser(what: 'user' | 'password', fields: Partial<User>): Revocation {
  return async (gateway, random) => {
    const name = random.pick(['ann', 'boss']);
    await gateway.change((change) => change.update({ kind: 'user', accountId, name }, () => fields));
    return { ends: `${what} ${name}` };
  };
}

function editKey(edit: (key: AccessKey, fresh: AccessKey) => AccessKey[]): Revocation {
  return async (gateway, random, links) => {
    const ends = random.pick(links.flatMap(({ needs }) => needs).filter((need) => need.startsWith('key ')));
    const accessKeyId = ends.slice('key '.length);
    await gateway.directory.change(testActor, async (change) => {
      const fresh = change.makeKey({ accessKeyId, secretAccessKey: 'another-secret' }).key;
      await change.update(nameOf('user', (await change.userOfKey(accessKeyId))!), ({ keys }) => ({
        keys: keys.flatMap((key) => (key.accessKeyId === accessKeyId ? edit(key, fresh) : [key])),
      }));
    });
    return { ends };
  };
}

async function remove(
  gateway: Entrances,
  entity: { kind: Kind; name: string },
  ends = `${entity.kind} ${entity.name}`,
): Promise<Effect> {
  await gateway.change((change) => change.delete({ ...entity, accountId }));
  return { ends };
}

function lockOut(provider: string): Revocation {
  return (gateway) => gateway.lockOut(provider).then(() => ({ ends: `person ${provider}` }));
}

function wait(ms: number): Revocation {
  return async ({ world }) => {
    world.nowMs += ms;
    return {};
  };
}

const revocations: Readonly<Record<string, Revocation>> = {
  'a key is disabled': editKey((key) => [{ ...key, disabled: true }]),
  'a key is deleted': editKey(() => []),
  'a key gets another secret': editKey((key, { sealedSecret }) => [{ ...key, sealedSecret }]),
  'a key expires early': editKey((key, { createdMs }) => [
    { ...key, terms: { expiresMs: createdMs + 1000 } },
  ]),
  'a user is disabled': editUser('user', { disabled: true }),
  'a user is deleted': (gateway) => remove(gateway, { kind: 'user', name: 'ann' }),
  'a password is changed': editUser('password', {
    loginProfile: { hash: 'other', mustChange: false, createdMs: 0 },
  }),
  'a password is deleted': editUser('password', { loginProfile: undefined }),
  'a person of OIDC is locked out': lockOut('corp'),
  'a person of LDAP is locked out': lockOut('ldap'),
  'a role is deleted': (gateway, random) => remove(gateway, { kind: 'role', name: random.pick(roleNames) }),
  'a session policy is deleted': (gateway) =>
    remove(gateway, { kind: 'policy', name: 'reader' }, 'session policy'),
  'a registered provider is deleted': (gateway) =>
    remove(gateway, { kind: 'provider', name: gateway.providerName }, 'registered provider'),
  'a provider leaves the config': async ({ world }, random) => {
    const name = random.pick([...world.providers]);
    world.providers.delete(name);
    return { ends: `provider ${name}` };
  },
  'a person signs out': async (gateway, random, links) => {
    const link = random.pick(links.filter(({ as }) => 'session' in as));
    if ('session' in link.as) await gateway.signOut(link.as.session);
    return { ends: link };
  },
  'a policy is narrowed': async (gateway, random) => {
    const [name, kind] = random.pick(Object.entries(holders));
    await gateway.change((change) =>
      change.update({ kind, accountId, name }, () => inline(allow(['iam:*', 'sts:*']))),
    );
    return { losesS3: ({ holder }) => holder === name };
  },
  'older tokens are denied': async (gateway) => {
    const { nowMs } = gateway.world;
    const Condition = { DateLessThan: { 'aws:TokenIssueTime': new Date(nowMs).toISOString() } };
    const policies = inline(allow('*'), { Effect: 'Deny', Action: 's3:*', Resource: '*', Condition });
    for (const [name, kind] of Object.entries(holders))
      await gateway.change((change) => change.update({ kind, accountId, name }, () => policies));
    return { losesS3: ({ issuedMs = Infinity }) => issuedMs < nowMs };
  },
  '20 minutes pass': wait(hourMs / 3),
  '13 hours pass': wait(13 * hourMs),
  '31 days pass': wait(31 * 24 * hourMs),
};

let idp: OidcProvider;
beforeAll(async () => {
  idp = await OidcProvider.start();
});
afterAll(() => idp[Symbol.asyncDispose]());

const seeds = new Random(testSeed);
const cases = Object.entries(revocations).map(([name, revoke]) => [name, revoke, seeds.fork()] as const);

test.each(cases)('all entrances agree with the model after %s', async (_, revoke, random) => {
  await using gateway = await openEntrances(idp);
  const { world } = gateway;
  const links = await firstLinks(gateway);
  for (let last of links.slice()) {
    for (let steps = random.between(1, 4); steps > 0 && !('url' in last.as); steps--) {
      world.nowMs += 1000;
      const next = await derive(gateway, last, random);
      if (next === undefined) throw new Error(`a step was refused after: ${last.path}`);
      links.push(next);
      last = next;
    }
  }

  const { ends, losesS3 } = await revoke(gateway, random, links);
  world.nowMs += 5000;
  const isAlive = (link: Link): boolean =>
    link !== ends &&
    !link.needs.some((need) => need === ends) &&
    Math.min(link.expiresMs, link.sessionEndMs ?? Infinity) > world.nowMs;

  const found: string[] = [];
  const revoked = links.filter((link) => !('url' in link.as) && (!isAlive(link) || losesS3?.(link) === true));
  for (const from of revoked) {
    const next = await derive(gateway, from, random);
    if (next === undefined) continue;
    // A client presigns a URL without asking the gateway.
    if (isAlive(from) || ('keys' in from.as && 'url' in next.as)) links.push(next);
    else found.push(`derived after the end of its source: ${next.path}`);
  }
  for (const link of links)
    found.push(
      ...(await disagreements(gateway, link, { isAlive: isAlive(link), mayUseS3: losesS3?.(link) !== true })),
    );
  expect(found, `seed ${testSeed}`).toEqual([]);
});
