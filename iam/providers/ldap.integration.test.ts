import { once } from 'node:events';
import { createServer, connect, type AddressInfo, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { canRunSlapd, ldapNames, startSlapd, type LdapServer } from '../../tests/harness/ldap_server.ts';
import { openHolder, refreshLastingKeys } from '../login/lasting_keys.ts';
import { holderName } from '../store/people.ts';
import { memoryDirectory, testActor } from '../testing/memory_directory.ts';
import { providerTimeoutMs } from './bounded_fetch.ts';
import type { LdapOptions } from './options.ts';
import { probeLdap } from './probe.ts';
import { accountId, noRights, outcomeOf, testProviders } from './testing/providers.ts';

let server: LdapServer;
beforeAll(async () => {
  server = await startSlapd();
});
afterAll(() => server[Symbol.asyncDispose]());

function open(more: Partial<LdapOptions> = {}) {
  const ldap: LdapOptions = {
    url: server.url,
    label: 'LDAP',
    accountId,
    caFile: server.caFile,
    startTls: true,
    lookup: { dn: ldapNames.lookupDn, password: () => Promise.resolve(ldapNames.lookupPassword) },
    userBase: ldapNames.people,
    userFilter: '(uid={username})',
    nameAttribute: 'UID',
    groupBase: ldapNames.groups,
    groupFilter: '(member={dn})',
    rules: [
      { ...noRights, dn: 'CN=Analysts, OU=groups, DC=example, DC=com', policies: ['read'] },
      { ...noRights, dn: `cn=storage-admins,${ldapNames.groups}`, admin: true },
      { ...noRights, dn: String.raw`cn=Doe\, Dan (*),${ldapNames.people}`, groups: ['staff'] },
    ],
    ...more,
  };
  const opened = testProviders({ ldap });
  const signIn = (username: string, password = `password-of-${username}`, address = '192.0.2.1') =>
    opened.providers.verifyPassword({ username, password, address });
  return { ...opened, ldap, signIn };
}

/** Returns the URL of a listener that hands over its connections. */
async function listen(onSocket: (socket: Socket) => void): Promise<string> {
  const listener = createServer((socket) => onSocket(socket.on('error', () => socket.destroy())));
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void listener.close());
  return `ldap://127.0.0.1:${(listener.address() as AddressInfo).port}`;
}

describe.skipIf(!canRunSlapd)('sign-in (needs slapd)', () => {
  test('maps a person by groups and DN, under the name that the directory has', async () => {
    const { signIn } = open();
    const dn = `uid=ann,${ldapNames.people}`;
    expect(await signIn(' ANN', 'password-of-ann')).toEqual({
      accountId,
      identity: {
        ...{ ...noRights, provider: 'ldap', subject: dn, displayName: 'ann', policies: ['read'] },
        context: {
          'ldap:user': [dn],
          'ldap:username': ['ann'],
          'ldap:groups': [`cn=analysts,${ldapNames.groups}`],
        },
      },
    });
    expect((await signIn('bob')).identity.admin).toBe(true);
    expect((await signIn('dan')).identity).toMatchObject({ policies: ['read'], groups: ['staff'] });
    await expect(signIn('eve')).rejects.toThrow(/'eve' is signed in, but has no rights.*cn=canteen/);
  });

  test.each([
    ['ann', 'wrong'],
    ['ann', ''],
    ['nobody', 'password-of-ann'],
    ['a*', 'password-of-ann'],
    ['ann)(sn=Doe', 'password-of-ann'],
    [String.raw`\61nn`, 'password-of-ann'],
    ['ann\0', 'password-of-ann'],
  ])('refuses %j with %j', async (name, password) => {
    const { signIn } = open({ userFilter: '(&(uid={username})(sn=*))' });
    expect(await outcomeOf(signIn(name, password))).toBe('WrongPassword');
  });

  test('refuses a name that several people have', async () => {
    const { signIn, warnings } = open({ userFilter: '(sn={username})' });
    expect(await outcomeOf(signIn('Doe', 'password-of-ann'))).toBe('WrongPassword');
    expect(warnings).toHaveLength(1);
  });

  test('verifies the certificate of the server, with ldaps and with StartTLS', async () => {
    for (const url of [server.url, server.ldapsUrl]) {
      expect(await outcomeOf(open({ url }).signIn('ann'))).toBe('accepted');
      const { signIn, warnings } = open({ url, caFile: undefined });
      expect(await outcomeOf(signIn('ann'))).toBe('Unavailable');
      expect(warnings.join()).toContain('certificate');
    }
    expect(await outcomeOf(open({ caFile: undefined, startTls: false }).signIn('ann'))).toBe('accepted');
  });

  test("doesn't continue without TLS after a lost connection", async () => {
    const sockets: Socket[] = [];
    const url = await listen((socket) => {
      sockets.push(socket);
      const upstream = connect(Number(new URL(server.url).port), '127.0.0.1');
      socket.pipe(upstream.on('error', () => socket.destroy())).pipe(socket);
    });
    const password = async (): Promise<string> => {
      await once(sockets[0]!.unpipe().resume().end(), 'close');
      return ldapNames.lookupPassword;
    };
    const { signIn } = open({ url, lookup: { dn: ldapNames.lookupDn, password } });
    expect(await outcomeOf(signIn('ann'))).toBe('Unavailable');
    expect(sockets).toHaveLength(1);
  });

  test("a wrong bind password is the operator's problem, and stays out of the log", async () => {
    const { signIn, warnings } = open({
      lookup: { dn: ldapNames.lookupDn, password: () => Promise.resolve('outdated') },
    });
    expect(await outcomeOf(signIn('ann'))).toBe('Unavailable');
    expect(warnings.join()).toContain('the bind as bind_dn failed: invalid credentials (LDAP result 49)');
    expect(warnings.join()).not.toMatch(/outdated|password-of/);
  });

  test('says in words that a base is missing', async () => {
    const { signIn, warnings } = open({ userBase: `ou=none,${ldapNames.people}` });
    expect(await outcomeOf(signIn('ann'))).toBe('Unavailable');
    expect(warnings.join()).toContain('the search in user_base failed: no such object');
  });

  test.each(['none', '=r'])(
    "refuses a person whose groups can't all be read, with access %s to their IDs",
    async (access) => {
      const settings = ['sizelimit 5', `access to attrs=entryUUID by * ${access}`];
      await using small = await startSlapd({ groupCounts: [8], settings });
      const rules = [{ ...noRights, dn: '*', policies: ['read'] }];
      await expect(open({ url: small.url, caFile: small.caFile, rules }).signIn('in8')).rejects.toThrow(
        'raise its size limit',
      );
    },
  );

  test('a rule with a missing group refuses its people, whatever other rules give', async () => {
    const { signIn } = open({
      rules: [
        { ...noRights, dn: '*', policies: ['read'] },
        { ...noRights, dn: `cn=analysts,${ldapNames.groups}`, groups: ['fenced'] },
      ],
    });
    await expect(signIn('ann')).rejects.toThrow("sign-in rule 2 of 'ldap' names the group 'fenced'");
    expect(await outcomeOf(signIn('bob'))).toBe('accepted');
  });

  test("a login under a wrong rule keeps the person's lasting keys, but denies them everything", async () => {
    const { directory, credentials } = memoryDirectory();
    const signInWith = (...policies: string[]) =>
      testProviders({
        ldap: open({ rules: [{ ...noRights, dn: '*', policies }] }).ldap,
        directory,
        onSignIn: (identity) => refreshLastingKeys(directory, { accountId, identity }),
      }).providers.verifyPassword({ username: 'ann', password: 'password-of-ann', address: '' });
    const person = await signInWith('AmazonS3FullAccess');
    const { keys } = await directory.change(testActor, async (change) => {
      await openHolder(change, person);
      return change.update(holderName(person), () => ({
        keys: [{ ...change.makeKey().key, terms: { expiresMs: change.nowMs + 3_600_000 } }],
      }));
    });
    expect(await outcomeOf(signInWith('AmazonS3FullAccess', 'no-payrol'))).toBe('NoRights');
    const key = await credentials.find(keys[0]!.accessKeyId);
    expect(key?.policies?.at(-1)?.rights).toContain('"Deny","Action":"*"');
  });

  test('a probe tries the bases', async () => {
    const { ldap, clock } = open();
    const ports = { clock, logger: quietLogger };
    expect(await probeLdap(ldap, ports)).toBeUndefined();
    expect(await probeLdap({ ...ldap, groupBase: 'dc=none' }, ports)).toContain(
      'group_base failed: no such object',
    );
  });

  test('throttles wrong passwords for all spellings of a name, from all addresses', async () => {
    const { signIn, clock } = open();
    for (const [at, name] of ['ann', 'Ann', 'ann ', 'ａnn', ' ANN'].entries())
      expect(await outcomeOf(signIn(name, 'wrong', `192.0.2.${at + 10}`))).toBe('WrongPassword');
    expect(await outcomeOf(signIn('ann'))).toBe('Throttled');
    expect(await outcomeOf(signIn('bob'))).toBe('accepted');
    await clock.advance(1000);
    expect(await outcomeOf(signIn('ann'))).toBe('accepted');
  });

  test('limits the guesses that run at once, but not the logins of a program with many instances', async () => {
    const { signIn } = open();
    const atOnce = (password: (at: number) => string): Promise<string[]> =>
      Promise.all(Array.from({ length: 8 }, (_, at) => outcomeOf(signIn('ann', password(at)))));
    expect(new Set(await atOnce(() => 'password-of-ann'))).toEqual(new Set(['accepted']));
    expect((await atOnce(String)).slice(4)).toEqual(['WrongPassword', 'Throttled', 'Throttled', 'Throttled']);
  });

  test('a hanging server holds a limited number of logins, for a limited time', async () => {
    const sockets: Socket[] = [];
    const { signIn, clock } = open({ url: await listen((socket) => sockets.push(socket.resume())) });
    const waiting = Array.from({ length: 32 }, (_, at) => outcomeOf(signIn(`user${at}`)));
    expect(await outcomeOf(signIn('ann'))).toBe('Throttled');
    await expect.poll(() => sockets.length).toBe(32);
    await clock.advance(providerTimeoutMs);
    expect(new Set(await Promise.all(waiting))).toEqual(new Set(['Unavailable']));
    await expect.poll(() => sockets.every((socket) => socket.closed)).toBe(true);
  });
});
