/** Real processes of s3d and Vault. Each step ends s3d with SIGKILL while clients write. */
import { createHash, createHmac } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { DescribedEncryption } from '../../../admin/encryption/api.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { isShortRun } from '../../../base/testing/short_run.ts';
import { rawRequest } from '../../harness/raw_request.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { findBytes } from '../../harness/stored_bytes.ts';
import {
  otherKeys,
  testKeys,
  testRegion,
  writeTestConfig,
  type TestConfig,
} from '../../harness/test_config.ts';
import { keyFile, VaultServer } from '../../harness/vault_server.ts';

const sse = 'x-amz-server-side-encryption';
const ofTeam = { [sse]: 'aws:kms', [`${sse}-aws-kms-key-id`]: 'team' };
const accounts = { team: ['111111111111'] };
const [first, second, third, fourth] = ['11', '22', '33', '44'].map((byte) => byte.repeat(32)) as [
  string,
  string,
  string,
  string,
];
const marker = 'readable text';
const contentOf = (key: string): Buffer =>
  Buffer.alloc(key.endsWith('0') ? 150_000 : 500, `${marker} of ${key}`);

/** Returns a browser's upload under the named key, signed by the other account. */
async function formOfOther(): Promise<{ unsigned: Record<string, string>; body: Uint8Array }> {
  const date = new Date().toISOString().replaceAll(/[:-]|\.\d+/g, '');
  const scope = [date.slice(0, 8), testRegion, 's3', 'aws4_request'];
  const fields = {
    ...ofTeam,
    key: 'a',
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': [otherKeys.accessKeyId, ...scope].join('/'),
    'x-amz-date': date,
  };
  const conditions = Object.entries({ ...fields, bucket: 'theirs' }).map(([name, value]) => ({
    [name]: value,
  }));
  const policy = btoa(
    JSON.stringify({ expiration: new Date(Date.now() + 600_000).toISOString(), conditions }),
  );
  let key = Buffer.from(`AWS4${otherKeys.secretAccessKey}`);
  for (const text of [...scope, policy]) key = createHmac('sha256', key).update(text).digest();
  const form = new FormData();
  for (const [name, value] of Object.entries({ ...fields, policy, 'x-amz-signature': key.toString('hex') }))
    form.set(name, value);
  form.set('file', new Blob(['x']));
  const encoded = new Response(form);
  const body = await encoded.bytes();
  return {
    unsigned: { ...Object.fromEntries(encoded.headers), 'content-length': String(body.length) },
    body,
  };
}

describe.each([
  { backend: 'filesystem', nodes: 0, databases: 0 },
  { backend: 'distributed', nodes: 3, databases: 1 },
  ...(isShortRun ? [] : [{ backend: 'distributed', nodes: 3, databases: 'postgres' } as const]),
] as const)('$backend, databases: $databases', ({ backend, nodes, databases }) => {
  const cleanup = new AsyncDisposableStack();
  let vault: VaultServer;
  let config: TestConfig;
  let server: ServerProcess;
  let main: S3Caller;
  let other: S3Caller;
  const acknowledged: string[] = [];
  let count = 0;

  const log = (): Promise<string> => readFile(join(config.directory, 'log'), 'utf8');
  const admin = (...words: string[]) => runS3d(['admin', ...words, '-config', config.file]);
  const writeKeys = (text: string) => writeFile(join(config.directory, 'keys'), text, { mode: 0o600 });
  const get = (key: string) => main.call({ method: 'GET', path: `/data/${key}` });

  async function start(): Promise<void> {
    const args = ['-backend', backend, '-config', config.file];
    server = await ServerProcess.start({ name: 's3d', args, logFile: join(config.directory, 'log') });
  }

  async function callAdmin(method: 'GET' | 'POST', path: string): Promise<string> {
    const ca = await readFile(join(config.basePath, 'certs', 'ca.pem'), 'utf8');
    const caller = new S3Caller({
      host: '127.0.0.1',
      port: config.port + 1,
      ca,
      region: testRegion,
      ...testKeys,
    });
    return String((await caller.call({ method, path }).finally(() => caller.close())).body);
  }

  async function reload(text: string): Promise<void> {
    const reloads = async (): Promise<number> => (await log()).split('keyring reloaded').length;
    const before = await reloads();
    await writeKeys(text);
    server.signal('SIGHUP');
    await expect.poll(reloads).toBeGreaterThan(before);
  }

  /** Writes the next object. Every second one is under the named key. */
  async function write(): Promise<number> {
    const number = count++;
    const key = `${number % 2 === 0 ? 'team' : 'rest'}-${number}`;
    const headers = number % 2 === 0 ? ofTeam : {};
    const { status } = await main.call({
      method: 'PUT',
      path: `/data/${key}`,
      headers,
      body: contentOf(key),
    });
    if (status === 200) acknowledged.push(key);
    return status;
  }

  async function crash(): Promise<void> {
    const until = count + 8;
    const writers = Promise.allSettled(
      Array.from({ length: 4 }, async () => {
        while (server.running) await write();
      }),
    );
    await expect.poll(() => count, { interval: 5 }).toBeGreaterThan(until);
    await server.kill('SIGKILL');
    await writers;
    await start();
  }

  async function expectAllObjects(): Promise<void> {
    for (const key of ['team-0', 'rest-1']) await expect.poll(async () => (await get(key)).status).toBe(200);
    const areRight = await mapConcurrently(acknowledged, 8, async (key) =>
      (await get(key)).body.equals(contentOf(key)),
    );
    expect(acknowledged.filter((_, at) => !areRight[at])).toEqual([]);
  }

  async function status(): Promise<{ settled: boolean; keys: string[] }> {
    const { settled, keys } = JSON.parse(await callAdmin('GET', '/encryption')) as DescribedEncryption;
    return { settled, keys: keys.map((key) => `${key.id} ${key.vault_version ?? 'file'}`).sort() };
  }

  /**
   * Kills s3d as soon as the rotation has begun, and waits until the next process has finished it. That process waits half
   * a minute for the lease, so a short run kills before the rotation begins.
   */
  async function rotate(expected: readonly string[]): Promise<void> {
    const begun = async (): Promise<number> => (await log()).split('"rotating keys"').length;
    const before = await begun();
    expect(await status()).toHaveProperty('settled', false);
    if (!isShortRun) {
      for (const order of ['resume', 'run']) await callAdmin('POST', `/jobs/key-rotation/${order}`);
      await expect.poll(begun, { interval: 10, timeout: 120_000 }).toBeGreaterThan(before);
    }
    await server.kill('SIGKILL');
    await start();
    await callAdmin('POST', '/jobs/key-rotation/resume');
    const afterRun = async () => callAdmin('POST', '/jobs/key-rotation/run').then(status);
    await expect
      .poll(afterRun, { interval: 1000, timeout: 120_000 })
      .toEqual({ settled: true, keys: expected });
    await callAdmin('POST', '/jobs/key-rotation/pause');
    // This gives the lease back, for which the next rotation would wait.
    await server.kill('SIGTERM');
    await start();
  }

  beforeAll(async () => {
    vault = cleanup.adopt(await VaultServer.create(), (made) => made.remove());
    for (const name of ['main', 'team']) await vault.createKey(name);
    const tables = '[encryption]\nkey_file = "../keys"\nrotation_delay = "1s"\n[cache]\nsize = "16MiB"';
    config = await writeTestConfig({ nodes, databases, rs: { data: 2, parity: 1 }, extra: tables });
    cleanup.defer(() => config.remove());
    await writeFile(
      config.file,
      `${await readFile(config.file, 'utf8')}\n[admin]\nport = ${config.port + 1}\n`,
    );
    await writeKeys(keyFile('old', { old: [first], team: [second] }, accounts));
    await start();
    const ca = await readFile(join(config.basePath, 'certs', 'ca.pem'), 'utf8');
    const place = { host: '127.0.0.1', port: config.port, ca, region: testRegion };
    [main, other] = [new S3Caller({ ...place, ...testKeys }), new S3Caller({ ...place, ...otherKeys })];
    cleanup.defer(async () => {
      for (const caller of [main, other]) caller.close();
      await server.kill('SIGKILL');
    });
    expect((await main.call({ method: 'PUT', path: '/data' })).status).toBe(200);
    await mapConcurrently(Array.from({ length: 120 }), 8, async () => expect(await write()).toBe(200));
    await callAdmin('POST', '/jobs/key-rotation/pause');
  });
  afterAll(() => cleanup.disposeAsync());

  test('a store moves from its key file to Vault', async () => {
    const inVault = { main: ['vault:main'], team: ['vault:team'] } as const;
    await reload(
      keyFile('main', { ...inVault, old: [first], team: ['vault:team', second] }, accounts) + vault.table(),
    );
    const early = await admin('encryption');
    expect([early.code, early.stdout]).toEqual([1, expect.stringContaining('Keep the old keys')]);
    await rotate(['main 1', 'team 1']);
    await reload(keyFile('main', inVault, accounts) + vault.table());
    await expectAllObjects();
    const late = await admin('encryption');
    expect([late.code, late.stdout]).toEqual([
      0,
      expect.stringMatching(/team +SSE-KMS +vault:team version 1 +current/),
    ]);
  });

  test('objects make the round trip', async () => {
    await crash();
    await expectAllObjects();
    expect((await get('team-0')).headers).toMatchObject(ofTeam);
  });

  test('only its accounts can write with a named key', async () => {
    const byDefault = `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>arn:aws:kms:r:1:key/team</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`;
    const policy = (bucket: string): string =>
      JSON.stringify({
        Version: '2012-10-17',
        Statement: [
          {
            Effect: 'Allow',
            Principal: { AWS: '222222222222' },
            Action: 's3:PutObject',
            Resource: `arn:aws:s3:::${bucket}/*`,
          },
        ],
      });
    const configure = async (caller: S3Caller, path: string, text = ''): Promise<void> => {
      const headers = { 'content-md5': createHash('md5').update(text).digest('base64') };
      expect(
        (await caller.call({ method: 'PUT', path, headers, body: Buffer.from(text) })).status,
      ).toBeLessThan(300);
    };
    await configure(other, '/theirs');
    await configure(other, '/theirs/source', 'x');
    await configure(main, '/shared');
    await configure(main, '/shared?encryption', byDefault);
    await configure(main, '/shared?policy', policy('shared'));
    await configure(main, '/shared/a', 'x');
    for (const call of [
      { method: 'PUT', path: '/theirs/a', headers: ofTeam },
      { method: 'PUT', path: '/theirs/a', headers: { ...ofTeam, 'x-amz-copy-source': '/theirs/source' } },
      { method: 'POST', path: '/theirs/a?uploads', headers: ofTeam },
      { method: 'PUT', path: '/shared/b' },
      { method: 'POST', path: '/shared/b?uploads' },
    ] as const) {
      const answer = await other.call(call);
      expect([answer.status, String(answer.body)]).toEqual([
        403,
        expect.stringContaining('limited to other accounts'),
      ]);
    }
    const ca = await readFile(join(config.basePath, 'certs', 'ca.pem'), 'utf8');
    const target = { host: '127.0.0.1', port: config.port, ca };
    const posted = await rawRequest(target, {
      method: 'POST',
      target: '/theirs',
      isAnonymous: true,
      ...(await formOfOther()),
    });
    expect([posted.status, String(posted.bytes)]).toEqual([
      403,
      expect.stringContaining('limited to other accounts'),
    ]);
  });

  test('an outage gives 503, and loses nothing', async () => {
    const expectRefusals = async (): Promise<void> => {
      await expect.poll(async () => (await get('rest-1')).status).toBe(503);
      expect([await write(), await write()]).toEqual([503, 503]);
      await expect.poll(() => callAdmin('GET', '/health')).toContain("Vault can't be used");
      expect(await callAdmin('GET', '/metrics')).toMatch(/^s3d_vault_up\S* 0$/m);
      expect(await status()).toHaveProperty('settled', false);
    };
    await vault.kill();
    await expectRefusals();
    await crash();
    await vault.start();
    await expect.poll(log).toContain('Vault is sealed');
    await expectRefusals();
    await vault.unseal();
    await expect.poll(write).toBe(200);
    await expectAllObjects();
    await expect.poll(() => callAdmin('GET', '/health')).not.toMatch(/Vault|damaged/);
  });

  test('a revocation stops reads of that key, also after a restart', async () => {
    for (let i = 0; i < 8; i++) await get('team-0');
    const restore = await vault.deleteKey('team');
    const statuses = async () =>
      new Set(await Promise.all(Array.from({ length: 8 }, async () => (await get('team-0')).status)));
    await expect.poll(statuses).toEqual(new Set([503]));
    await crash();
    expect([await statuses(), (await get('rest-1')).status]).toEqual([new Set([503]), 200]);
    await expect.poll(() => callAdmin('GET', '/metrics')).toMatch(/^s3d_vault_key_usable\{key="team"\S* 0$/m);
    const health = await admin('health');
    expect([health.code === 0, health.stdout]).toEqual([
      false,
      expect.stringContaining("Vault's key 'team' can't be used"),
    ]);
    await restore();
    await expectAllObjects();
  });

  test("a rotation leaves nothing under Vault's old versions", async () => {
    for (const name of ['main', 'team']) await vault.call(`transit/keys/${name}/rotate`, {});
    await rotate(['main 2', 'team 2']);
    for (const name of ['main', 'team'])
      await vault.call(`transit/keys/${name}/config`, { min_decryption_version: 2 });
    await crash();
    await expectAllObjects();
  });

  test('the store moves back to a key file', async () => {
    await reload(
      keyFile('new', { main: ['vault:main'], new: [third], team: [fourth, 'vault:team'] }) + vault.table(),
    );
    await rotate(['new file', 'team file']);
    await vault.kill();
    await writeKeys(keyFile('new', { new: [third], team: [fourth] }));
    await crash();
    await expectAllObjects();
  });

  test('neither the disks nor the log have plain text or the token', async () => {
    await server.kill('SIGTERM');
    const token = await readFile(join(vault.directory, 'token'));
    for (const secret of [Buffer.from(marker), token])
      expect(await findBytes(config.directory, secret)).toEqual([]);
  });
});
