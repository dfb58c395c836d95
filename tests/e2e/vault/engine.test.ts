/** The object engine in this process, with a real Vault. */
import { generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { once as onceEvent } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json, text as textOf } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { EncryptionRequest } from '../../../backend/backend.ts';
import { Keyring } from '../../../backend/content/encryption/keyring.ts';
import type { Engine, EngineOptions } from '../../../backend/engine/engine.ts';
import { decodeContent, encodeContent } from '../../../backend/engine/rows/content_row.ts';
import {
  authorize,
  bucket,
  get,
  metadata,
  once,
  owner,
  put,
} from '../../../backend/engine/testing/encrypted_objects.ts';
import { openFixture } from '../../../backend/engine/testing/fixture.ts';
import { BackendError } from '../../../backend/errors.ts';
import { encodeLifecycle } from '../../../backend/lifecycle/rules.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { openHarness } from '../../../s3/testing/harness.ts';
import { TestRemotes } from '../../../s3/testing/remotes.ts';
import { keyFile, VaultServer } from '../../harness/vault_server.ts';

const content = randomBytes(200_000);
const [first, second] = ['11'.repeat(32), '22'.repeat(32)];
const team: EncryptionRequest = { type: 'aws:kms', keyId: 'team', context: { a: 'b' } };
const unavailable = 'ServiceUnavailable';

let vault: VaultServer;
let keyCount = 0;

beforeAll(async () => {
  vault = await VaultServer.create();
});
afterAll(() => vault.remove());

async function newKey(): Promise<{ name: string; entry: string }> {
  const name = `key-${++keyCount}`;
  await vault.createKey(name);
  return { name, entry: `vault:${name}` };
}

function encryptionOf(read: () => string): Pick<EngineOptions, 'encryption'> {
  return {
    encryption: { readKeyring: async () => Keyring.parse(read(), 'test'), atRest: true, rotates: false },
  };
}

async function open(keys: string, options: Partial<EngineOptions> & { table?: string } = {}) {
  const { table = vault.table() } = options;
  let text = keys + table;
  const log = vi.fn();
  const logger = { ...quietLogger, info: log, warn: log, error: log };
  const fixture = await openFixture({
    ...encryptionOf(() => text),
    logger,
    runsBackgroundJobs: false,
    ...options,
  });
  onTestFinished(fixture.close);
  const { engine } = fixture;
  await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
  return {
    ...fixture,
    logged: () => inspect(log.mock.calls, { depth: 8, maxArrayLength: null }),
    reload: (next: string, withTable = table) => {
      text = next + withTable;
      return engine.reloadKeys();
    },
    gateway: (own: string) => fixture.another(encryptionOf(() => own + table)),
    rows: async () => {
      const { items } = await fixture.state.scan({
        table: 'objects',
        prefix: new Uint8Array(0),
        limit: 1000,
      });
      return items
        .filter(({ key }) => !Buffer.from(key).includes('arn:'))
        .map(({ key, value }) => ({ key, row: decodeContent(value) }));
    },
  };
}

function outcome(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'ok',
    (error: unknown) => (error instanceof BackendError ? error.code : String(error)),
  );
}

function read(engine: Engine, key: string): Promise<string> {
  return outcome(get(engine, key).then((bytes) => expect(bytes.equals(content)).toBe(true)));
}

async function needed(engine: Engine): Promise<string[]> {
  const { needed: keys = [] } = (await engine.encryptionStatus()) ?? {};
  return keys.map(({ id, vault: place }) => `${id} ${place?.version ?? 'file'}`).sort();
}

async function problems(engine: Engine): Promise<string> {
  const { outage = '', keys = [] } = (await engine.encryptionStatus())?.vault ?? {};
  return outage + keys.map(({ problem = '' }) => problem).join('');
}

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await onceEvent(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('a data key opens only its own content, with its own context', async () => {
  const { entry } = await newKey();
  const { engine, rows, state, gateway } = await open(keyFile('main', { main: [entry], team: [entry] }));
  await put(engine, 'a', content, { encryption: team });
  const [{ key, row } = expect.unreachable()] = await rows();
  await put(engine, 'b', content, { encryption: team });
  const sealed = row.sealed!;
  const other = (await rows()).find((one) => Buffer.compare(one.key, key) !== 0)!.row.sealed!.key!;
  const under = { ...sealed.key!.under!, context: Buffer.from('{}') };
  for (const [wrapped, expected] of [
    [other, unavailable],
    [{ ...sealed.key!, under }, unavailable],
    [sealed.key!, 'ok'],
  ] as const) {
    await state.set('objects', key, encodeContent({ ...row, sealed: { ...sealed, key: wrapped } }));
    const reader = await gateway(keyFile('main', { main: [entry], team: [entry] }));
    expect([await read(reader, 'b'), await read(reader, 'a')]).toEqual(['ok', expected]);
  }
});

test('a key that would ignore the context is refused', async () => {
  await vault.call('transit/keys/plain', {});
  const { engine, data } = await open(keyFile('main', { main: ['vault:plain'] }));
  expect([await outcome(put(engine, 'a', content)), data.live.size]).toEqual([unavailable, 0]);
  expect(await problems(engine)).toContain('derived=true');
});

test('nothing is encrypted by Vault while older processes run', async () => {
  const requireFormat = (version: number) =>
    Promise.reject(new BackendError(unavailable, `format ${version}`));
  const { engine } = await open(keyFile('main', { main: [(await newKey()).entry] }), { requireFormat });
  await expect(put(engine, 'a', content)).rejects.toThrow('format 9');
});

test('a part that is sent again keeps its ETag', async () => {
  const { entry } = await newKey();
  const { engine } = await open(keyFile('main', { main: [first], team: [entry] }));
  const at = { bucket, key: 'a', authorize };
  const { uploadId } = await engine.createMultipartUpload({ ...at, owner, metadata, encryption: team });
  const send = async (partNumber: number) =>
    (await engine.uploadPart({ ...at, uploadId, partNumber, body: { stream: once(content) } })).etag;
  expect(new Set([await send(1), await send(1), await send(2)]).size).toBe(2);
});

test('the cache serves reads during an outage, and holds no more keys than it may', async () => {
  const table = vault.table({ cache_ttl: '1h', cache_keys: 2 });
  const { engine } = await open(keyFile('main', { main: [(await newKey()).entry] }), { table });
  for (const key of ['a', 'b', 'c']) await put(engine, key, content).then(() => get(engine, key));
  vault.signal('SIGSTOP');
  onTestFinished(() => vault.signal('SIGCONT'));
  expect([await read(engine, 'b'), await read(engine, 'c'), await read(engine, 'a')]).toEqual([
    'ok',
    'ok',
    unavailable,
  ]);
  vault.signal('SIGCONT');
  await expect.poll(() => read(engine, 'a')).toBe('ok');
});

test("a call that Vault's rate limit refuses is repeated", async () => {
  const table = vault.table({ cache_ttl: '1h' });
  const { engine } = await open(keyFile('main', { main: [(await newKey()).entry] }), { table });
  await put(engine, 'a', content);
  await vault.call('sys/quotas/rate-limit/slow', { path: 'transit/', rate: 2, interval: '1s' });
  onTestFinished(async () => {
    await vault.call('sys/quotas/rate-limit/slow', undefined, 'DELETE');
  });
  for (const key of ['a', 'b', 'c']) expect(await outcome(put(engine, key, content))).toBe('ok');
});

// Only the standby nodes of the Enterprise edition answer so.
test('a call that gets 412 is repeated, but not for ever', async () => {
  const seen = { calls: 0, passesEvery: 2 };
  const address = await serve((request, response) => {
    if (++seen.calls % seen.passesEvery !== 0) {
      response.writeHead(412).end('{"errors":["required index state not present"]}');
      return;
    }
    void textOf(request).then(async (body) => {
      const path = request.url?.slice('/v1/'.length) ?? '';
      response.end(
        JSON.stringify(await vault.call(path, body === '' ? undefined : (JSON.parse(body) as object))),
      );
    });
  });
  const table = vault.table({ address, cache_ttl: '1h' });
  const { engine } = await open(keyFile('main', { main: [(await newKey()).entry] }), { table });
  expect([await outcome(put(engine, 'a', content)), await read(engine, 'a')]).toEqual(['ok', 'ok']);
  seen.passesEvery = Infinity;
  expect(await outcome(put(engine, 'b', content))).toBe(unavailable);
});

describe('a revoked key', () => {
  test.each<[string, (name: string) => Promise<() => Promise<unknown>>]>([
    ['no such key', (name) => vault.deleteKey(name)],
    [
      'permission denied',
      async (name) => {
        await vault.setPolicy(`path "transit/decrypt/${name}" { capabilities = ["deny"] }`);
        return () => vault.setPolicy();
      },
    ],
    [
      'min_decryption_version',
      async (name) => {
        await vault.call(`transit/keys/${name}/rotate`, {});
        await vault.call(`transit/keys/${name}/config`, { min_decryption_version: 2 });
        return () => vault.call(`transit/keys/${name}/config`, { min_decryption_version: 1 });
      },
    ],
  ])('stops reads from the cache of content after cache_ttl: %s', async (reason, revoke) => {
    const { name, entry } = await newKey();
    const cache = { sizeBytes: 8 * 1024 ** 2 };
    const { engine, logged } = await open(keyFile('main', { main: [first], team: [entry] }), { cache });
    await put(engine, 'a', content, { encryption: team });
    await put(engine, 'other', content);
    for (let i = 0; i < 3; i++) await get(engine, 'a');
    expect(engine.content.stats().memoryHits).toBeGreaterThan(0);
    const undo = await revoke(name);
    const revokedMs = performance.now();
    let lastGoodMs = revokedMs;
    await vi.waitUntil(async () => {
      const beganMs = performance.now();
      if ((await read(engine, 'a')) === unavailable) return true;
      lastGoodMs = beganMs;
      return false;
    }, 60_000);
    // A busy machine can only make this shorter.
    expect(lastGoodMs - revokedMs).toBeLessThan(1000);
    await expect.poll(() => problems(engine)).toContain(reason);
    expect([await read(engine, 'other'), engine.keyProblems()]).toEqual(['ok', []]);
    await undo();
    await expect.poll(() => read(engine, 'a')).toBe('ok');
    expect(logged()).not.toContain('damaged');
  });

  test('stops a gateway that has cached the row from before the move to Vault', async () => {
    const { name, entry } = await newKey();
    const { engine, reload, gateway } = await open(keyFile('main', { main: [first, entry] }));
    await put(engine, 'a', content);
    const reader = await gateway(keyFile('main', { main: [first, entry] }));
    await get(reader, 'a');
    await reload(keyFile('main', { main: [entry, first] }));
    expect(await engine.rotateKeys()).toBe(true);
    await vault.deleteKey(name);
    await expect.poll(() => read(reader, 'a')).toBe(unavailable);
  });

  test("holds up neither a start nor another key's rotation", async () => {
    const { name, entry } = await newKey();
    const { engine, gateway } = await open(keyFile('main', { main: [first], team: [entry] }));
    await put(engine, 'a', content, { encryption: team });
    await put(engine, 'b', content);
    await vault.deleteKey(name);
    const next = await gateway(keyFile('main', { main: [second, first], team: [entry] }));
    expect(await next.rotateKeys()).toBe(true);
    expect(await read(await gateway(keyFile('main', { main: [second], team: [entry] })), 'b')).toBe('ok');
  });

  test('is not made again by a write, even with a token that may', async () => {
    const { name, entry } = await newKey();
    const table = vault.table({ cache_ttl: '1h', token_file: await vault.write('root', vault.rootToken) });
    const { engine, reload } = await open(keyFile('main', { main: [first] }), { table });
    async function* stream(): AsyncGenerator<Uint8Array> {
      await reload(keyFile('main', { main: [entry, first] }));
      await put(engine, 'b', content);
      await vault.deleteKey(name);
      yield content;
    }
    expect(await outcome(put(engine, 'a', content, { stream: stream() }))).toBe(unavailable);
    await expect(vault.call(`transit/keys/${name}`)).rejects.toThrow('404');
  });
});

test('a key that was deleted and made again encrypts nothing', async () => {
  const { name, entry } = await newKey();
  const keys = keyFile('main', { main: [entry] });
  const { engine, data, gateway } = await open(keys, { table: vault.table({ cache_ttl: '1h' }) });
  await put(engine, 'a', content);
  const restore = await vault.deleteKey(name);
  await vault.createKey(name);
  // The first write still knows the old key.
  for (const by of [engine, engine, await gateway(keys)])
    expect([await outcome(put(by, 'b', content)), await read(by, 'a')]).toEqual([unavailable, unavailable]);
  expect(await problems(engine)).toContain('made again');
  expect([data.live.size, await engine.rotateKeys(), await needed(engine)]).toEqual([1, true, ['main 1']]);
  await restore();
  const next = await gateway(keys);
  expect([await outcome(put(next, 'b', content)), await read(next, 'a')]).toEqual(['ok', 'ok']);
});

describe('a rotation', () => {
  test('takes objects, unfinished uploads and tiers to Vault, through its versions and keys, and back', async () => {
    const [one, two, ofTeam] = [await newKey(), await newKey(), await newKey()];
    const remotes = new TestRemotes({ far: await openHarness() });
    const place = { remote: 'far', bucket: 'cold', prefix: 'site' };
    await (await remotes.bucket(place)).send({ method: 'PUT' });
    let nowMs = Date.now();
    const { engine, reload, data, gateway, logged } = await open(
      keyFile('a', { a: [first], team: [second] }),
      {
        remotes: () => remotes,
        clock: () => nowMs,
      },
    );
    await put(engine, 'plain', content);
    await put(engine, 'named', content, { encryption: team });
    const at = { bucket, key: 'parts', authorize };
    const { uploadId } = await engine.createMultipartUpload({ ...at, owner, metadata, encryption: team });
    const { etag } = await engine.uploadPart({
      ...at,
      uploadId,
      partNumber: 1,
      body: { stream: once(content) },
    });
    const rotateTo = async (keys: string, expected: readonly string[]): Promise<void> => {
      const stored = [...data.live];
      await reload(keys);
      expect([await engine.rotateKeys(), await needed(engine), [...data.live]]).toEqual([
        true,
        expected,
        stored,
      ]);
    };
    await rotateTo(keyFile('b', { a: [first], b: [one.entry], team: [ofTeam.entry, second] }), [
      'b 1',
      'team 1',
    ]);

    await engine.tiers.add({ name: 'COLD', ...place });
    const transitions = [{ days: 0, storageClass: 'COLD' }];
    const lifecycle = encodeLifecycle([{ id: 'r', enabled: true, filter: { form: 'filter' }, transitions }]);
    await engine.updateBucketSettings({ bucket, authorize, change: () => ({ lifecycle }) });
    nowMs += 48 * 3_600_000;
    await engine.runLifecycle();
    expect(await engine.headObject({ bucket, key: 'named', authorize })).toHaveProperty('isInTier', true);

    for (const { name } of [one, ofTeam]) await vault.call(`transit/keys/${name}/rotate`, {});
    await rotateTo(keyFile('b', { b: [one.entry], team: [ofTeam.entry] }), ['b 2', 'team 2']);
    expect(logged()).toContain("keep Vault's key");
    for (const { name } of [one, ofTeam])
      await vault.call(`transit/keys/${name}/config`, { min_decryption_version: 2 });
    await rotateTo(keyFile('b', { b: [two.entry, one.entry], team: [ofTeam.entry] }), ['b 1', 'team 2']);
    await vault.deleteKey(one.name);
    const [third, fourth] = ['33'.repeat(32), '44'.repeat(32)];
    const back = keyFile('c', { b: [two.entry], c: [third], team: [fourth, ofTeam.entry] });
    await expect(reload(keyFile('c', { c: [third], team: [fourth] }))).rejects.toThrow('lacks "vault:');
    await rotateTo(back, ['c file', 'team file']);
    for (const { name } of [two, ofTeam]) await vault.deleteKey(name);
    const without = await gateway(keyFile('c', { c: [third], team: [fourth] }));
    await without.completeMultipartUpload({ ...at, uploadId, parts: [{ partNumber: 1, etag }] });
    for (const key of ['plain', 'named', 'parts']) expect(await read(without, key)).toBe('ok');
  });

  test('takes the objects of a store without a key file to Vault', async () => {
    const encryption = { atRest: false, clusterSecret: randomBytes(32), rotates: false };
    const { engine, another, gateway } = await open('', { encryption });
    await put(engine, 'a', content, { encryption: { type: 'AES256' } });
    const keys = keyFile('main', { main: [(await newKey()).entry] });
    const readKeyring = async () => Keyring.parse(keys + vault.table(), 'test');
    const next = await another({ encryption: { ...encryption, readKeyring } });
    expect([await next.rotateKeys(), await needed(next)]).toEqual([true, ['main 1']]);
    expect(await read(await gateway(keys), 'a')).toBe('ok');
  });

  test('goes on where an outage has stopped it', async () => {
    const { entry } = await newKey();
    const { engine, reload, state, logged } = await open(keyFile('main', { main: [first] }));
    const keys = Array.from({ length: 60 }, (_, at) => String(at));
    await Promise.all(keys.map((key) => put(engine, key, Buffer.from(key))));
    await reload(keyFile('main', { main: [entry, first] }));
    state.onBatch = async ({ operations }, apply) => {
      await apply();
      if (operations.length === 50) await vault.call('sys/seal', {});
    };
    await expect(engine.rotateKeys())
      .rejects.toThrow('sealed')
      .finally(() => vault.unseal());
    expect(await needed(engine)).toEqual(['main 1', 'main file']);
    await expect.poll(() => engine.rotateKeys().catch(String)).toBe(true);
    expect(logged().match(/rotating keys|could not re-encrypt/g)).toEqual(['rotating keys']);
    await reload(keyFile('main', { main: [entry] }));
    for (const key of keys) expect(String(await get(engine, key))).toBe(key);
  });

  test('is not done while Vault refuses the old key or the new one, or is sealed', async () => {
    const [old, next] = [await newKey(), await newKey()];
    const { engine, reload } = await open(keyFile('main', { main: [old.entry] }));
    await put(engine, 'a', content);
    const keys = keyFile('main', { main: [next.entry, old.entry] });
    for (const { name } of [next, old]) {
      const restore = await vault.deleteKey(name);
      await reload(keys);
      expect(await engine.rotateKeys()).toBe(false);
      await restore();
    }
    await vault.call('sys/seal', {});
    await reload(keys);
    await expect(engine.rotateKeys())
      .rejects.toThrow('sealed')
      .finally(() => vault.unseal());
    await reload(keys);
    expect(await engine.rotateKeys()).toBe(true);
    await reload(keyFile('main', { main: [next.entry] }));
    expect(await read(engine, 'a')).toBe('ok');
  });

  test('is not reversed by a new version of the old key on a gateway with an old key file', async () => {
    const { name, entry } = await newKey();
    const before = keyFile('a', { a: [entry], b: [first] });
    const { engine, reload, gateway } = await open(before);
    await put(engine, 'a', content);
    await reload(keyFile('b', { a: [entry], b: [first] }));
    expect(await engine.rotateKeys()).toBe(true);
    await vault.call(`transit/keys/${name}/rotate`, {});
    const forgotten = await gateway(before);
    expect(await outcome(put(forgotten, 'b', content))).toBe(unavailable);
    await forgotten.rotateKeys();
    expect([await needed(engine), await problems(forgotten)]).toEqual([
      ['b file'],
      expect.stringContaining('has replaced it'),
    ]);
  });
});

describe('the login', () => {
  async function logIn(settings: Readonly<Record<string, string>>) {
    const opened = await open(keyFile('main', { main: [(await newKey()).entry] }), {
      table: vault.table(settings),
    });
    return { ...opened, write: () => outcome(put(opened.engine, 'a', content)) };
  }

  test('renews a token that is not used, and takes the next one from its file', async () => {
    const token = await vault.createToken({ period: '8s' });
    const { write, engine, logged } = await logIn({ token_file: await vault.write('own', `${token}\n`) });
    expect(await write()).toBe('ok');
    const lookUp = async () => (await vault.call('auth/token/lookup', { token })).data['last_renewal'];
    await expect.poll(lookUp, { interval: 500 }).toBeDefined();
    await vault.call('auth/token/revoke', { token });
    expect(await write()).toBe(unavailable);
    await expect.poll(() => problems(engine)).toContain('the login at Vault failed');
    await vault.write('own', await vault.createToken({ ttl: '1h' }));
    await expect.poll(write).toBe('ok');
    expect(logged()).not.toContain(token);
  });

  test('by AppRole is repeated after the token has ended', async () => {
    await vault.call('sys/auth/roles', { type: 'approle' });
    await vault.call('auth/roles/role/s3d', { role_id: 'gateway', token_policies: ['s3d'] });
    const secret = String((await vault.call('auth/roles/role/s3d/secret-id', {})).data['secret_id']);
    const file = await vault.write('secret-id', secret);
    const { write } = await logIn({
      auth: 'approle',
      auth_mount: 'roles',
      role_id: 'gateway',
      secret_id_file: file,
    });
    expect(await write()).toBe('ok');
    await vault.call('sys/leases/revoke-prefix/auth/roles', {});
    await expect.poll(write).toBe('ok');
  });

  test('by Kubernetes is repeated before the token ends, with the newest token of the pod', async () => {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const jwtOf = (jti: string): string => {
      const account = { namespace: 'store', serviceaccount: { name: 's3d', uid: 'u1' } };
      const claims = {
        jti,
        sub: 'system:serviceaccount:store:s3d',
        iat: Math.floor(Date.now() / 1000),
        aud: ['vault'],
        exp: Math.floor(Date.now() / 1000) + 3600,
        'kubernetes.io': account,
      };
      const text = [{ alg: 'RS256' }, claims]
        .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
        .join('.');
      return `${text}.${sign('sha256', Buffer.from(text), privateKey).toString('base64url')}`;
    };
    const reviewed: string[] = [];
    const host = await serve((request, response) => {
      void json(request).then((review) => {
        reviewed.push((review as { spec: { token: string } }).spec.token);
        const user = { username: 'system:serviceaccount:store:s3d', uid: 'u1' };
        response.end(JSON.stringify({ status: { authenticated: true, user, audiences: ['vault'] } }));
      });
    });
    await vault.call('sys/auth/kubernetes', { type: 'kubernetes' });
    await vault.call('auth/kubernetes/config', {
      kubernetes_host: host,
      kubernetes_ca_cert: await readFile(`${vault.directory}/ca.pem`, 'utf8'),
      disable_local_ca_jwt: true,
    });
    await vault.call('auth/kubernetes/role/s3d', {
      ...{
        bound_service_account_names: ['s3d'],
        bound_service_account_namespaces: ['store'],
        audience: 'vault',
      },
      ...{ token_policies: ['s3d'], token_ttl: '4s', token_max_ttl: '4s' },
    });
    const { write, engine } = await logIn({
      auth: 'kubernetes',
      role: 's3d',
      jwt_file: await vault.write('jwt', jwtOf('1')),
    });
    await expect.poll(() => problems(engine)).toBe('');
    const newest = jwtOf('2');
    await vault.write('jwt', newest);
    await expect.poll(() => reviewed).toContain(newest);
    await expect.poll(write).toBe('ok');
  });

  test('needs a certificate of the CA that the key file names', async () => {
    const table = vault.table().replace(/^ca_file.*\n/m, '');
    const { engine } = await open(keyFile('main', { main: [(await newKey()).entry] }), { table });
    expect(await problems(engine)).toContain('certificate');
  });

  // Only the Enterprise edition has namespaces.
  test('sends the namespace, follows no redirect, and repeats no secret', async () => {
    const seen: unknown[] = [];
    const address = await serve(({ url, headers }, response) => {
      seen.push([url, headers['x-vault-namespace']]);
      response
        .writeHead(307, { location: '/elsewhere' })
        .end(JSON.stringify({ errors: [headers['x-vault-token']] }));
    });
    const { engine } = await logIn({ address, namespace: 'firm/store/' });
    expect(await problems(engine)).toBe('the login at Vault failed: [withheld] (status 307)');
    expect(seen).toEqual([['/v1/auth/token/lookup-self', 'firm/store']]);
  });
});
