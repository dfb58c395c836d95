import { beforeEach, describe, expect, test, vi } from 'vitest';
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
    expect((await gateway.call('GET /keys', ann)).json).toEqual({ keys: [], has_password: true });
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
