/** The commands against a real store, which is its own remote. */
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer as createPlainServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { startAdminStore, type AdminStore } from '../../../tests/integration/api/store.ts';
import { otherKeys, testRegion } from '../../../tests/harness/test_config.ts';
import { TestAuthority } from '../../../transport/testing/certificates.ts';
import { runInProcess } from '../testing/run_in_process.ts';

const secret = otherKeys.secretAccessKey;
let store: AdminStore;

beforeAll(async () => void (store = await startAdminStore('filesystem')));
afterAll(() => store.stop());

function remote(...args: string[]): ReturnType<typeof runInProcess> {
  return runInProcess(['admin', 'remote', ...args, '-config', store.config.file]);
}

async function add(
  name: string,
  { saved = secret, flags = [] }: { saved?: string | Buffer; flags?: string[] } = {},
): Promise<string> {
  const file = join(store.config.directory, 'secret.txt');
  await writeFile(file, saved);
  const place = ['-endpoint', `https://127.0.0.1:${store.config.port}/`, '-ca', store.caFile];
  return (
    await remote('add', name, ...place, '-access-key', otherKeys.accessKeyId, '-secret-file', file, ...flags)
  ).output;
}

it('adds, changes and removes a remote, and shows its secret nowhere', async () => {
  const saved = Buffer.from(`\uFEFF${secret} \r\n`, 'utf16le');
  expect(await add('far', { saved, flags: ['-bandwidth', '5MiB/s'] })).toContain('was added; its key sees');
  expect((await remote('list')).output).toMatch(new RegExp(`far .* ${testRegion} .* 5.00 MiB/s`));
  await remote('set', 'far', '-bandwidth', 'unlimited');
  expect((await remote('test', 'far')).code).toBe(0);
  expect((await remote('test', 'far', '-bucket', 'missing')).output).toContain('create the bucket');
  const { output } = await remote('list', '-json');
  expect(JSON.parse(output)).toMatchObject({ remotes: [{ name: 'far', has_ca: true, bandwidth: null }] });
  expect(output + (await readFile(join(store.config.directory, 'server.log'), 'utf8'))).not.toContain(secret);
  await remote('remove', 'far');
  expect((await remote('test', 'far')).output).toContain("there is no remote 'far'");
});

it.each([
  ['secret', { saved: 'wrong' }, 'the secret is wrong'],
  ['key', { flags: ['-access-key', 'unknown'] }, "doesn't know this access key"],
  ['region', { flags: ['-region', 'us-west-2'] }, `set the region to ${testRegion}`],
  ['ca', { flags: ['-ca', 'system'] }, 'give the CA'],
])('explains a wrong %s', async (name, options, advice) => {
  expect(await add(name, options)).toContain(advice);
  expect((await remote('test', name)).code).toBe(1);
});

it.each([
  [{ saved: '\n' }, 'must have one line'],
  [{ saved: `key\n${secret}\n` }, 'must have one line'],
  [{ saved: `${secret}\u200b` }, 'an invisible character'],
  [{ flags: ['-secret-file', secret] }, 'ENOENT'],
  [{ flags: ['-bandwidth', '50'] }, 'at least 100KB/s'],
])('refuses %j', async (options, message) => {
  const output = await add('refused', options);
  expect(output).toContain(message);
  expect(output).not.toContain(secret);
});

it.each([
  ['expired', '2001-01-01', "renew the remote's certificate"],
  ['early', '2049-01-01', "correct this host's clock"],
  ['misnamed', Date.now(), 'use a host name in the endpoint'],
])('explains a wrong certificate: %s', async (name, issuedAt, advice) => {
  const authority = new TestAuthority();
  vi.setSystemTime(issuedAt);
  const tls = authority.issue('other.test');
  vi.useRealTimers();
  const server = createServer(tls).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const caFile = join(store.config.directory, 'other-ca.pem');
  await writeFile(caFile, authority.ca);
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await add(name, { flags: ['-endpoint', endpoint, '-ca', caFile] })).toContain(advice);
});

it('explains a wrong scheme', async () => {
  const server = createPlainServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const plain = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await add('plain', { flags: ['-endpoint', plain] })).toContain("doesn't speak TLS");

  server.on('request', (request) => request.socket.destroy());
  const flags = ['-endpoint', plain.replace('https', 'http'), '-ca', 'system'];
  expect(await add('secure', { flags })).toContain('may expect https://');
});
