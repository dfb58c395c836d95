/** The login of real processes of s3d at a real Vault, which locks a role after five wrong logins. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { rawRequest } from '../../harness/raw_request.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testGateways, testKeys, writeTestConfig } from '../../harness/test_config.ts';
import { keyFile, VaultServer } from '../../harness/vault_server.ts';

let vault: VaultServer;
beforeAll(async () => {
  vault = await VaultServer.create();
  await vault.createKey('main');
  await vault.call('sys/auth/approle', { type: 'approle' });
});
afterAll(() => vault.remove());

async function start(settings: Readonly<Record<string, string>>, threads = 1) {
  const extra = '[encryption]\nkey_file = "../keys"';
  const config = await writeTestConfig({ nodes: 0, databases: 0, top: 'tls = false', extra });
  const text = await readFile(config.file, 'utf8');
  await writeFile(config.file, text.replace(testGateways, `gateways = ${threads}`));
  const keys = keyFile('main', { main: ['vault:main'] }) + vault.table(settings);
  await writeFile(join(config.directory, 'keys'), keys, { mode: 0o600 });
  const logFile = join(config.directory, 'log');
  const server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
  onTestFinished(async () => {
    await server.kill('SIGTERM');
    await config.remove();
  });
  const put = async (target: string, body = ''): Promise<number> =>
    (await rawRequest({ port: config.port }, { method: 'PUT', target, body })).status;
  expect(await put('/data')).toBe(200);
  const authorization = `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}`;
  const ask = async (path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${config.port + 1000}${path}`, { headers: { authorization } })).text();
  return {
    server,
    write: () => put('/data/a', 'text'),
    log: () => readFile(logFile, 'utf8'),
    health: () => runInProcess(['admin', 'health', '-config', config.file]),
    isEnding: async () => /^s3d_vault_token_ending\S* 1$/m.test(await ask('/metrics')),
  };
}

/** Makes a role, and returns a function that makes a secret ID for it. */
async function role(name: string, options: object = {}): Promise<() => Promise<string>> {
  await vault.call(`auth/approle/role/${name}`, { role_id: name, token_policies: ['s3d'], ...options });
  return async () => String((await vault.call(`auth/approle/role/${name}/secret-id`, {})).data['secret_id']);
}

function logIn(roleId: string, secretId: string): Promise<string> {
  return vault.call('auth/approle/login', { role_id: roleId, secret_id: secretId }).then(() => 'ok', String);
}

test('this Vault locks a role', async () => {
  const secret = await (await role('locked'))();
  for (let i = 0; i < 5; i++) expect(await logIn('locked', 'stale')).toContain('400');
  expect(await logIn('locked', secret)).toContain('403');
});

test("a stale secret ID doesn't lock the role, however many threads have it", async () => {
  const newSecret = await role('stale');
  const file = await vault.write('stale', 'stale-secret');
  const { server, write, log, health } = await start(
    { auth: 'approle', role_id: 'stale', secret_id_file: file },
    3,
  );
  // Without a pause, one thread alone would have failed five times by then.
  const endMs = performance.now() + 6000;
  while (performance.now() < endMs) expect(await Promise.all([write(), write()])).toEqual([503, 503]);
  expect(await logIn('stale', await newSecret())).toBe('ok');
  const refusals = async (): Promise<number> => (await log()).split('has refused the secret ID').length - 1;
  expect(await refusals()).toBe(1);
  expect(await health()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('wrong or expired') as string,
  });

  server.signal('SIGHUP');
  await expect.poll(refusals).toBe(2);
  await vault.write('stale', await newSecret());
  await expect.poll(write).toBe(200);
  expect(await log()).not.toContain('stale-secret');
});

test("a token that a stale secret ID can't replace gets a warning while it works", async () => {
  const newSecret = await role('ending', { token_ttl: '30s', token_max_ttl: '30s', secret_id_num_uses: 1 });
  const file = await vault.write('ending', await newSecret());
  const { write, isEnding } = await start({ auth: 'approle', role_id: 'ending', secret_id_file: file });
  await expect.poll(isEnding).toBe(true);
  expect(await write()).toBe(200);
  await vault.write('ending', await newSecret());
  await expect.poll(isEnding).toBe(false);
});

test.each([
  { renewable: false, ttl: '1h' },
  { ttl: '1h', explicit_max_ttl: '1h' },
  { period: '1h', explicit_max_ttl: '1h' },
])('the last lifetime of the token %j gets a note', async (options) => {
  const { health, log } = await start({
    token_file: await vault.write('last', await vault.createToken(options)),
  });
  await expect.poll(async () => (await health()).stdout).toMatch(/note.*token for Vault ends at/);
  expect([(await health()).code, await log()]).toEqual([
    0,
    expect.stringContaining('token for Vault ends at'),
  ]);
});

test('the second half of the last lifetime gets a warning, until the file has another token', async () => {
  const secret = await (await role('short', { token_ttl: '1h' }))();
  const { auth } = await vault.call('auth/approle/login', { role_id: 'short', secret_id: secret });
  // This leaves the token ten minutes of its hour.
  await vault.call('auth/approle/role/short', { token_ttl: '10m', token_max_ttl: '10m' });
  const file = await vault.write('last', auth.client_token);
  const { health, write, isEnding } = await start({ token_file: file });
  await expect.poll(isEnding).toBe(true);
  expect(await health()).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/warning.*Vault ends soon/) as string,
  });
  expect(await write()).toBe(200);
  await vault.write('last', await vault.createToken({ period: '1h' }));
  await expect.poll(isEnding).toBe(false);
  expect(await health()).toMatchObject({ code: 0, stdout: expect.not.stringContaining('Vault') as string });
});
