import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import type { User } from '../../iam/store/entities.ts';
import { testActor } from '../../iam/testing/memory_directory.ts';
import { sessionLifetimeMs } from '../http/sessions.ts';
import { accountId, consoleGateway, password } from './testing/console_gateway.ts';

const ann = { user_name: 'ann', password };
const ldap = { ldap_name: 'ann', password };
let gateway: ReturnType<typeof consoleGateway>;
beforeEach(() => {
  gateway = consoleGateway();
});

async function statusOf(session: Record<string, string>): Promise<number> {
  return (await gateway.call('GET /session', session)).status;
}

describe('a password', () => {
  test('signs in a user without a key, whose account is needed only if the name is in several', async () => {
    await gateway.addUser('ann', { admin: true });
    expect((await gateway.signIn(ann)).json).toMatchObject({ login: 'password', name: 'ann', admin: true });
    await gateway.addUser('ann', { accountId: '2' });
    expect((await gateway.signIn(ann)).status).toBe(403);
    expect((await gateway.signIn({ ...ann, account_id: '2' })).json).toMatchObject({
      account_id: '2',
      admin: false,
    });
  });

  test('that must be changed gives no session before that', async () => {
    await gateway.addUser('ann', { mustChange: true });
    expect(await gateway.signIn(ann)).toMatchObject({
      json: { error: 'PasswordChangeRequired' },
      session: { cookie: '' },
    });
    for (const next of [password, 'short'])
      expect((await gateway.signIn({ ...ann, new_password: next })).status).toBe(400);
    expect(await statusOf((await gateway.signIn({ ...ann, new_password: 'another one' })).session)).toBe(200);
    expect((await gateway.signIn(ann)).status).toBe(403);
    expect((await gateway.signIn({ ...ann, password: 'another one' })).status).toBe(200);
  });

  test.each<Partial<User>>([{ disabled: true }, { loginProfile: undefined }])(
    'ends with %o, like its session',
    async (fields) => {
      await gateway.addUser('ann');
      const { session } = await gateway.signIn(ann);
      await gateway.editUser('ann', () => fields);
      expect(await statusOf(session)).toBe(401);
      expect((await gateway.signIn(ann)).status).toBe(403);
    },
  );

  test("gives a session that doesn't pass to a later user of the name", async () => {
    await gateway.addUser('ann');
    const { session } = await gateway.signIn(ann);
    await gateway.directory.change(testActor, (change) =>
      change.delete({ kind: 'user', accountId, name: 'ann' }),
    );
    await gateway.addUser('ann');
    expect(await statusOf(session)).toBe(401);
  });

  test('is throttled, and the log names only users that exist', async () => {
    await gateway.addUser('ann');
    const unknown = await gateway.signIn({ user_name: 'typed-secret', password });
    for (let guess = 0; guess < 4; guess++) {
      expect((await gateway.signIn({ ...ann, password: 'typed-secret' })).json).toEqual(unknown.json);
    }
    expect((await gateway.signIn(ann)).status).toBe(429);
    gateway.world.nowMs += 1000;
    expect((await gateway.signIn(ann)).status).toBe(200);
    const principal = `arn:aws:iam::${accountId}:user/ann`;
    for (const audit of ['login', 'action'])
      expect(gateway.log).toContainEqual(expect.objectContaining({ audit, principal }));
    expect(JSON.stringify(gateway.log)).not.toMatch(/typed-secret|horse/);
  });
});

test('each kind of refused login is counted for the metric', async () => {
  const key = { access_key_id: 'a', secret_access_key: 'b' };
  for (const login of [ann, key, { ...ldap, password: 'wrong' }, { flow: '', query: '' }])
    await gateway.signIn(login);
  expect(gateway.failedLogins).toEqual(Array(4).fill('refused'));
});

describe("a provider's person", () => {
  test('comes back only to a configured address, with an unaltered and recent flow', async () => {
    const begin = (origin: string) => gateway.call('POST /login', {}, { provider: 'corp', origin });
    expect((await begin('https://other.example')).json['message']).toContain('add "other.example" to hosts');
    const { url, flow } = (await begin('https://console.example')).json as { url: string; flow: string };
    expect(url).toBe('https://console.example/console/callback');
    expect((await gateway.signIn({ flow: `A${flow}`, query: '' })).status).toBe(403);
    expect((await gateway.signIn({ flow, query: '' })).json).toMatchObject({ login: 'oidc', name: 'Ann' });
    gateway.world.nowMs += 15 * 60_000;
    expect((await gateway.signIn({ flow, query: '' })).status).toBe(403);
  });

  test('is logged when refused', async () => {
    expect((await gateway.signIn({ ...ldap, password: 'wrong' })).status).toBe(403);
    expect(gateway.log).toEqual([
      expect.objectContaining({ audit: 'login', login: 'ldap', client: '192.0.2.1' }),
    ]);
  });

  test('gets a cookie that browsers keep, or a refusal', async () => {
    const outcomes = new Set<unknown>();
    for (const bytes of [2200, 2300, 2400, 2500, 2600, 8000]) {
      gateway.world.person.context = { 'jwt:x': [randomBytes(bytes).toString('base64')] };
      const { status, json, session } = await gateway.signIn(ldap);
      expect(session['cookie']!.length).toBeLessThan(4040);
      if (status !== 200) expect(json['message']).toContain("don't fit into a cookie");
      outcomes.add(status);
    }
    expect([...outcomes]).toEqual([200, 403]);
  });

  test('shares links that end with the session', async () => {
    const { session, json: person } = await gateway.signIn(ldap);
    const share = async (seconds: number) =>
      (
        await gateway.call('POST /share', session, {
          bucket: 'b',
          key: 'k',
          endpoint: 'https://s3.example',
          expires_s: seconds,
        })
      ).json;
    expect(await share(3600)).toMatchObject({ shortened: false });
    expect(await share(86_400)).toMatchObject({ shortened: true, expires: person['expires'] });
    gateway.world.nowMs += sessionLifetimeMs;
    expect(await statusOf(session)).toBe(401);
  });

  test('signs out of one session, in a row that a later logout deletes', async () => {
    const rows = async () =>
      (await gateway.state.scan({ table: 'users', prefix: Buffer.from('sessions:'), limit: 10 })).items
        .length;
    const kept = await gateway.signIn(ldap);
    const signInAndOut = async (subject: string) => {
      gateway.world.person.subject = subject;
      const { session } = await gateway.signIn(ldap);
      await gateway.call('DELETE /session', session);
      return session;
    };
    const ended = [await signInAndOut('u1'), await signInAndOut('u1'), await signInAndOut('u2')];
    expect(await Promise.all([kept.session, ...ended].map(statusOf))).toEqual([200, 401, 401, 401]);
    expect(await rows()).toBe(2);
    gateway.world.nowMs += 2 * sessionLifetimeMs;
    await signInAndOut('u3');
    expect(await rows()).toBe(1);
  });
});
