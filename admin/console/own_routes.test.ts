import { beforeEach, describe, expect, test, vi } from 'vitest';
import { OwnAccess } from '../../iam/login/own_access.ts';
import { holderName } from '../../iam/store/people.ts';
import { testActor } from '../../iam/testing/memory_directory.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { accountId, consoleGateway, password, type Answer } from './testing/console_gateway.ts';

type Session = Answer['session'];

const dayMs = 86_400_000;
let gateway: ReturnType<typeof consoleGateway>;
beforeEach(() => {
  gateway = consoleGateway();
});

function document(Effect: string, Action: string): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect, Action, Resource: '*' }] });
}

async function asUser(name: string, fields?: Parameters<typeof gateway.addUser>[1]): Promise<Session> {
  await gateway.addUser(name, fields);
  return (await gateway.signIn({ user_name: name, password })).session;
}

async function asPerson(): Promise<Session> {
  return (await gateway.signIn({ ldap_name: 'ann', password })).session;
}

async function asKey({ json: { access_key_id, secret_access_key } }: Answer): Promise<Session> {
  return (await gateway.signIn({ access_key_id, secret_access_key })).session;
}

const create = (session: Session, body = {}) => gateway.call('POST /keys', session, body);
const idOf = (key: Answer) => String(key.json['access_key_id']);
const find = (key: Answer) => gateway.credentials.findCurrent(idOf(key));
const inDays = (days: number) => new Date(gateway.world.nowMs + days * dayMs).toISOString();

describe('a user', () => {
  test("makes, lists, disables and deletes own keys, and nobody else's", async () => {
    const [ann, bob] = [await asUser('ann'), await asUser('bob')];
    const key = await create(ann, { description: 'laptop', expires_s: 86_400 });
    for (const line of [`DELETE /keys/${idOf(key)}`, `POST /keys/${idOf(key)}/disable`]) {
      expect((await gateway.call(line, bob)).status).toBe(404);
    }
    expect(await find(key)).toMatchObject({
      displayName: 'ann',
      secretAccessKey: key.json['secret_access_key'],
    });
    await gateway.call(`POST /keys/${idOf(key)}/disable`, ann);
    expect(await find(key)).toBeUndefined();
    expect((await gateway.call('GET /keys', ann)).json['keys']).toMatchObject([
      { description: 'laptop', disabled: true, expires: inDays(1) },
    ]);
    await gateway.call(`DELETE /keys/${idOf(key)}`, ann);
    expect((await gateway.call('GET /keys', ann)).json).toEqual({
      keys: [],
      has_password: true,
      enable_refusal: expect.stringContaining('iam:UpdateAccessKey') as string,
      choose_refusal: expect.stringContaining('administrator') as string,
    });
  });

  test('changes no keys with a key, even with all rights on S3', async () => {
    const key = await create(await asUser('ann', { grants: [{ bucket: '*', actions: ['*'] }] }));
    const session = await asKey(key);
    expect((await create(session)).status).toBe(403);
    expect((await gateway.call(`DELETE /keys/${idOf(key)}`, session)).status).toBe(403);
    expect((await gateway.call('GET /keys', session)).json['create_refusal']).toContain(
      'iam:CreateAccessKey',
    );
  });

  test('is bound by a Deny on its own tags, as in IAM', async () => {
    const Condition = { StringEquals: { 'aws:ResourceTag/kind': 'guest' } };
    const Statement = [{ Effect: 'Deny', Action: 'iam:CreateAccessKey', Resource: '*', Condition }];
    const ann = await asUser('ann', {
      tags: [{ key: 'kind', value: 'guest' }],
      inlinePolicies: [{ name: 'p', document: JSON.stringify({ Version: '2012-10-17', Statement }) }],
    });
    expect((await create(ann)).status).toBe(403);
  });

  test('whose policy allows it makes no wider key with a key', async () => {
    const policy = document('Allow', 'iam:*');
    const ann = await asUser('ann', { inlinePolicies: [{ name: 'p', document: policy }] });
    const key = await create(ann, { expires_s: 86_400 });
    expect((await create(await asKey(key))).json['expires']).toBe(inDays(1));
    await gateway.editUser('ann', ({ keys }) => ({
      keys: keys.map((one) => ({ ...one, terms: { policy } })),
    }));
    expect((await create(await asKey(key))).json['message']).toContain('a policy of its own');
  });

  test.each([
    [
      { admin: true, inlinePolicies: [{ name: 'p', document: document('Deny', 'iam:CreateAccessKey') }] },
      'denies',
    ],
    [{ boundary: 'arn:aws:iam::aws:policy/AmazonS3FullAccess' }, 'boundary'],
  ])('with %j makes no key', async (fields, reason) => {
    const { status, json } = await create(await asUser('ann', fields));
    expect([status, json['message']]).toEqual([403, expect.stringContaining(reason)]);
  });

  test('with a boundary that allows it makes keys, by password and by key', async () => {
    const inlinePolicies = [{ name: 'p', document: document('Allow', 'iam:*') }];
    const ann = await asUser('ann', {
      inlinePolicies,
      boundary: 'arn:aws:iam::aws:policy/AdministratorAccess',
    });
    expect((await create(await asKey(await create(ann)))).status).toBe(200);
  });

  test('changes the password with the old one, which ends its sessions', async () => {
    const ann = await asUser('ann');
    const change = (old: string) =>
      gateway.call('POST /password', ann, { old_password: old, new_password: 'another one' });
    expect((await change('wrong')).status).toBe(403);
    expect((await change(password)).status).toBe(200);
    expect((await gateway.call('GET /session', ann)).status).toBe(401);
    expect((await gateway.signIn({ user_name: 'ann', password: 'another one' })).status).toBe(200);
  });
});

describe('an edit of an own key', () => {
  const reading = document('Allow', 's3:GetObject');
  const managing = { name: 'keys', document: document('Allow', 'iam:*') };
  const chosen = { access_key_id: 'my-own-id', secret_access_key: 'a secret of my own' };
  const edit = (session: Session, key: Answer, body: object) =>
    gateway.call(`POST /keys/${idOf(key)}/terms`, session, body);
  const switchTo = (session: Session, key: Answer, state: 'enable' | 'disable') =>
    gateway.call(`POST /keys/${idOf(key)}/${state}`, session);

  /** Tries each way to more rights or a longer life, and returns the statuses. */
  async function widenings(session: Session, key: Answer): Promise<number[]> {
    const answers = [
      await edit(session, key, { document: null }),
      await edit(session, key, { document: document('Allow', '*') }),
      await edit(session, key, { expires: null }),
      await edit(session, key, { expires: inDays(400) }),
      await switchTo(session, key, 'enable'),
      await create(session, { chosen }),
    ];
    return answers.map(({ status }) => status);
  }
  const allRefused = Array.from({ length: 6 }, () => 403);

  test('changes what it names, keeps the rest, and refuses bad terms', async () => {
    const [ann, bob] = [await asUser('ann'), await asUser('bob')];
    const key = await create(ann, { description: 'old', document: reading, expires: inDays(1) });
    expect((await edit(bob, key, { document: null })).status).toBe(404);
    expect((await edit(ann, key, { document: '{}' })).json['error']).toBe('MalformedPolicy');
    expect((await edit(ann, key, { expires: inDays(-1) })).json['error']).toBe('Expired');
    await edit(ann, key, { description: 'new', expires: inDays(2) });
    const { json } = await gateway.call('GET /keys', ann);
    expect(json['keys']).toMatchObject([{ description: 'new', document: reading, expires: inDays(2) }]);
    expect(JSON.stringify(json)).not.toMatch(/secret/i);
    expect((await find(key))?.limits).toHaveLength(1);
    await edit(ann, key, { document: null, expires: null });
    expect(await find(key)).not.toHaveProperty('limits');
    expect(await find(key)).not.toHaveProperty('expiresMs');
  });

  test.each(['POST /keys/ID/terms', 'POST /keys/ID/enable'])(
    'by %s needs a session and its token',
    async (route) => {
      const ann = await asUser('ann', { admin: true });
      const line = route.replace('ID', idOf(await create(ann)));
      for (const headers of [{}, { cookie: ann['cookie'] ?? '' }])
        expect((await gateway.call(line, headers, {})).status).toBe(401);
      expect((await gateway.call(line, ann, {})).status).toBe(200);
    },
  );

  test('by a narrowed key widens neither itself nor another, even for an administrator', async () => {
    const ann = await asUser('ann', { admin: true, hasAwsId: true, inlinePolicies: [managing] });
    const terms = { document: managing.document, expires: inDays(2) };
    const [key, other] = [await create(ann, terms), await create(ann, terms)];
    const session = await asKey(key);
    expect(await widenings(session, key)).toEqual(allRefused);
    expect(await widenings(session, other)).toEqual(allRefused);
    expect((await switchTo(session, other, 'disable')).status).toBe(200);
  });

  test('by a key that expires gives no key a longer life, and no longer-lived key more rights', async () => {
    const ann = await asUser('ann', { inlinePolicies: [managing] });
    const [short, lasting] = [
      await create(ann, { expires: inDays(2) }),
      await create(ann, { document: reading }),
    ];
    const session = await asKey(short);
    expect(await widenings(session, lasting)).toEqual(allRefused);
    expect((await edit(session, short, { expires: inDays(3) })).status).toBe(403);
    expect((await edit(session, lasting, { description: 'only words' })).status).toBe(200);
    expect((await edit(session, lasting, { document: null, expires: inDays(2) })).status).toBe(200);
  });

  test.each([
    ['a boundary', { boundary: 'arn:aws:iam::aws:policy/AmazonS3FullAccess' }] as const,
    ...['iam:CreateAccessKey', 'iam:UpdateAccessKey'].map(
      (action) =>
        [
          `a Deny of ${action}`,
          { inlinePolicies: [managing, { name: 'no', document: document('Deny', action) }] },
        ] as const,
    ),
  ])('is bound by %s', async (_, fields) => {
    const ann = await asUser('ann', { admin: true, hasAwsId: true, inlinePolicies: [managing] });
    const key = await create(ann, { document: reading, expires: inDays(1) });
    await gateway.editUser('ann', () => fields);
    expect(await widenings(ann, key)).toEqual(allRefused);
  });

  test.each([{ policy: reading }, { expiresMs: Date.UTC(2030, 0, 2) }])(
    "that is under way doesn't undo an administrator's new terms %j",
    async (terms) => {
      const key = await create(await asUser('ann', { inlinePolicies: [managing] }));
      const session = await asKey(key);
      vi.spyOn(gateway.directory, 'change').mockImplementationOnce(async (...call) => {
        await gateway.users.editKey(idOf(key), terms);
        return gateway.directory.change(...call);
      });
      expect((await edit(session, key, { document: null, expires: null })).status).toBe(403);
      expect((await gateway.directory.keyHolder(idOf(key)))?.key.terms).toEqual(terms);
    },
  );

  test("doesn't say whose a chosen ID is", async () => {
    const ann = await asUser('ann', { admin: true });
    await create(ann, { chosen });
    expect((await create(await asUser('bob', { admin: true }), { chosen })).json['message']).toBe(
      'this access key ID is taken; choose another',
    );
  });

  test('is refused to a token', async () => {
    const ann = await asUser('ann', { admin: true, inlinePolicies: [managing] });
    const [key, narrow] = [await create(ann), await create(ann, { document: reading })];
    const { nowMs } = gateway.world;
    const credential = { ...(await find(key))!, temporary: { token: 't', issuedMs: nowMs } };
    const own = new OwnAccess(gateway.directory, {
      credential,
      person: undefined,
      client: undefined,
      nowMs,
      values: () => undefined,
    });
    await expect(own.createKey({})).rejects.toThrow('a token');
    await expect(own.editKey(idOf(narrow), { policy: null })).rejects.toThrow('a token');
    await expect(own.enableKey(idOf(narrow))).rejects.toThrow('a token');
  });

  test("by a provider's person needs a fresh login, and stays within its 30 days", async () => {
    const session = await asPerson();
    const key = await create(session, { document: reading, expires: inDays(1) });
    for (const expires of [null, inDays(31)])
      expect((await edit(session, key, { expires })).status).toBe(403);
    expect((await edit(session, key, { expires: inDays(30) })).status).toBe(200);
    gateway.world.nowMs += 16 * 60_000;
    expect(await widenings(session, key)).toEqual(allRefused);
  });

  test('enables a key, or chooses its ID and secret, only if a policy allows it', async () => {
    const ann = await asUser('ann', { hasAwsId: true });
    const key = await create(ann);
    await switchTo(ann, key, 'disable');
    expect((await switchTo(ann, key, 'enable')).status).toBe(403);
    expect((await create(ann, { chosen })).status).toBe(403);
    await gateway.editUser('ann', () => ({ inlinePolicies: [managing] }));
    await switchTo(ann, key, 'enable');
    expect(await find(key)).toBeDefined();
    expect(await find(await create(ann, { chosen }))).toMatchObject({
      secretAccessKey: chosen.secret_access_key,
    });
    expect((await create(await asUser('bob', { admin: true }), { chosen })).json['error']).toBe(
      'AlreadyExists',
    );
    const weak = { access_key_id: 'another', secret_access_key: 'minioadmin' };
    expect((await create(ann, { chosen: weak })).status).toBe(400);
    // The ID of this user's key is its aws:userid.
    expect((await create(await asUser('cid', { inlinePolicies: [managing] }), { chosen })).status).toBe(403);
  });
});

describe("a key of a provider's person", () => {
  test('expires 30 days after the login, makes no other, and ends with the provider', async () => {
    const session = await asPerson();
    const latest = inDays(30);
    gateway.world.nowMs += 15 * 60_000;
    const key = await create(session, { expires_s: 365 * 86_400 });
    expect(key.json['expires']).toBe(latest);
    expect((await create(await asKey(key))).status).toBe(403);
    expect(await find(key)).toMatchObject({ principal: { kind: 'external', subject: 'u1' } });
    gateway.world.nowMs += 1;
    expect((await create(session)).json['message']).toContain('sign out and in again');
    gateway.world.providers.clear();
    expect(await find(key)).toBeUndefined();
  });

  test('has the rights of the latest login, whichever session makes it', async () => {
    const { world } = gateway;
    world.person = { ...world.person, admin: true };
    const older = await asPerson();
    const first = await create(older);
    expect(await find(first)).toMatchObject({ admin: true });
    world.person = { ...world.person, admin: false };
    await asPerson();
    for (const key of [first, await create(older)]) expect(await find(key)).toMatchObject({ admin: false });
    world.person = { ...world.person, policies: [] };
    await asPerson();
    expect(await find(first)).toBeUndefined();
    expect((await create(older)).json['message']).toContain('revoked');
  });

  test('is out of reach for a namesake and for a local user', async () => {
    await create(await asPerson());
    gateway.world.person = { ...gateway.world.person, subject: 'U1' };
    expect((await gateway.call('GET /keys', await asPerson())).json['keys']).toEqual([]);
    const name = holderName({ accountId, identity: gateway.world.person });
    await expect(gateway.directory.change(testActor, (change) => change.create(name))).rejects.toThrow(
      'sso+',
    );
  });
});

test("the console doesn't tell strangers where the database is that doesn't answer", async () => {
  vi.spyOn(gateway.state, 'get').mockRejectedValue(
    new UnavailableError('connect ECONNREFUSED 10.0.0.7:5432'),
  );
  expect(await gateway.signIn({ user_name: 'ann', password })).toMatchObject({
    status: 503,
    json: { message: 'the metadata database does not answer; try again' },
  });
});

test('all keys of a user share its limit of zips', async () => {
  const ann = await asUser('ann');
  const [first, second] = [await asKey(await create(ann)), await asKey(await create(ann))];
  const listing = Promise.withResolvers<Response>();
  const fetch = vi.fn(() => listing.promise);
  gateway.world.s3App = { fetch } as never;
  const zips = [ann, first, second].map((session) => gateway.call('GET /zip?bucket=b', session));
  await expect.poll(() => fetch.mock.calls.length).toBe(3);
  fetch.mockResolvedValue(new Response(null, { status: 403 }));
  expect((await gateway.call('GET /zip?bucket=b', second)).status).toBe(429);
  listing.resolve(new Response(null, { status: 403 }));
  await Promise.all(zips);
});
