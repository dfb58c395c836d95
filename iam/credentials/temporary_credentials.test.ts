import { beforeEach, describe, expect, it, vi } from 'vitest';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { presignedUrl } from '../../s3/client/signing.ts';
import { alice, region } from '../../s3/testing/harness.ts';
import type { DirectoryChange } from '../store/directory.ts';
import {
  accountId,
  allow,
  document,
  inline,
  openGateway,
  type Gateway,
  type Keys,
} from '../sts/testing/gateway.ts';
import { memoryDirectory, testActor } from '../testing/memory_directory.ts';
import { refOf, TokenSealer, type TokenSource } from './tokens.ts';

const user = { kind: 'user', accountId, name: 'ann' } as const;
const role = { kind: 'role', accountId, name: 'r' } as const;
const rights = inline(allow(['s3:GetObject', 'sts:*', 'iam:*']));
const identity = {
  provider: 'corp',
  subject: 's',
  displayName: 'Sue',
  admin: true,
  policies: [],
  groups: [],
  context: {},
};
const get = (keys: Keys) => gateway.outcome(keys, 'GET /data/a');
const gone = 'InvalidAccessKeyId';

let gateway: Gateway;
let ann: Keys;
beforeEach(async () => {
  gateway = await openGateway();
  ann = await gateway.addUser('ann', rights);
});

function issue(source: TokenSource): Keys {
  const session = gateway.sessions.issue({ source, durationS: 3600, actor: testActor });
  return { ...session, temporary: session };
}

/** Uses the credentials, makes a change at another gateway, and returns their outcomes five seconds later. */
async function after(
  work: (change: DirectoryChange) => Promise<unknown>,
  ...sessions: Keys[]
): Promise<string[]> {
  for (const session of sessions) expect(await get(session)).toBe('ok');
  await gateway.change(work);
  gateway.time.nowMs += 5000;
  return Promise.all(sessions.map(get));
}

it('answers expired, altered and missing tokens as S3 does', async () => {
  const [session, other] = [await gateway.assume(ann), await gateway.assume(ann)];
  expect(await get(session)).toBe('ok');
  for (const token of [other.temporary.token, `${session.temporary.token}A`, '']) {
    const answer = await gateway.send({ ...session, temporary: { token } }, 'GET /data/a');
    expect(answer).toMatchObject({ status: 400, outcome: 'InvalidToken' });
  }
  expect(await get({ ...session, temporary: undefined })).toBe(gone);
  expect(await get({ ...session, secretAccessKey: other.secretAccessKey })).toBe('SignatureDoesNotMatch');
  gateway.time.nowMs += 3600_000;
  expect(await gateway.send(session, 'GET /data/a')).toMatchObject({ status: 400, outcome: 'ExpiredToken' });
});

it('stores nothing of an upload that outlasts its token', async () => {
  const session = await gateway.assume(alice);
  const find = gateway.credentials.find.bind(gateway.credentials);
  vi.spyOn(gateway.credentials, 'find').mockImplementationOnce((...key) =>
    find(...key).finally(() => (gateway.time.nowMs += session.lifetimeS * 1000)),
  );
  expect((await gateway.send(session, 'PUT /data/late', { body: 'text' })).outcome).toBe('ExpiredToken');
  expect(await gateway.outcome(alice, 'GET /data/late')).toBe('NoSuchKey');
});

it('ignores a token beside a lasting key', async () => {
  for (const keys of [ann, alice]) expect(await get({ ...keys, temporary: { token: 'stray' } })).toBe('ok');
});

it('keeps tokens out of errors', async () => {
  const credential = { ...(await gateway.assume(ann)), secretAccessKey: 'wrong' };
  const { token } = credential.temporary;
  const signer = { credential, region, nowMs: gateway.time.nowMs, expiresSeconds: 60 };
  const older = `AWSAccessKeyId=${credential.accessKeyId}&Expires=99999999999&Signature=x&x-amz-security-token=${token}`;
  const queries = [new URL(presignedUrl(new URL('https://s3.test/data/a'), signer)).search, `?${older}`];
  const texts = [(await gateway.send(credential, 'GET /data/a')).text];
  for (const query of queries)
    texts.push(await (await gateway.harness.send({ target: `/data/a${query}`, as: null })).text());
  for (const text of texts) expect(text).toMatch(/SignatureDoesNotMatch.*REDACTED/s);
  expect(JSON.stringify([texts, gateway.harness.log])).not.toContain(token);
});

it("denies IAM to a key's token", async () => {
  const question = {
    action: 'iam:CreateAccessKey',
    resource: '*',
    resourceAccount: accountId,
    values: () => undefined,
  };
  const decide = async (keys: Keys) =>
    evaluateAccess({ ...question, credential: await gateway.find(keys) }).decision;
  expect([await decide(ann), await decide(await gateway.assume(ann))]).toEqual(['allowed', 'explicitDeny']);
});

describe('within five seconds', () => {
  it.each<[string, (change: DirectoryChange) => Promise<unknown>]>([
    ['disabling the user', (change) => change.update(user, () => ({ disabled: true }))],
    [
      'disabling the key',
      (change) =>
        change.update(user, ({ keys }) => ({ keys: keys.map((key) => ({ ...key, disabled: true })) })),
    ],
    ['deleting the user', (change) => change.delete(user)],
    [
      'another secret',
      (change) => {
        const { sealedSecret } = change.makeKey({ ...ann, secretAccessKey: 'another-secret-of-ann' }).key;
        return change.update(user, ({ keys }) => ({ keys: keys.map((key) => ({ ...key, sealedSecret })) }));
      },
    ],
    [
      'a new user with the same name and key',
      async (change) => {
        await change.delete(user);
        await change.create(user, { ...rights, keys: [change.makeKey(ann).key] });
      },
    ],
  ])("%s ends the key's sessions and those of its roles", async (_, work) => {
    const sessions = [
      await gateway.assume(ann),
      await gateway.assume(ann, await gateway.addRole('r', rights)),
    ];
    expect(await after(work, ...sessions)).toEqual([gone, gone]);
  });

  it('a new role of the same name ends the sessions of the old one, and their chains', async () => {
    const first = await gateway.assume(ann, await gateway.addRole('r', rights));
    const second = await gateway.assume(first, await gateway.addRole('next', rights));
    const remake = async (change: DirectoryChange) => {
      const { trustPolicy } = await change.get(role);
      await change.delete(role);
      await change.create(role, { ...rights, trustPolicy });
    };
    expect(await after(remake, first, second)).toEqual([gone, gone]);
  });

  it('changed policies of users and roles count', async () => {
    const sessions = [
      await gateway.assume(ann),
      await gateway.assume(ann, await gateway.addRole('r', rights)),
    ];
    const empty = async (change: DirectoryChange) => {
      for (const holder of [user, role]) await change.update(holder, () => ({ inlinePolicies: [] }));
    };
    expect(await after(empty, ...sessions)).toEqual(['AccessDenied', 'AccessDenied']);
  });

  it('a managed session policy counts as it is now, and its deletion ends the session', async () => {
    const policy = { kind: 'policy', accountId, name: 'p' } as const;
    const versionOf = (number: number, action: string) => ({
      ...{ lastVersion: number, defaultVersion: number },
      versions: [{ number, document: document(allow(action)), createdMs: 0 }],
    });
    await gateway.change((change) => change.create(policy, versionOf(1, 's3:GetObject')));
    const session = await gateway.assume(ann, {
      'PolicyArns.member.1.arn': `arn:aws:iam::${accountId}:policy/p`,
    });
    expect(
      await after((change) => change.update(policy, () => versionOf(2, 's3:PutObject')), session),
    ).toEqual(['AccessDenied']);
    await gateway.change((change) => change.delete(policy));
    expect(
      await gateway.credentials.findCurrent(session.accessKeyId, session.temporary.token),
    ).toBeUndefined();
  });

  it("deleting a provider ends its roles' sessions", async () => {
    const name = { kind: 'provider', accountId, name: 'id.example.com' } as const;
    await gateway.addRole('r', rights);
    const provider = refOf(
      await gateway.change((change) => change.create(name, { url: 'https://id.example.com' })),
    );
    const source = { role: refOf(await gateway.directory.get(role)), sessionName: 'pod', earlierRoles: [] };
    const session = issue({ kind: 'role', ...source, origin: { kind: 'provider', provider } });
    expect(await after((change) => change.delete(name), session)).toEqual([gone]);
  });

  it('a new password ends a login', async () => {
    const setHash = (hash: string) => (change: DirectoryChange) =>
      change.update(user, () => ({ loginProfile: { hash, mustChange: false, createdMs: 0 } }));
    const session = issue(gateway.sessions.passwordSource(await gateway.change(setHash('old'))));
    expect(await after(setHash('new'), session)).toEqual([gone]);
  });
});

it('lets a person be an administrator until a policy narrows it or the provider leaves the config', async () => {
  const session = issue({ kind: 'external', accountId, identity });
  const ofRole = await gateway.assume(session, await gateway.addRole('r'));
  const narrowed = await gateway.assume(session, { Policy: document(allow('*')) });
  const admins = () =>
    Promise.all([session, ofRole, narrowed].map(async (keys) => (await gateway.find(keys))?.admin));
  expect(await admins()).toEqual([true, false, false]);
  gateway.providers.clear();
  expect(await admins()).toEqual([undefined, undefined, undefined]);
});

describe('cost', () => {
  it('is no read for a token of another cluster', async () => {
    const source = { kind: 'external', accountId, identity } as const;
    const foreign = memoryDirectory({ clusterSecret: Buffer.alloc(32, 9) }).sessions;
    const { accessKeyId, token } = foreign.issue({ source, durationS: 900, actor: testActor });
    const reads = vi.spyOn(gateway.state, 'get');
    await expect(gateway.credentials.find(accessKeyId, token)).rejects.toMatchObject({
      code: 'InvalidToken',
    });
    expect(reads).not.toHaveBeenCalled();
  });

  it('is no further read for wrong signatures where a right one needs the present rights', async () => {
    const bea = await gateway.addUser('bea', inline(allow('s3:*')));
    const forged = { ...bea, secretAccessKey: 'wrong' };
    await gateway.find(bea);
    const reads = vi.spyOn(gateway.state, 'get');
    expect((await gateway.sts(forged, 'GetCallerIdentity')).outcome).toBe('SignatureDoesNotMatch');
    expect(await gateway.outcome(forged, 'DELETE /data?policy')).toBe('SignatureDoesNotMatch');
    expect(reads).not.toHaveBeenCalled();
  });

  it('is the same reads for many tokens as for one, and one decryption for each', async () => {
    const parameters = await gateway.addRole('r', rights);
    const sessions = [];
    for (let i = 0; i < 20; i++)
      sessions.push(await gateway.assume(ann, { ...parameters, RoleSessionName: `job${i}` }));
    const [reads, opens] = [vi.spyOn(gateway.state, 'get'), vi.spyOn(TokenSealer.prototype, 'open')];
    gateway.time.nowMs += 5000;
    const first = await gateway.find(sessions[0]!);
    const ofOne = reads.mock.calls.length;
    gateway.time.nowMs += 5000;
    const found = await Promise.all(sessions.map(gateway.find));
    await Promise.all(sessions.map(gateway.find));
    expect(ofOne).toBeGreaterThan(0);
    expect(reads).toHaveBeenCalledTimes(2 * ofOne);
    expect(opens).toHaveBeenCalledTimes(sessions.length);
    expect(found[0]).toBe(first);
    opens.mockRestore();
  });
});
