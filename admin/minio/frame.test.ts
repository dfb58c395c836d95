import { createHash } from 'node:crypto';
import aws4 from 'aws4';
import { describe, expect, it } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { BackendError } from '../../backend/errors.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { LoginThrottle } from '../../base/http/login_throttle.ts';
import { importMinio } from '../../iam/minio/import.ts';
import { exportZip } from '../../iam/minio/testing/export_zip.ts';
import { changeWarnings } from '../../iam/store/documents.ts';
import type { User } from '../../iam/store/entities.ts';
import type { NewKey } from '../../iam/store/key_pair.ts';
import { memoryDirectory, testActor } from '../../iam/testing/memory_directory.ts';
import { minioAdminApi, type MinioAdminOptions } from './frame.ts';
import { mayAdministerStore } from './rights.ts';
import { minioRoutes } from './routes.ts';
import { sealQuickly } from './testing/seal_quickly.ts';

const accountId = '111';
const root: Credential = {
  ...{ accessKeyId: 'root', secretAccessKey: 'secret-of-the-root', accountId, displayName: 'main' },
  ...{ admin: true, policy: [{ bucket: '*', actions: ['s3:*'] }] },
};
const policy = (...Statement: object[]): object => ({ Version: '2012-10-17', Statement });
const native = (...statements: object[]): string =>
  JSON.stringify(policy(...statements.map((one) => ({ Effect: 'Allow', Resource: '*', ...one }))));
const keysOf = (name: string): NewKey => ({ accessKeyId: name, secretAccessKey: `secret-of-${name}` });

function setUp(options: Parameters<typeof memoryDirectory>[0] = {}) {
  const { configured = [root] } = options;
  const { directory, credentials, log, state } = memoryDirectory({ ...options, configured });
  const write = (fields: object): void => void log.push(fields);
  const access = { configured, clock: Date.now };
  const api = minioAdminApi({
    ...{ directory, credentials, access, region: 'eu', clock: Date.now, view: {} },
    dialect: options.dialect,
    loginThrottle: new LoginThrottle(() => 0),
    logger: { info: write, warn: write, error: write },
  } as unknown as MinioAdminOptions);

  /** Returns `ok` or the error's code, and whether the frame has asked for the body. */
  async function send(keys: NewKey, line: string, { json, sent }: { json?: object; sent?: Buffer } = {}) {
    const [method = '', target = ''] = line.split(' ');
    const [path = '', rawQuery = ''] = target.split('?');
    const plain = Buffer.isBuffer(json) ? json : Buffer.from(json === undefined ? '' : JSON.stringify(json));
    const isSealed = minioRoutes.some((row) => row.path === path && row.body === 'sealed');
    const body = isSealed ? sealQuickly(plain, keys.secretAccessKey) : plain;
    const hash = { 'x-amz-content-sha256': createHash('sha256').update(body).digest('hex') };
    const unsigned = { host: 'store', method, path: `/minio/admin/v4/${target}`, headers: hash };
    const { headers = {} } = aws4.sign({ ...unsigned, service: 's3', region: 'eu' }, keys);
    const request = {
      ...{
        method,
        rawPath: `/minio/admin/v4/${path}`,
        rawQuery,
        requestId: 'id',
        client: '192.0.2.1',
        isSecure: true,
      },
      headers: Object.entries(headers).map(([name, value]) => [name.toLowerCase(), [String(value)]] as const),
    };
    const first = await api(request);
    const answer = 'status' in first ? first : await api({ ...request, body: sent ?? body });
    if (!('status' in answer)) throw new Error('the body was wanted twice');
    return {
      code: answer.errorCode ?? 'ok',
      wasRead: answer !== first,
      text: Buffer.from(answer.body).toString(),
    };
  }
  const call = async (keys: NewKey, line: string, json?: object): Promise<string> =>
    (await send(keys, line, json && { json })).code;
  const addUser = (keys: NewKey, name: string): Promise<string> =>
    call(keys, `PUT add-user?accessKey=${name}`, { secretKey: keysOf(name).secretAccessKey });
  const give = (keys: NewKey, name: string, policies: string): Promise<string> =>
    call(keys, `PUT set-user-or-group-policy?policyName=${policies}&userOrGroup=${name}&isGroup=false`);
  const edit = (name: string, fields: Partial<User>): Promise<User> =>
    directory.change(testActor, (change) => change.update({ kind: 'user', accountId, name }, () => fields));
  /** Makes a user as mc does. `own` is a policy in s3d's own terms. */
  async function user(
    name: string,
    { policies = '', own }: { policies?: string; own?: string } = {},
  ): Promise<NewKey> {
    expect([await addUser(root, name), await give(root, name, policies)]).toEqual(['ok', 'ok']);
    if (own !== undefined) await edit(name, { inlinePolicies: [{ name: 'own', document: own }] });
    return keysOf(name);
  }
  async function credentialOf(id: string): Promise<Credential> {
    const credential = await credentials.findCurrent(id);
    if (credential === undefined) throw new Error(`the key ${id} is refused`);
    return credential;
  }
  const decide = async (id: string, action: string): Promise<string> =>
    evaluateAccess({
      credential: await credentialOf(id),
      action,
      resource: 'arn:aws:s3:::b/k',
      resourceAccount: accountId,
      values: () => undefined,
    }).decision;
  const administers = async (id: string, action = 'admin:ServerInfo'): Promise<boolean> =>
    mayAdministerStore({ credential: await credentialOf(id), action, values: () => undefined }, { access });
  return { directory, state, log, send, call, addUser, give, edit, user, decide, administers };
}

describe('the frame', () => {
  it('refuses a user of S3 every route that needs a right, before it reads the body', async () => {
    const { send, user } = setUp();
    const ann = await user('ann', { policies: 'readwrite', own: native({ Action: 's3:*' }) });
    for (const { method, path, needs } of minioRoutes.filter(({ needs }) => needs !== 'nothing')) {
      const answer = await send(ann, `${method} ${path.replace('*', 'x')}`, { json: {} });
      expect(answer, `${path} ${String(needs)}`).toMatchObject({ code: 'AccessDenied', wasRead: false });
    }
  });

  it("refuses a body that the signature doesn't cover", async () => {
    const { send, directory } = setUp();
    const json = { secretKey: 'a-long-secret' };
    const sent = sealQuickly(Buffer.from(JSON.stringify(json)), root.secretAccessKey);
    expect((await send(root, 'PUT add-user?accessKey=ann', { json, sent })).code).toBe(
      'XAmzContentSHA256Mismatch',
    );
    expect(await directory.usersNamed('ann')).toEqual([]);
  });

  it('makes a client wait after five wrong secrets, and logs no secret', async () => {
    const { call, log, user } = setUp();
    await user('ann');
    const codes = [];
    for (let i = 0; i < 6; i += 1)
      codes.push(await call({ accessKeyId: 'secret-of-ann', secretAccessKey: 'ann' }, 'GET groups'));
    expect(codes).toEqual([...Array<string>(5).fill('InvalidAccessKeyId'), 'SlowDown']);
    expect(log).toContainEqual(
      expect.objectContaining({ audit: 'action', accessKeyId: 'root', subject: { user: 'ann' } }),
    );
    expect(log).toContainEqual(expect.objectContaining({ audit: 'login', accessKeyId: '[unknown]' }));
    expect(JSON.stringify(log)).not.toContain('secret-of');
  });

  it('refuses a well-known secret', async () => {
    const json = { secretKey: 'minio123' };
    const { code, text } = await setUp().send(root, 'PUT add-user?accessKey=ann', { json });
    expect(code).toBe('XMinioAdminInvalidSecretKey');
    expect(text).toMatch(/openssl rand.*S3D_ALLOW_WELL_KNOWN_PASSWORD=on/);
  });

  it.each([
    ['POST heal/', "'s3d admin heal'"],
    ['GET export-iam', "'s3d admin user'"],
    ['POST service', 'the service manager'],
  ])('names a way for %s, which it lacks, also in the log', async (line, way) => {
    const { send, log } = setUp();
    const { code, text } = await send(root, line);
    expect([code, text]).toEqual(['NotImplemented', expect.stringContaining(way)]);
    expect(JSON.stringify(log)).toContain(way);
  });
});

describe('rights', () => {
  it("gives MinIO's Allow only the routes that it names, and holds its Deny in the IAM API too", async () => {
    const { call, addUser, user, decide, administers } = setUp();
    await call(
      root,
      'PUT add-canned-policy?name=hire',
      policy({ Effect: 'Allow', Action: ['admin:CreateUser'] }),
    );
    await call(root, 'PUT add-canned-policy?name=bar', policy({ Effect: 'Deny', Action: ['admin:Create*'] }));
    const hr = await user('hrs', { policies: 'hire' });
    expect(await addUser(hr, 'new')).toBe('ok');
    expect(await call(hr, 'DELETE remove-user?accessKey=new')).toBe('AccessDenied');
    expect([await decide('hrs', 'iam:CreateUser'), await administers('hrs')]).toEqual([
      'implicitDeny',
      false,
    ]);
    const barred = await user('barred', { policies: 'AdministratorAccess,bar' });
    expect([await addUser(barred, 'other'), await call(barred, 'GET groups')]).toEqual([
      'AccessDenied',
      'ok',
    ]);
    expect(await decide('barred', 'iam:CreateUser')).toBe('explicitDeny');
  });

  it("decides by IAM's actions, so that no policy gains rights by MinIO's names", async () => {
    const { addUser, give, user, administers } = setUp();
    const power = await user('power', { own: native({ NotAction: 'iam:*' }) });
    expect([await addUser(power, 'new'), await administers('power')]).toEqual(['AccessDenied', false]);
    for (const [name, Action] of [
      ['ours', 'iam:CreateUser'],
      ['theirs', 'admin:CreateUser'],
    ] as const) {
      const keys = await user(name, { policies: 'consoleAdmin', own: native({ Effect: 'Deny', Action }) });
      expect(await addUser(keys, 'new'), name).toBe('AccessDenied');
    }
    const Condition = { ArnEquals: { 'iam:PolicyARN': `arn:aws:iam::${accountId}:policy/readonly` } };
    const clerk = await user('clerk', { own: native({ Action: 'iam:AttachUserPolicy', Condition }) });
    expect(await give(clerk, 'clerk', 'consoleAdmin')).toBe('AccessDenied');
    expect(await give(clerk, 'clerk', 'readonly')).toBe('ok');
    expect(await give(clerk, 'ours', 'readonly')).toBe('AccessDenied');
  });

  it('holds a boundary, and lets no limited key widen itself', async () => {
    const { call, addUser, edit, user, administers } = setUp();
    const boss = await user('boss', { policies: 'consoleAdmin' });
    const terms = {
      narrow: { policy: policy({ Effect: 'Allow', Action: ['admin:*'] }) },
      ending: { expiration: new Date(Date.now() + 3_600_000).toISOString() },
    };
    for (const [name, fields] of Object.entries(terms)) {
      const key = keysOf(name);
      expect(
        await call(boss, 'PUT add-service-account', {
          accessKey: name,
          secretKey: key.secretAccessKey,
          ...fields,
        }),
      ).toBe('ok');
      expect([
        await call(key, 'PUT add-service-account', {}),
        await call(key, `POST update-service-account?accessKey=${name}`, {
          newPolicy: {},
          newExpiration: '1970-01-01T00:00:00Z',
        }),
        await addUser(key, 'boss'),
      ]).toEqual(Array(3).fill('AccessDenied'));
    }
    expect(await administers('boss')).toBe(true);
    await edit('boss', { boundary: 'AmazonS3FullAccess' });
    expect([await addUser(boss, 'new'), await administers('boss')]).toEqual(['AccessDenied', false]);
  });

  it('keeps consoleAdmin from administrators, from keys of the config and from other accounts', async () => {
    const { directory, call, addUser, give, edit, user, administers } = setUp();
    const boss = await user('boss', { policies: 'consoleAdmin' });
    await user('chief');
    await edit('chief', { admin: true });
    await directory.change(testActor, (change) =>
      change.create(
        { kind: 'user', accountId: '222', name: 'far' },
        { keys: [change.makeKey(keysOf('far-key')).key], attachedPolicies: ['AdministratorAccess'] },
      ),
    );
    expect([
      await addUser(boss, 'chief'),
      await give(boss, 'chief', 'readonly'),
      await call(boss, 'PUT add-service-account', { targetUser: 'chief' }),
      await call(boss, 'PUT set-user-status?accessKey=chief&status=disabled'),
      await call(boss, 'DELETE remove-user?accessKey=chief'),
      await call(boss, 'PUT add-service-account', { targetUser: 'root' }),
    ]).toEqual(Array(6).fill('AccessDenied'));
    expect([
      await addUser(boss, 'root'),
      await addUser(boss, 'far-key'),
      await addUser(boss, 'AIDAAAAAAAAAAAAAAAAAA'),
      await call(boss, 'DELETE delete-service-account?accessKey=far-key'),
    ]).toEqual(Array(4).fill('XMinioInvalidIAMCredentials'));
    expect(await call(boss, 'GET user-info?accessKey=far')).toBe('XMinioAdminNoSuchUser');
    expect(await addUser(boss, 'CHIEF')).toBe('AlreadyExists');
    expect(await administers('far-key')).toBe(false);
  });

  it("lets a user manage only its own keys, and not with a service account's key", async () => {
    const { call, addUser, user } = setUp();
    const [ann, bob] = [await user('ann'), await user('bob')];
    const app = { accessKey: 'app', secretKey: 'secret-of-app' };
    expect(await call(ann, 'PUT add-service-account', app)).toBe('ok');
    expect([
      await call(keysOf('app'), 'PUT add-service-account', {}),
      await addUser(keysOf('app'), 'ann'),
      await addUser(bob, 'ann'),
      await call(bob, 'PUT add-service-account', { targetUser: 'ann' }),
      await call(bob, 'DELETE delete-service-account?accessKey=app'),
      await call(bob, 'DELETE delete-service-account?accessKey=missing'),
      await call(bob, 'GET user-info?accessKey=ann'),
    ]).toEqual(Array(7).fill('AccessDenied'));
    await call(root, 'POST update-service-account?accessKey=app', { newStatus: 'off' });
    expect(await call(ann, 'POST update-service-account?accessKey=app', { newStatus: 'on' })).toBe(
      'AccessDenied',
    );
    expect(await call(ann, 'DELETE delete-service-account?accessKey=app')).toBe('AccessDenied');
  });

  it('denies the members of a disabled group everything, so that its Deny is not lifted', async () => {
    const { directory, call, user, decide } = setUp();
    await user('ann', { policies: 'readwrite' });
    await call(root, 'PUT update-group-members', { group: 'staff', members: ['ann'] });
    await call(root, 'PUT set-group-status?group=staff&status=disabled');
    expect(await decide('ann', 's3:GetObject')).toBe('explicitDeny');
    await call(root, 'PUT set-group-status?group=staff&status=enabled');
    expect(await decide('ann', 's3:GetObject')).toBe('allowed');
    expect(await directory.get({ kind: 'group', accountId, name: 'staff' })).not.toHaveProperty('disabled');
  });

  it('disables no group while a process runs that could not read it', async () => {
    const { call } = setUp({
      requireFormat: () => Promise.reject(new BackendError('ServiceUnavailable', 'Upgrade first.')),
    });
    expect(await call(root, 'PUT update-group-members', { group: 'staff' })).toBe('ok');
    expect(await call(root, 'PUT set-group-status?group=staff&status=disabled')).toBe('ServiceUnavailable');
  });
});

describe('the service accounts of a key of the config', () => {
  const job = { accessKey: 'job', secretKey: 'secret-of-job' };

  it('work only while that key is an administrator in the config', async () => {
    const { call, state } = setUp();
    expect(await call(root, 'PUT add-service-account', job)).toBe('ok');
    const worksWith = async (key: Partial<Credential>): Promise<boolean> => {
      const { credentials } = memoryDirectory({ state, configured: [{ ...root, ...key }] });
      return (await credentials.find('job')) !== undefined;
    };
    const keys = [{ secretAccessKey: 'new' }, { accessKeyId: 'new' }, { admin: false }, { accountId: '222' }];
    expect(await Promise.all(keys.map(worksWith))).toEqual([true, false, false, false]);

    const renamed = { ...root, accessKeyId: 'new' };
    const later = setUp({ state, configured: [renamed] });
    expect([
      await later.addUser(renamed, 'root'),
      await later.call(renamed, 'DELETE remove-user?accessKey=root'),
      await later.addUser(renamed, 'root'),
    ]).toEqual(['XMinioAdminInvalidArgument', 'ok', 'ok']);
  });

  it("don't make that key look like a user that can be disabled or limited", async () => {
    const { call, give } = setUp();
    await call(root, 'PUT add-service-account', job);
    expect([
      await call(root, 'PUT set-user-status?accessKey=root&status=disabled'),
      await call(root, 'DELETE remove-user?accessKey=root'),
      await give(root, 'root', 'readonly'),
      await call(root, 'PUT update-group-members', { group: 'staff', members: ['root'] }),
      await call(root, 'GET user-info?accessKey=root'),
    ]).toEqual(Array(5).fill('XMinioAdminInvalidArgument'));
  });

  it('are changed only by administrators and by each other', async () => {
    const { call, user } = setUp();
    await call(root, 'PUT add-service-account', job);
    const keys = policy({ Effect: 'Allow', Action: ['admin:*ServiceAccount'] });
    await call(root, 'PUT add-canned-policy?name=keys', keys);
    const desk = await user('desk', { policies: 'keys' });
    expect([
      await call(desk, 'PUT add-service-account', { targetUser: 'root' }),
      await call(desk, 'POST update-service-account?accessKey=job', { newSecretKey: 'secret-of-desk' }),
      await call(desk, 'DELETE delete-service-account?accessKey=job'),
    ]).toEqual(Array(3).fill('AccessDenied'));
    expect(await call(keysOf('job'), 'PUT add-service-account', {})).toBe('ok');
    expect(await call(root, 'DELETE delete-service-account?accessKey=job')).toBe('ok');
  });
});

describe('policies', () => {
  it('shows the original only while the stored document is its translation', async () => {
    const { directory, call, send } = setUp();
    const original = policy({ Effect: 'Allow', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::b/*'] });
    await call(root, 'PUT add-canned-policy?name=p', original);
    const shown = async (): Promise<string> => (await send(root, 'GET info-canned-policy?name=p')).text;
    expect(JSON.parse(await shown())).toEqual(original);
    await directory.change(testActor, (change) =>
      change.update({ kind: 'policy', accountId, name: 'p' }, ({ versions }) => ({
        versions: versions.map((one) => ({
          ...one,
          document: one.document.replace('GetObjectVersion', 'DeleteObject'),
        })),
      })),
    );
    expect(await shown()).toContain('s3:DeleteObject');
  });

  it('refuses what it would drop, and has no warnings about its own translations', async () => {
    const { directory, call, user } = setUp();
    for (const fields of [
      { Action: 's3:PutBucketAcl' },
      { Action: 'iam:*' },
      { Action: 's3:*', Principal: '*' },
    ]) {
      const json = policy({ Effect: 'Deny', Resource: '*', ...fields });
      expect(await call(root, 'PUT add-canned-policy?name=p', json)).toBe('XMinioMalformedIAMPolicy');
    }
    await call(root, 'PUT add-canned-policy?name=bar', policy({ Effect: 'Deny', Action: ['admin:*'] }));
    await user('ann', { policies: 'readonly,writeonly,readwrite,diagnostics,consoleAdmin' });
    const made = await Array.fromAsync(
      directory.all('policy'),
      (after) => ({ kind: 'policy', before: undefined, after }) as const,
    );
    expect([made.length, ...changeWarnings(made, { providers: [], claims: [] })]).toEqual([6]);
  });
});

describe('names that IAM refuses', () => {
  const reading = (Effect: string): object =>
    policy({ Effect, Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::b/*'] });

  it.each(['team:read', 'Twin', 'readonly'])('detaches the renamed policy %s', async (name) => {
    const { directory, call, decide } = setUp({ dialect: () => dialects.minio });
    const zip = exportZip({
      policies: { [name]: reading('Allow'), [name.toUpperCase()]: reading('Deny') },
      users: { ann: { secretKey: 'secret-of-ann', status: 'enabled' } },
      user_mappings: { ann: { policy: name } },
    });
    await importMinio(zip, { directory, actor: testActor, accountId, overwrite: false, isDryRun: false });
    for (const verb of ['detach', 'attach']) {
      expect(await call(root, `POST idp/builtin/policy/${verb}`, { user: 'ann', policies: [name] })).toBe(
        'ok',
      );
      expect((await decide('ann', 's3:GetObject')) === 'allowed').toBe(verb === 'attach');
    }
  });

  it('attaches a policy that has got the old name of a renamed one', async () => {
    const { directory, call, decide } = setUp({ dialect: () => dialects.minio });
    const options = { directory, actor: testActor, accountId, overwrite: false, isDryRun: false };
    const zip = exportZip({
      policies: { Twin: reading('Allow'), TWIN: reading('Allow') },
      users: { ann: { secretKey: 'secret-of-ann', status: 'enabled' } },
      user_mappings: { ann: { policy: 'Twin' } },
    });
    await importMinio(zip, options);
    expect(await call(root, 'DELETE remove-canned-policy?name=TWIN')).toBe('ok');
    await importMinio(exportZip({ policies: { Twin: reading('Deny') } }), options);
    expect(await decide('ann', 's3:GetObject')).toBe('allowed');
    expect(await call(root, 'POST idp/builtin/policy/attach', { user: 'ann', policies: ['Twin'] })).toBe(
      'ok',
    );
    expect(await decide('ann', 's3:GetObject')).not.toBe('allowed');
  });

  it('work in every call, also when a script runs again', async () => {
    const { send, call, user, decide } = setUp({ dialect: () => dialects.minio });
    await user('ann');
    const group = 'Data Team';
    const ok = async (line: string, json?: object): Promise<void> =>
      expect(await call(root, line, json), line).toBe('ok');
    for (const effect of ['Deny', 'Allow']) {
      await ok('PUT add-canned-policy?name=a%3Ab', reading(effect));
      await ok('PUT update-group-members', { group, members: ['ann'] });
      await ok('PUT set-user-or-group-policy?policyName=a%3Ab&userOrGroup=Data%20Team&isGroup=true');
    }
    expect(await decide('ann', 's3:GetObject')).toBe('allowed');
    expect((await send(root, 'GET info-canned-policy?name=a%3Ab&v=2')).text).toContain('"a:b"');
    expect((await send(root, 'GET group?group=Data%20Team')).text).toContain('"Data Team"');
    await ok('PUT set-group-status?group=Data%20Team&status=disabled');
    for (const members of [['ann'], []])
      await ok('PUT update-group-members', { group, members, isRemove: true });
    await ok('DELETE remove-canned-policy?name=a%3Ab');
    expect(await call(root, 'GET info-canned-policy?name=a%3Ab')).toBe('XMinioAdminNoSuchPolicy');
    for (const name of ['', ' a', 'a =b', 'B\ufffdro'])
      expect(await call(root, 'PUT update-group-members', { group: name }), name).not.toBe('ok');
    expect(await setUp().call(root, 'PUT update-group-members', { group })).not.toBe('ok');
  });
});

it('says where a body is not JSON', async () => {
  const { text } = await setUp().send(root, 'PUT add-canned-policy?name=a', {
    json: Buffer.from('{\n"a": 1,}'),
  });
  expect(text).toContain('not valid JSON in line 2, column');
});
