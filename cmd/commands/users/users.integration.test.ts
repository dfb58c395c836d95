/** The commands for users and keys, against an admin listener in this process. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { quotaRoutes } from '../../../admin/buckets/quota_routes.ts';
import { administrators } from '../../../admin/http/authenticate.ts';
import { Sessions } from '../../../admin/http/sessions.ts';
import { serveAdmin } from '../../../admin/server.ts';
import { openHolder, refreshLastingKeys } from '../../../iam/login/lasting_keys.ts';
import { encodeUser } from '../../../iam/store/entity_rows.ts';
import { evaluateAccess } from '../../../auth/policy/access.ts';
import { testActor } from '../../../iam/testing/memory_directory.ts';
import { BackendError } from '../../../backend/errors.ts';
import { LocalState } from '../../../backend/filesystem/local_state.ts';
import { nearest } from '../../../base/text/nearest.ts';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { runInProcess } from '../testing/run_in_process.ts';
import { openUsers } from '../../../server/gateway/runtime_users.ts';
import type { ProcessContext } from '../../../server/process/context.ts';

vi.mock('../../../base/text/nearest.ts', { spy: true });

const userKey = (name: string) => Buffer.from(`user:${name}`);
const account = '123456789012';
const grant = (bucket: string, ...actions: string[]) => ({ bucket, actions });
const everything = [grant('*', 's3:*')];
const reading = [grant('logs-*', 's3:Get*')];
const main = { access_key_id: 'AKMAIN', secret_access_key: 'secret-of-main' };
const job = { access_key_id: 'job', secret_access_key: 'secret-of-the-job' };
const ann = { name: 'ann', account_id: account, policy: reading, keys: [job] };

async function openStore() {
  const directory = await mkdtemp(join(tmpdir(), 's3d-users-'));
  const state = await LocalState.open(join(directory, 'state'));
  const owner = { name: 'main', account_id: account, email: 'main@example.com' };
  const oidc = [
    {
      name: 'kc',
      issuer: 'https://127.0.0.1',
      account_id: account,
      audiences: [],
      rules: [],
      context_claims: [],
    },
  ];
  const config = {
    auth: [{ ...main, ...owner, admin: true, policy: everything }],
    oidc,
    minio: {},
    proxy: { trusted: [] },
  };
  const [secret, clock, region] = [Buffer.alloc(32, 7), Date.now, 'us-east-1'];
  const log: object[] = [];
  const note = (fields: object): void => void log.push(fields);
  const logger = { debug: note, info: note, warn: note, error: note };
  const settings = { current: config, onChange: () => undefined };
  const context = { config, settings, identity: { secret }, clock, logger } as unknown as ProcessContext;
  const { users, credentials, directory: identities, sessions: temporary } = openUsers(context, state);
  const sessions = new Sessions({ clusterSecret: secret, credentials, state, clock });
  const headBucket = ({ bucket }: { bucket: string }) =>
    bucket === 'lgos'
      ? Promise.reject(new BackendError('NoSuchBucket', 'no such bucket'))
      : Promise.resolve({ name: bucket, settings: new Map() });
  const port = await freePortBlock();
  const server = await serveAdmin({
    ...{
      host: '127.0.0.1',
      port,
      users,
      region,
      backend: { headBucket },
      console: { sessions, credentials, clock },
    },
    view: {},
    featureRoutes: [quotaRoutes],
    authenticate: administrators({ credentials, region, clock }),
    usages: () => Promise.resolve([]),
    mayReadMetrics: () => false,
    logger,
  } as unknown as Parameters<typeof serveAdmin>[0]);
  const close = async (): Promise<void> => {
    await server.close();
    await state.close();
    await rm(directory, { recursive: true });
  };
  return {
    directory,
    identities,
    state,
    users,
    credentials,
    sessions,
    temporary,
    log,
    url: `http://127.0.0.1:${port}`,
    close,
  };
}

let store: Awaited<ReturnType<typeof openStore>>;
beforeEach(async () => void (store = await openStore()));
afterEach(() => store.close());

function adminAs([id, secret]: readonly [string, string], ...words: string[]) {
  const env = { HOME: store.directory, S3D_ACCESS_KEY_ID: id, S3D_SECRET_ACCESS_KEY: secret };
  return runInProcess(['admin', ...words, '-url', store.url], { ...env, AWS_ENDPOINT_URL: store.url });
}
const admin = (...words: string[]) => adminAs([main.access_key_id, main.secret_access_key], ...words);
const policyFlag = (policy: object) => ['-policy', JSON.stringify(policy)];
const basic = (id: string, secret: string) => ({ authorization: `Basic ${btoa(`${id}:${secret}`)}` });

async function importBytes(bytes: string | Uint8Array, ...flags: string[]) {
  const file = join(store.directory, 'users.json');
  await writeFile(file, bytes);
  return admin('user', 'import', file, ...flags);
}
const fileOf = (users: readonly object[]) => JSON.stringify({ version: 1, users });
const load = (users: readonly object[], ...flags: string[]) => importBytes(fileOf(users), ...flags);

describe('an import with -overwrite', () => {
  const limits = { policy: reading, expires: '2999-01-01T00:00:00Z', disabled: true, description: 'job' };
  const boss = { ...ann, admin: true, policy: everything };

  test.each([{ access_key_id: 'job' }, job])('keeps the limits that %j omits', async (key) => {
    await load([{ ...boss, email: 'ann@example.com', keys: [{ ...job, ...limits }] }]);
    const before = await store.users.export();
    expect(await load([{ ...boss, keys: [key] }], '-overwrite')).toMatchObject({
      output: '0 created, 0 replaced, 1 unchanged\n',
    });
    expect(await store.users.export()).toEqual(before);
    await load([{ ...boss, keys: [{ ...key, disabled: false, description: 'other' }] }], '-overwrite');
    expect(await store.credentials.find('job')).toMatchObject({
      admin: false,
      limits: [{ kind: 'key', policies: [{ rights: reading }] }],
      expiresMs: Date.parse(limits.expires),
    });
  });

  test.each<[object, object, string?]>([
    [{ admin: true }, {}, "user 'ann' becomes an administrator"],
    [{ account_id: '7' }, {}, `user 'ann' moves from account '${account}' to '7'`],
    [{ policy: [grant('logs-*', 's3:*')] }, {}, "user 'ann' gains s3:* on 'logs-*'"],
    [{ policy: [grant('logs-eu', 's3:GetObject')] }, {}],
    [{}, { disabled: false }, "key 'job' is enabled"],
    [{}, { expires: null }, "key 'job' no longer expires"],
    [{}, { expires: '3000-01-01T00:00:00Z' }, "key 'job' expires later, at 3000-01-01T00:00:00.000Z"],
    [{}, { expires: '2998-01-01T00:00:00Z' }],
    [{}, { policy: null }, "key 'job' loses its policy and gets all rights of user 'ann'"],
    [{}, { policy: [grant('*', 's3:GetObject')] }, "key 'job' gains s3:GetObject on '*'"],
    [{}, { access_key_id: 'more' }, "user 'ann' gets the new key 'more'"],
  ])('names what %j and %j widen', async (user, key, line) => {
    await load([{ ...ann, keys: [{ ...job, ...limits }] }]);
    const users = [{ ...ann, ...user, keys: [{ ...job, ...key }] }];
    const widened = line === undefined ? [] : [line];
    const { stderr } = await load(users, '-overwrite', '-dry-run');
    expect(stderr.match(/(?<=more access: ).*/g) ?? []).toEqual(widened);
    const { stdout } = await load(users, '-overwrite', '-json');
    expect(JSON.parse(stdout)).toMatchObject({ replaced: ['ann'], widened });
    expect(store.log.at(-1)).toMatchObject({ subject: { widened } });
  });
});

describe('warnings', () => {
  test('user add says that no policy means all rights, and prints nothing else than the key', async () => {
    const { code, stdout, stderr } = await admin('user', 'add', 'ann', '-account', account);
    expect([code, stdout]).toEqual([0, expect.stringMatching(/^access_key_id = .*\nsecret_.*\n$/)]);
    expect(stderr).toContain(`may do everything in account '${account}'`);
    const explicit = await admin('user', 'add', 'bob', '-account', account, ...policyFlag(everything));
    expect([explicit.code, explicit.stderr]).toEqual([0, '']);
  });

  test('every command that takes a policy names a grant that can never match', async () => {
    const policy = [grant('Logs', 's3:GetObject')];
    for (const { code, stderr } of [
      await admin('user', 'add', 'bob', '-account', account, ...policyFlag(policy)),
      await admin('user', 'policy', 'bob', ...policyFlag(policy)),
      await admin('key', 'add', 'bob', ...policyFlag(policy)),
      await load([{ ...ann, policy }], '-dry-run'),
      await load([{ ...ann, keys: [{ ...job, policy }] }]),
    ]) {
      expect([code, stderr]).toEqual([0, expect.stringMatching(/'Logs' matches no bucket; write 'logs'\n$/)]);
    }
  });

  test('every command that takes a document names the actions that have no effect', async () => {
    const Action = ['s3:ListBucket', 's3:GetObject', 's3:HeadObject'];
    const flag = policyFlag({ Statement: { Effect: 'Allow', Action, Resource: 'arn:aws:s3:::logs' } });
    for (const { code, stderr } of [
      await admin('user', 'add', 'bob', '-account', account, ...flag),
      await admin('user', 'policy', 'bob', ...flag),
      await admin('key', 'add', 'bob', ...flag),
    ]) {
      expect([code, stderr]).toEqual([
        0,
        expect.stringMatching(/^.*s3:GetObject .*:::logs\/\*'\n.*s3:HeadObject.*'s3:GetObject'\?\n$/),
      ]);
    }
  });

  test('-bucket names a bucket that is missing', async () => {
    const add = (name: string) =>
      admin('user', 'add', name, '-account', account, '-bucket', name, '-access', 'read');
    expect(await add('lgos')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("no bucket 'lgos'") as string,
    });
    expect(await add('logs')).toMatchObject({ code: 0, stderr: '' });
  });

  test('an account that nobody else has is named once', async () => {
    const add = (name: string) => admin('user', 'add', name, '-account', '12345', ...policyFlag(reading));
    const lone = new RegExp(`^s3d: [^\n]*nobody else has account '12345'.*'${account}'.*\n$`);
    const mistyped = { ...ann, account_id: '12345' };
    expect((await load([mistyped, { ...mistyped, name: 'eve', keys: [] }], '-dry-run')).stderr).toMatch(lone);
    expect(await add('first')).toMatchObject({ code: 0, stderr: expect.stringMatching(lone) as string });
    expect(await add('second')).toMatchObject({ code: 0, stderr: '' });
  });

  test("another account's email address and a key that has expired are named", async () => {
    const keys = [{ ...job, expires: '2020-01-01T00:00:00Z' }];
    const { stderr } = await load([{ ...ann, account_id: '7', email: 'Main@example.com', keys }]);
    expect(stderr).toContain(`account '${account}' has the address 'Main@example.com' too`);
    expect(stderr).toContain("key 'job' has expired");
  });
});

test('a pasted no-break space is named in a file, a policy and a secret', async () => {
  for (const { stderr } of [
    await importBytes('{"version": 1,\n"users":\u00a0[]}'),
    await admin('user', 'policy', 'ann', '-policy', '[\u00a0]'),
    await load([{ ...ann, keys: [{ ...job, secret_access_key: 'pasted secret\u00a0' }] }]),
  ]) {
    expect(stderr).toContain('a no-break space');
  }
});

test.each(['/users/ann/keys', '/keys/job/rotate'])(
  '%s makes no key that lacks given limits',
  async (path) => {
    await load([ann]);
    const headers = basic(main.access_key_id, main.secret_access_key);
    const answer = await fetch(store.url + path, { method: 'POST', headers, body: '{"policy":[]}' });
    expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining('service-keys')]);
    expect((await store.users.export()).users).toMatchObject([{ keys: [{ disabled: false }] }]);
  },
);

test.each<[string, () => Promise<unknown>]>([
  ['its user was removed', () => admin('user', 'remove', 'ann')],
  ['it was removed', () => admin('key', 'remove', 'job')],
  [
    'an earlier version removed it',
    () => {
      const user = { type: 'delete', table: 'users', key: userKey('ann') } as const;
      return store.state.batch({
        conditions: [],
        operations: [user, { ...user, key: Buffer.from('service-key:job') }],
      });
    },
  ],
  [
    'it had another secret',
    () => load([{ ...ann, keys: [{ ...job, secret_access_key: 'another secret' }] }], '-overwrite'),
  ],
  [
    'it had expired',
    () => load([{ ...ann, keys: [{ ...job, expires: '2020-01-01T00:00:00Z' }] }], '-overwrite'),
  ],
])('an imported key gets no console session back after %s', async (_, revoke) => {
  const users = [{ ...ann, keys: [{ ...job, expires: '2999-01-01T00:00:00Z' }] }];
  const signIn = async () => {
    const { cookie, csrf } = await store.sessions.begin((await store.credentials.find('job'))!);
    return { cookies: [cookie], kind: 'csrf', token: csrf } as const;
  };
  await load(users);
  const proof = await signIn();
  await load(users, '-overwrite');
  expect(await store.sessions.verify(proof)).toBeDefined();
  await revoke();
  await load(users, '-overwrite');
  expect(await store.sessions.verify(proof)).toBeUndefined();
  expect(await store.sessions.verify(await signIn())).toBeDefined();
});

test('a secret in place of the key ID is not logged, but an ID that exists is', async () => {
  const secret = 'HIDDEN/HIDDEN+HIDDEN';
  const signIn = (id: string) =>
    fetch(`${store.url}/console/session`, {
      method: 'POST',
      headers: { origin: store.url, 'content-type': 'application/json', 'x-csrf-token': 'login' },
      body: JSON.stringify({ access_key_id: id, secret_access_key: 'wrong' }),
    });
  await signIn(secret);
  await fetch(`${store.url}/users`, { headers: basic(secret, 'AKMAIN') });
  await admin('key', 'disable', secret);
  await adminAs([secret, 'AKMAIN'], 'key', 'remove', secret);
  await signIn('AKMAIN');
  await load([ann]);
  await admin('key', 'disable', 'job');
  expect(JSON.stringify(store.log)).not.toContain('HIDDEN');
  expect(store.log).toMatchObject([
    { audit: 'login', accessKeyId: '[unknown]' },
    { audit: 'login', accessKeyId: '[unknown]' },
    { audit: 'action', path: '/keys/[unknown]/disable' },
    { audit: 'login', accessKeyId: '[unknown]', path: '/keys/[unknown]' },
    { audit: 'login', accessKeyId: 'AKMAIN' },
    { action: 'user import', change: 'created' },
    { path: '/users/import' },
    {
      action: 'key disable',
      principal: `arn:aws:iam::${account}:root`,
      accessKeyId: 'AKMAIN',
      keys: [{ id: 'job', change: 'disabled' }],
    },
    { path: '/keys/job/disable' },
  ]);
});

test.each(['.', '..'])("no user is named '%s' anew, and one that exists can be managed", async (name) => {
  for (const { code, stderr } of [
    await admin('user', 'add', name, '-account', account),
    await load([{ ...ann, name }]),
  ]) {
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining('choose another name')]);
  }
  const row = { name, accountId: account, admin: false, policy: [], keys: [] };
  await store.state.set('users', userKey(name), encodeUser(row));
  expect((await load([{ ...ann, name }], '-overwrite')).code).toBe(0);
  expect((await admin('user', 'policy', name, '-policy', '[]')).code).toBe(0);
  expect((await admin('key', 'add', name)).code).toBe(0);
  expect((await admin('key', 'add', name, '-expires', '1h')).code).toBe(0);
  expect((await admin('key', 'remove', name)).stderr).toContain(`no key '${name}'`);
  expect((await admin('user', 'remove', name)).code).toBe(0);
  expect((await store.users.export()).users).toEqual([]);
});

test('an import looks for similar actions only for the problems that it shows', async () => {
  const users = Array.from({ length: 2000 }, (_, at) => ({
    ...{ name: `user-${at}`, account_id: account },
    policy: [grant('logs', `s3:GetObjekt${at}`)],
  }));
  vi.mocked(nearest).mockClear();
  const { stderr } = await load(users, '-dry-run');
  expect(stderr).toMatch(/users\.0\.policy\.0\.actions\.0: .*did you mean 's3:GetObject'.*and 1990 more/);
  expect(vi.mocked(nearest).mock.calls.length).toBe(10);
});

describe('a user file', () => {
  const secret = 'geheimes-Päßwort';
  const text = fileOf([{ ...ann, keys: [{ ...job, secret_access_key: secret }] }]);

  test.each([
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${text}`)],
    ['UTF-16LE', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['UTF-16BE', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
  ])('in %s gives the same secret', async (_, bytes) => {
    await importBytes(bytes);
    expect(await store.credentials.find('job')).toMatchObject({ secretAccessKey: secret });
  });

  test('in Windows-1252 is refused with the cause', async () => {
    expect((await importBytes(Buffer.from(text, 'latin1'))).stderr).toContain('line 1 is not UTF-8');
    expect((await store.users.export()).users).toEqual([]);
  });
});

describe('IAM documents', () => {
  const documentOf = (Effect: string, Action: string) =>
    JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect, Action, Resource: '*' }] });
  const [allow, deny] = [documentOf('Allow', 's3:*'), documentOf('Deny', 's3:PutObject')];
  const named = <K extends string>(kind: K, name: string) => ({ kind, accountId: account, name });
  const keyOf = ({ stdout }: { stdout: string }) => /S3D\w+/.exec(stdout)?.[0] ?? '';
  async function mayPut(accessKeyId: string, object: string): Promise<boolean> {
    const credential = await store.credentials.find(accessKeyId);
    if (credential === undefined) return false;
    const request = { action: 's3:PutObject', resource: `arn:aws:s3:::${object}`, resourceAccount: account };
    return evaluateAccess({ ...request, credential, values: () => undefined }).decision === 'allowed';
  }

  test('come from flags or a file, and user policy replaces either form', async () => {
    const added = await admin(
      'user',
      'add',
      'ann',
      '-account',
      account,
      '-bucket',
      'shared',
      '-prefix',
      'ann',
      '-access',
      'write',
    );
    const key = keyOf(added);
    expect([added.stderr, await mayPut(key, 'shared/ann/a'), await mayPut(key, 'shared/anna')]).toEqual([
      '',
      true,
      false,
    ]);
    const file = join(store.directory, 'policy.json');
    await writeFile(file, allow);
    expect((await admin('user', 'list')).stdout).toMatch(
      /^ann .* rights below\n {2}inline policy {2}s3d-user-policy .*-json.*\n(.*\n)* {4}Allow .*s3:PutObject.* on shared\/ann\/\*\n/,
    );
    expect((await admin('user', 'policy', 'ann', '-policy', `file://${file}`)).stdout).toBe(
      'the policy of user ann is set\n',
    );
    const narrow = keyOf(await admin('key', 'add', 'ann', '-bucket', 'logs', '-access', 'write'));
    expect([
      await mayPut(key, 'other/a'),
      await mayPut(narrow, 'other/a'),
      await mayPut(narrow, 'logs/a'),
    ]).toEqual([true, false, true]);
    await store.identities.change(testActor, (change) =>
      change.update(named('user', 'ann'), () => ({ attachedPolicies: ['IAMFullAccess'] })),
    );
    expect((await admin('user', 'policy', 'ann', '-policy', '[]')).stderr).toContain(
      'IAMFullAccess still applies',
    );
    expect(await mayPut(key, 'other/a')).toBe(false);
    expect((await admin('user', 'list')).stdout).toMatch(
      /^ann .* rights below\n {2}attached policies .*IAMFullAccess\n.*\n.* only \{"Version"/,
    );
  });

  test.each([
    [['-prefix', 'a'], 'need -bucket'],
    [['-bucket', 'logs'], 'needs -access'],
    [['-bucket', 'logs', '-access', 'read', '-prefix', ''], 'is empty'],
    [['-bucket', '*', '-access', 'read'], 'one bucket'],
    [['-bucket', 'logs', '-access', 'read', '-policy', '[]'], 'combined'],
    [['-policy', documentOf('Allow', 's3:GetObjekt')], 's3:GetObjekt'],
    [['-policy', 'file://missing.json'], 'ENOENT'],
  ])('%j makes no user', async (flags, reason) => {
    const { code, stderr } = await admin('user', 'add', 'ann', '-account', account, ...flags);
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(reason)]);
    expect(await store.identities.usersNamed('ann')).toEqual([]);
  });

  test('a disabled user has no keys, and a name of two accounts needs its account', async () => {
    await load([{ ...ann, policy: everything }]);
    await store.identities.change(testActor, (change) =>
      change.create({ kind: 'user', accountId: '7', name: 'ann' }, { hasAwsId: true }),
    );
    expect((await admin('user', 'disable', 'ann')).stderr).toContain("'7:ann'");
    await admin('user', 'disable', `${account}:ann`);
    expect(await mayPut('job', 'logs/a')).toBe(false);
    await admin('user', 'remove', '7:ann');
    await admin('user', 'enable', 'ann');
    expect(await mayPut('job', 'logs/a')).toBe(true);
  });

  test('an export carries every restriction, and an import names each that it lifts', async () => {
    const exported = async (name: string) => {
      await admin('user', 'export', join(store.directory, name), '-secrets');
      return JSON.parse(await readFile(join(store.directory, name), 'utf8')) as {
        version: number;
        users: object[];
      };
    };
    await load([{ ...ann, policy: everything }]);
    expect(Object.entries(await exported('plain.json'))).toEqual([
      ['version', 1],
      ['users', expect.anything()],
    ]);
    await store.identities.change(testActor, async (change) => {
      await change.create(named('policy', 'most'), {
        path: '/team/',
        versions: [{ number: 1, document: allow, createdMs: 0 }],
      });
      await change.create(named('group', 'readers'), {
        inlinePolicies: [{ name: 'no-put', document: deny }],
      });
      await change.create(named('provider', 'id.example/a'), {
        url: 'https://id.example/a',
        clientIds: ['s3d'],
      });
      const trustPolicy = JSON.stringify({
        Version: '2012-10-17',
        Statement: [{ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: account } }],
      });
      await change.create(named('role', 'job'), {
        trustPolicy,
        boundary: 'most',
        attachedPolicies: ['AmazonS3FullAccess'],
      });
      await change.update(named('user', 'ann'), ({ keys }) => ({
        ...{ groups: ['readers'], boundary: 'most', tags: [{ key: 'team', value: 'a' }] },
        keys: keys.map((key) => ({ ...key, terms: { policy: allow } })),
      }));
    });
    const before = { ...(await store.credentials.find('job')), incarnation: expect.any(String) as string };
    const file = await exported('all.json');
    expect(file.version).toBe(2);
    await store.close();
    store = await openStore();
    expect((await importBytes(JSON.stringify(file))).stdout).toContain('role job created');
    expect([await store.credentials.find('job'), await exported('again.json')]).toEqual([before, file]);
    expect((await importBytes(JSON.stringify(file))).stdout).toBe('0 created, 0 replaced, 1 unchanged\n');
    expect((await load([{ ...ann, policy: everything }], '-overwrite')).stdout).toContain('1 unchanged');

    const users = [{ ...file.users[0], groups: [], boundary: null, keys: [{ ...job, document: null }] }];
    const wider = JSON.stringify({
      ...file,
      users,
      groups: [{ name: 'readers', account_id: account, inline_policies: [] }],
    });
    expect((await importBytes(wider)).stderr).toContain("group 'readers' exists and differs");
    expect((await importBytes(wider, '-overwrite')).stderr.match(/(?<=more access: ).*/g)).toEqual([
      "group 'readers' loses the inline policy 'no-put', and any Deny in it",
      "user 'ann' loses the group 'readers', and any Deny in it",
      "user 'ann' loses its permissions boundary",
      "key 'job' loses its policy and gets all rights of user 'ann'",
    ]);
  });
});

test.each([true, false])('user disable ends the sessions of a person (with keys: %s)', async (hasKeys) => {
  const rights = { admin: true, policies: [], groups: [], context: {} };
  const identity = { provider: 'kc', subject: 'b1ba', displayName: 'alice', ...rights };
  const source = { kind: 'external', accountId: account, identity } as const;
  const { accessKeyId, token } = store.temporary.issue({ source, durationS: 900, actor: testActor });
  const { user } = store.log.at(-1) as { user: string };
  if (hasKeys) {
    await store.identities.change(testActor, (change) => openHolder(change, source));
    expect((await admin('user', 'list')).stdout).toContain('latest login\n  signs in through  kc as alice');
  }
  expect((await admin('user', 'disable', 'alice')).stderr).toContain(hasKeys ? `'${user}'` : 'in the log');
  expect(await store.credentials.find(accessKeyId, token)).toBeDefined();
  expect((await admin('user', 'disable', user)).stderr).toBe('');
  expect(await store.credentials.find(accessKeyId, token)).toBeUndefined();
  await expect(refreshLastingKeys(store.identities, source)).rejects.toThrow("'alice' is disabled");
  await admin('user', 'enable', user);
  expect(await store.credentials.find(accessKeyId, token)).toBeDefined();
  await store.identities.change(testActor, (change) => openHolder(change, source));
});
