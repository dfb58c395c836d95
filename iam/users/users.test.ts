import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createAdminApp } from '../../admin/app.ts';
import { administrators } from '../../admin/http/authenticate.ts';
import type { AdminOptions } from '../../admin/options.ts';
import type { Credential } from '../../auth/credentials.ts';
import { LocalState } from '../../backend/filesystem/local_state.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { UserCredentials } from '../credentials/user_credentials.ts';
import { decodeUser } from '../store/entity_rows.ts';
import { SealedSecretError, SecretSealer } from '../store/sealed_secret.ts';
import { memoryDirectory } from '../testing/memory_directory.ts';
import type { UserStore } from './user_store.ts';

const accessKeyKey = (id: string) => Buffer.from(`key:${id}`);
const userKey = (name: string) => Buffer.from(`user:${name}`);

const configured: Credential = {
  accessKeyId: 'AKCONFIG',
  secretAccessKey: 'secret-of-the-config',
  accountId: '1',
  displayName: 'main',
  admin: true,
  policy: [{ bucket: '*', actions: ['s3:*'] }],
};
const ann = {
  name: 'ann',
  accountId: '2',
  email: 'ann@example.com',
  admin: false,
  policy: [{ bucket: 'logs-*', actions: ['s3:GetObject'] }],
};

describe('users made at run time', () => {
  let directory: string;
  let state: LocalState;
  let nowMs = 0;
  let wallMs = Date.now();
  let down = false;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-users-'));
    state = await LocalState.open(directory);
    down = false;
  });
  afterEach(async () => {
    await state.close();
    await rm(directory, { recursive: true });
  });

  /** Returns the user store and the credentials of one gateway. All gateways share the same state. */
  function gateway(clusterSecret = Buffer.alloc(32, 7)): { users: UserStore; credentials: UserCredentials } {
    const shared: GlobalState = new Proxy<GlobalState>(state, {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== 'function') return value;
        return (...args: unknown[]): unknown => {
          if (down) throw new UnavailableError('no leader');
          return Reflect.apply(value as (...all: unknown[]) => unknown, target, args);
        };
      },
    });
    const { users, credentials } = memoryDirectory({
      state: shared,
      configured: [configured],
      clusterSecret,
      clock: () => wallMs,
      monotonicMs: () => nowMs,
    });
    return { users, credentials };
  }

  it('stay known however many unknown ids strangers send', async () => {
    const { users, credentials } = gateway();
    const key = await users.add(ann);
    expect(await credentials.find(key.accessKeyId)).toBeDefined();
    const ids = Array.from({ length: 10_001 }, (_, number) => {
      const letters = number.toString(2).replaceAll('0', 'A').replaceAll('1', 'B');
      return `S3D${letters.padStart(17, 'A')}`;
    });
    const found = await Promise.all(ids.map((id) => credentials.find(id)));
    expect(found.every((credential) => credential === undefined)).toBe(true);
    expect(await credentials.find('AKIAOTHER')).toBeUndefined();
    // The database can't be asked any more, so only what is remembered is found.
    down = true;
    expect(await credentials.find(key.accessKeyId)).toBeDefined();
    expect(await credentials.find(ids.at(-1) ?? '')).toBeUndefined();
    expect(await credentials.find('AKIAUNKNOWN')).toBeUndefined();
  });

  it('lose a key at its expiry, although it is cached and was rotated', async () => {
    const { users, credentials } = gateway();
    await users.add(ann);
    const first = await users.addKey('ann', { expiresMs: wallMs + 1000 });
    const { accessKeyId } = await users.rotateKey(first.accessKeyId);
    wallMs += 999;
    expect(await credentials.find(accessKeyId)).toBeDefined();
    wallMs += 1;
    expect(await credentials.find(accessKeyId)).toBeUndefined();
    expect(await credentials.findCurrent(accessKeyId)).toBeUndefined();
    expect(await gateway().credentials.find(accessKeyId)).toBeUndefined();
  });

  it('have service-account keys that earlier versions can not find, and that end with their user', async () => {
    const { users } = gateway();
    const plain = await users.add(ann);
    const service = await users.addKey('ann', { description: 'job' });
    const keys = [{ accessKeyId: plain.accessKeyId, disabled: false, terms: { policy: [] } }];
    await users.import([{ ...ann, keys }], { overwrite: true, isDryRun: false });
    for (const { accessKeyId } of [plain, service])
      expect(await state.exists('users', accessKeyKey(accessKeyId))).toBe(false);
    const row = (await state.get('users', userKey('ann'))) ?? new Uint8Array();
    expect([row[0], decodeUser(row).keys.length]).toEqual([1, 2]);

    // An earlier version removes the user, and leaves the rows that it doesn't know.
    await state.delete('users', userKey('ann'));
    await users.add(ann);
    expect(await gateway().credentials.find(service.accessKeyId)).toBeUndefined();
  });

  it('have limits for plain keys and for service-account keys', async () => {
    const { users } = gateway();
    await users.add(ann);
    const keys = Array.from({ length: 100 }, (_, at) => ({
      accessKeyId: `job-${at}`,
      secretAccessKey: 'some secret',
      disabled: false,
      terms: { description: 'job' },
    }));
    await users.import([{ ...ann, keys }], { overwrite: true, isDryRun: false });
    await expect(users.addKey('ann', { description: 'more' })).rejects.toThrow('100 service-account keys');
    for (let count = 1; count < 4; count++) await users.addKey('ann');
    const more = [{ accessKeyId: 'more', secretAccessKey: 'some secret', disabled: false }];
    await expect(
      users.import([{ ...ann, keys: more }], { overwrite: true, isDryRun: false }),
    ).rejects.toThrow('more than 4');
  });

  it('get an imported id only once, and other gateways find it within 5 seconds', async () => {
    const other = gateway().credentials;
    expect(await other.find('job')).toBeUndefined();
    const keys = [{ accessKeyId: 'job', secretAccessKey: 'some secret', disabled: false }];
    const outcomes = await Promise.allSettled(
      ['ann', 'bob'].map((name) =>
        gateway().users.import([{ ...ann, name, keys }], { overwrite: true, isDryRun: false }),
      ),
    );
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    nowMs += 5000;
    expect(await other.find('job')).toMatchObject({ secretAccessKey: 'some secret' });
  });

  it('are read once for all accounts that an ACL names', async () => {
    const { users, credentials } = gateway();
    await users.add(ann);
    await users.add({ ...ann, name: 'bob', accountId: '3', email: 'Bob@example.com' });
    expect(await credentials.byId('2')).toEqual({ id: '2', displayName: 'ann' });
    down = true;
    expect(await credentials.byId('3')).toEqual({ id: '3', displayName: 'bob' });
    expect(await credentials.byEmail('bob@Example.com')).toEqual({ id: '3', displayName: 'bob' });
    await expect(credentials.byId('4')).rejects.toThrow(UnavailableError);
    down = false;
    await gateway().users.add({ ...ann, name: 'eve', accountId: '4', email: 'eve@example.com' });
    expect(await credentials.byId('4')).toEqual({ id: '4', displayName: 'eve' });
  });

  it('sign in with the key they were given, as what they were made', async () => {
    const { users, credentials } = gateway();
    const key = await users.add(ann);
    expect(key.accessKeyId).toMatch(/^S3D[A-Z2-7]{17}$/);
    expect(await credentials.find(key.accessKeyId)).toEqual({
      accessKeyId: key.accessKeyId,
      secretAccessKey: key.secretAccessKey,
      accountId: '2',
      displayName: 'ann',
      email: 'ann@example.com',
      admin: false,
      policy: ann.policy,
      incarnation: expect.any(String) as string,
    });
    expect(await credentials.find('AKCONFIG')).toEqual(configured);
    expect(await credentials.find('S3DNOBODY')).toBe(undefined);
    expect(await credentials.byId('2')).toEqual({ id: '2', displayName: 'ann' });
    expect(await credentials.byEmail('ANN@example.com')).toEqual({ id: '2', displayName: 'ann' });
    expect([await credentials.byId('1'), await credentials.byId('3')]).toEqual([
      { id: '1', displayName: 'main' },
      undefined,
    ]);
    await expect(users.add(ann)).rejects.toMatchObject({ code: 'AlreadyExists' });
  });

  it('lose a key at this gateway at once, at others within five seconds', async () => {
    const here = gateway();
    const there = gateway();
    const { accessKeyId } = await here.users.add(ann);
    expect(await there.credentials.find(accessKeyId)).toBeDefined();
    await here.users.setDisabled(accessKeyId, true);
    expect(await here.credentials.find(accessKeyId)).toBe(undefined);
    expect(await there.credentials.find(accessKeyId)).toBeDefined();
    nowMs += 5_000;
    expect(await there.credentials.find(accessKeyId)).toBe(undefined);
    await here.users.setDisabled(accessKeyId, false);
    expect(await here.credentials.find(accessKeyId)).toBeDefined();
    await here.users.remove('ann');
    expect(await here.credentials.find(accessKeyId)).toBe(undefined);
    await expect(here.users.remove('ann')).rejects.toMatchObject({ code: 'NoSuchUser' });
  });

  it('can not make new keys elsewhere after they were removed', async () => {
    const here = gateway();
    const there = gateway();
    const bob = await here.users.add({ ...ann, name: 'bob', admin: true });
    const authenticate = administrators({ credentials: there.credentials, region: 'r', clock: Date.now });
    const as = (method: string): ReturnType<typeof authenticate> => {
      const basic = Buffer.from(`${bob.accessKeyId}:${bob.secretAccessKey}`).toString('base64');
      const headers = { authorization: `Basic ${basic}` };
      return authenticate({ method, headers } as unknown as IncomingMessage);
    };
    expect(await as('GET')).toHaveProperty('owner');
    expect(await as('POST')).toHaveProperty('owner');
    await here.users.remove('bob');
    expect(await as('GET')).toHaveProperty('owner');
    expect(await as('POST')).toHaveProperty('refusal');
    // The fresh look-up is remembered for reads, too.
    expect(await as('GET')).toHaveProperty('refusal');
    down = true;
    await expect(as('DELETE')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
  });

  it('change keys: another one, a new one in place of the old, at most four', async () => {
    const { users, credentials } = gateway();
    const first = await users.add(ann);
    const second = await users.rotateKey(first.accessKeyId);
    expect(await credentials.find(first.accessKeyId)).toBe(undefined);
    expect((await credentials.find(second.accessKeyId))?.secretAccessKey).toBe(second.secretAccessKey);
    await users.addKey('ann');
    await users.addKey('ann');
    await expect(users.addKey('ann')).rejects.toMatchObject({ code: 'TooManyKeys' });
    await users.removeKey(first.accessKeyId);
    await users.addKey('ann');
    await expect(users.rotateKey('AKCONFIG')).rejects.toMatchObject({ code: 'NoSuchKey' });
    await users.setPolicy('ann', []);
    expect((await credentials.find(second.accessKeyId))?.policy).toEqual([]);
  });

  it('keep their changes when many make them at once', async () => {
    const { users } = gateway();
    await users.add(ann);
    await Promise.all([users.addKey('ann'), users.addKey('ann'), users.addKey('ann')]);
    const listed = [];
    for await (const user of users.list()) listed.push(user.keys.length);
    expect(listed).toEqual([4]);
  });

  it('are unknown while the database is away, because their keys may have been deleted', async () => {
    const { users, credentials } = gateway();
    const { accessKeyId } = await users.add(ann);
    const known = await credentials.find(accessKeyId);
    down = true;
    nowMs += 4_000;
    expect(await credentials.find(accessKeyId)).toBe(known);
    await expect(credentials.find(`S3D${'O'.repeat(17)}`)).rejects.toMatchObject({
      code: 'ServiceUnavailable',
    });
    expect(await credentials.find('AKCONFIG')).toEqual(configured);
    nowMs += 2_000;
    await expect(credentials.find(accessKeyId)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
  });

  it('have secrets that no file holds, and that another cluster can not open', async () => {
    const { users } = gateway();
    const { accessKeyId, secretAccessKey } = await users.add(ann);
    for await (const user of users.list()) expect(JSON.stringify(user)).not.toContain(secretAccessKey);
    const other = gateway(Buffer.alloc(32, 8));
    await expect(other.credentials.find(accessKeyId)).rejects.toThrow(SealedSecretError);
    await state.close();
    for (const name of await readdir(directory)) {
      const bytes = await readFile(join(directory, name));
      expect([name, bytes.includes(secretAccessKey)]).toEqual([name, false]);
    }
    state = await LocalState.open(directory);
  });

  it('are sealed each for its own key', () => {
    const sealer = new SecretSealer({ clusterSecret: Buffer.alloc(32, 1), randomBytes });
    const sealed = sealer.seal('s', 'A');
    expect(sealer.open(sealed, 'A')).toBe('s');
    expect(() => sealer.open(sealed, 'B')).toThrow(SealedSecretError);
    expect(() => sealer.open(sealed.subarray(1), 'A')).toThrow(SealedSecretError);
    expect(() => sealer.open(new Uint8Array(3), 'A')).toThrow(SealedSecretError);
  });

  it('are managed over the admin listener', async () => {
    const { users, credentials } = gateway();
    const audited: object[] = [];
    const incoming = { headers: {}, socket: {} } as unknown as IncomingMessage;
    const app = createAdminApp({
      users,
      view: {},
      authenticate: () =>
        Promise.resolve({
          owner: { id: '1', displayName: 'main' },
          accessKeyId: 'AKCONFIG',
          credential: configured,
          confirmKey: async () => undefined,
          payload: { kind: 'unsigned' },
        }),
      mayReadMetrics: () => false,
      logger: { error: () => undefined, info: (fields: object) => void audited.push(fields) },
    } as unknown as AdminOptions);
    const call = async (
      method: string,
      path: string,
      body?: object | string,
    ): Promise<[number, Record<string, unknown>]> => {
      const text = typeof body === 'object' ? JSON.stringify(body) : body;
      const init = { method, ...(text === undefined ? {} : { body: text }) };
      const response = await app.request(path, init, { incoming });
      return [response.status, (await response.json()) as Record<string, unknown>];
    };
    const [made, key] = await call('POST', '/users', { name: 'ann', account_id: '2' });
    const id = String(key['access_key_id']);
    expect([made, (await credentials.find(id))?.secretAccessKey]).toEqual([201, key['secret_access_key']]);
    expect(audited).toMatchObject([
      { accessKeyId: 'AKCONFIG', subject: { user: 'ann', accountId: '2', createdKey: id }, status: 201 },
    ]);
    const [, listing] = await call('GET', '/users');
    expect(listing).toMatchObject({
      users: [{ name: 'ann', account_id: '2', keys: [{ access_key_id: id }] }],
    });
    expect(JSON.stringify(listing)).not.toContain(String(key['secret_access_key']));
    expect((await call('POST', '/users', { name: 'ann', account_id: '2' }))[0]).toBe(409);
    for (const body of [
      { name: 'a b', account_id: '2' },
      { name: 'x' },
      { name: 'x', account_id: 'a:b' },
      {},
    ]) {
      expect((await call('POST', '/users', body))[0]).toBe(400);
    }
    for (const [path, body] of [
      ['/users', { name: 'x', account_id: '2' }],
      ['/users/ann/policy', {}],
    ] as const) {
      const misspelt = [{ bucket: '*', actions: ['s3:Get*', 's3:GetObjekt'] }];
      expect(await call('POST', path, { ...body, policy: misspelt })).toMatchObject([
        400,
        { message: expect.stringContaining("did you mean 's3:GetObject'?") as string },
      ]);
    }
    const twice = '{"policy":[{"bucket":"logs","actions":["s3:GetObject"],"bucket":"*"}]}';
    expect(await call('POST', '/users/ann/policy', twice)).toMatchObject([
      400,
      { message: expect.stringContaining("'bucket' twice") as string },
    ]);
    expect((await call('POST', `/keys/${id}/disable`))[0]).toBe(200);
    expect(await credentials.find(id)).toBe(undefined);
    expect((await call('POST', `/keys/${id}/enable`))[0]).toBe(200);
    expect((await call('POST', `/keys/${id}/rotate`))[0]).toBe(201);
    expect((await call('POST', '/users/ann/policy', { policy: [] }))[0]).toBe(200);
    expect((await call('POST', '/users/ann/keys'))[0]).toBe(201);
    expect((await call('DELETE', `/keys/${id}`))[0]).toBe(200);
    expect((await call('DELETE', '/users/ann'))[0]).toBe(200);
    expect((await call('DELETE', '/users/ann'))[0]).toBe(404);
    expect((await call('POST', '/keys/NONE/rotate'))[0]).toBe(404);
  });
});
