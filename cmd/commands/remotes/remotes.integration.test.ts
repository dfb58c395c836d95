/** The commands against a real store, which is its own remote. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startAdminStore, type AdminStore } from '../../../tests/integration/api/store.ts';
import { otherKeys, testRegion } from '../../../tests/harness/test_config.ts';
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
