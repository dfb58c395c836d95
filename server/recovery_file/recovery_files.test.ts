import crypto from 'node:crypto';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { encodeMembers, membersKey, seedMembers } from '../../backend/distributed/members/members.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { makeIdentity } from '../certificates/cluster_identity.ts';
import { parseFlags } from '../config/flags.ts';
import { loadConfig } from '../config/load.ts';
import { chooseRoles } from '../config/roles.ts';
import { directoriesOf } from '../disks/directories.ts';
import { markNode, markReplica } from '../disks/marks.ts';
import { RecoveryKeys } from './control.ts';
import { RecoveryFileKeeper } from './keeper.ts';
import { makeRecoveryKey } from './recovery_key.ts';
import { recipientsRow } from './rows.ts';
import { openRecoveryFiles, readRecoveryFile } from './sealed_file.ts';

const adminSecret = 'kQ3vX9pLm2Zr7TfB5nWc';
let folder: string;
let state: MemoryState;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-recovery-'));
  state = new MemoryState();
});
afterEach(() => rm(folder, { recursive: true }));

const at = (path: string): string => join(folder, path);
const textAt = (path: string): Promise<string> => readFile(at(path), 'utf8');
const fileOfA = 'a/shards/recovery.sealed';

/** Returns the parts of a process of a store with a disk on each of two hosts, and a replica on a third disk. */
async function start({ args = '', secret = adminSecret, more = '', nowMs = 1000 } = {}) {
  const configText = `version = "1.0"
base_path = "${at('data')}"
rs = { data = 1, parity = 1 }
nodes = [{ id = 0, host = "a.test", port = 1, path = "../a/shards" }, { id = 1, host = "b.test", port = 1, path = "../b/shards" }]
db = [{ id = 1, host = "a.test", port = 2, path = "../c/db", access_key_id = "db", secret_access_key = "db" }]
auth = [{ access_key_id = "root", secret_access_key = "${secret}", account_id = "1", name = "main", admin = true }]
${more}`;
  await writeFile(at('s3d.toml'), configText);
  const flags = parseFlags(args.split(' ').filter(Boolean), {});
  const config = await loadConfig(at('s3d.toml'), flags);
  const identity = await makeIdentity(config);
  const roles = chooseRoles(flags, config, () => true);
  for (const node of roles.nodes) await markNode(node, { config, clusterId: identity.clusterId });
  for (const db of roles.dbs) await markReplica(db, { mayFound: true });
  const context = { config, roles, flags, identity, logger: quietLogger, clock: () => nowMs };
  const disks = { directories: directoriesOf(roles), failed: [], onChange: vi.fn() };
  const keeper = new RecoveryFileKeeper(context, { state, disks, configText });
  const members = seedMembers(config.nodes);
  await state.set('state', membersKey, encodeMembers(members));
  const requireFormat = vi.fn(() => Promise.resolve());
  const keys = new RecoveryKeys(context, {
    state,
    requireFormat,
    members: () => members.members,
    replicas: () => config.db,
    onNewKey: vi.fn(),
  });
  await keeper.renew();
  const newKey = async (...administrators: string[]): Promise<string> => {
    const key = await keys.makeKey({ replace: true, administrators });
    await keeper.renew();
    return key;
  };
  /** Does a round, and returns why disks lack their files. */
  const problems = async (): Promise<string> => {
    await keeper.renew();
    return (await keys.status()).lacking.map(({ reason }) => reason).join('\n');
  };
  return { keys, newKey, problems, requireFormat, identity };
}

async function open(secret: string, directories = ['a/shards']): ReturnType<typeof openRecoveryFiles> {
  const files = await Promise.all(directories.map((path) => readRecoveryFile(at(path))));
  return openRecoveryFiles(
    files.filter((file) => file !== undefined),
    secret,
  );
}

/** Changes the header of a file, and gives it a fitting checksum. */
async function editHeader(fields: object): Promise<void> {
  const [header = '', body] = (await textAt(fileOfA)).split('\n');
  const lines = `${JSON.stringify({ ...(JSON.parse(header) as object), ...fields })}\n${body}\n`;
  await writeFile(at(fileOfA), `${lines}${crypto.hash('sha256', lines)}\n`);
}

test('a store gets its files only on request, once all processes are upgraded, and then writes nothing while idle', async () => {
  const { keys, newKey, problems, requireFormat } = await start();
  requireFormat.mockRejectedValueOnce(new Error('upgrade first'));
  await expect(newKey()).rejects.toThrow('upgrade first');
  await problems();
  expect((await readdir(folder, { recursive: true })).join()).not.toContain('recovery');
  expect([await keys.warnings(), (await keys.suggestions()).length]).toEqual([[], 1]);
  await newKey();
  await expect(keys.makeKey({})).rejects.toThrow('-replace');
  const [before, write] = [await textAt(fileOfA), vi.spyOn(state, 'batch')];
  expect(await problems()).toBe('');
  expect([await textAt(fileOfA), write.mock.calls]).toEqual([before, []]);
});

test('of two keys that are made at once, only the one in effect is returned', async () => {
  const { keys } = await start();
  const results = await Promise.allSettled([keys.makeKey({}), keys.makeKey({})]);
  expect(results.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected']);
});

test('a key may be typed loosely, and each wrong secret is explained', async () => {
  const key = await (await start()).newKey();
  await open(` ${key.toLowerCase().replaceAll('-', ' ').replaceAll('0', 'o').replaceAll('1', 'l')}\r\n`);
  await expect(open(key.slice(0, -1) + (key.endsWith('A') ? 'B' : 'A'))).rejects.toThrow('typing error');
  await expect(open(makeRecoveryKey())).rejects.toThrow('another store');
  await expect(open(adminSecret)).rejects.toThrow('only the recovery key');
  await editHeader({ generation: 5000 });
  await expect(open(key)).rejects.toThrow("doesn't open");
});

test('neither the disks nor the metadata show a secret or a public key', async () => {
  const { newKey, identity } = await start();
  const key = await newKey();
  const found = await recipientsRow(identity).find(state);
  const body = Buffer.from((await readRecoveryFile(at('a/shards')))?.sealed ?? []);
  const visible = [await textAt(fileOfA), body, Buffer.from(found?.bytes ?? [])].join();
  for (const hidden of [key, adminSecret, 'PRIVATE KEY', found?.row.recipients.key.publicKey])
    expect(visible).not.toContain(hidden);
});

test('another host learns the key from the metadata, and seals no key of the CA or of other hosts', async () => {
  const first = await start({ args: '-node-host a.test' });
  await cp(at('data'), at('other'), { recursive: true });
  const key = await first.newKey();
  expect(await first.keys.warnings()).toEqual([expect.stringContaining('not every disk')]);
  await start({ args: `-node-host b.test -base-path ${at('other')}` });
  expect(await first.problems()).toBe('');
  const { contents } = await open(key, ['b/shards']);
  expect(contents).toMatchObject({ host: 'b.test', members: [{ host: 'a.test' }, { host: 'b.test' }] });
  expect(contents.files.map(({ path }) => path).filter((path) => path.endsWith('.key'))).toEqual([
    'certs/b.test.key',
  ]);
  const next = await first.newKey();
  expect((await first.keys.status()).lacking).toMatchObject([{ host: 'b.test' }]);
  expect((await open(key, ['a/shards', 'b/shards'])).newer).toHaveLength(1);
  expect((await open(next, ['a/shards', 'b/shards'])).newer).toEqual([]);
});

test("a cluster's CA stays off the disks even if one process runs all its hosts", async () => {
  const { contents } = await open(await (await start()).newKey());
  expect(contents.files.map(({ path }) => path)).not.toContain('certs/ca.key');
});

test.each([
  'key_file = "keys"',
  'key_command = ["echo", "MASTER"]',
  'key_file = "keys"\n# key_command = ["echo", "MASTER"]',
])('the keys of %j stay off the disks, and the sealed config still demands them', async (line) => {
  const { newKey } = await start({ more: `[encryption]\n${line}` });
  await writeFile(at('data/keys'), 'MASTER');
  const { contents } = await open(await newKey());
  expect(JSON.stringify(contents)).not.toContain('MASTER');
  expect(contents.withheld).toEqual([expect.stringContaining('[encryption]')]);
  await writeFile(at('s3d.toml'), contents.config.text);
  expect((await loadConfig(at('s3d.toml'))).encryption.key_file).not.toBe('');
});

test("the files with a broker's login are named among those that the disks don't have", async () => {
  const broker = 'name = "bus"\ntype = "redis"\nurl = "redis://127.0.0.1:1"\nkey = "events"';
  const { newKey } = await start({ more: `[[notifications]]\n${broker}\npassword_file = "word"` });
  const { contents } = await open(await newKey());
  expect(contents.withheld).toEqual([`[notifications] password_file ${at('data/word')}`]);
});

test("a changed administrator's secret stops opening the files, also if the clock went back", async () => {
  const key = await (await start()).newKey('root');
  const before = await open(adminSecret);
  const { newKey } = await start({ secret: 'too-short', nowMs: 1 });
  await expect(open(adminSecret)).rejects.toThrow('only the recovery key');
  expect((await open(key)).file.generation).toBeGreaterThan(before.file.generation);
  await expect(newKey('root')).rejects.toThrow('could guess');
  await expect(newKey('nobody')).rejects.toThrow('admin = true');
});

test("without Argon2, the recovery key works and a renewal keeps the administrator's slot", async () => {
  const key = await (await start()).newKey('root');
  const { argon2 } = crypto;
  onTestFinished(() => void Object.assign(crypto, { argon2 }));
  Object.assign(crypto, { argon2: undefined });
  const { newKey } = await start({ more: '# edited' });
  expect((await open(key)).contents.config.text).toContain('# edited');
  await expect(open(adminSecret)).rejects.toThrow('24.7');
  await expect(newKey('root')).rejects.toThrow('24.7');
  Object.assign(crypto, { argon2 });
  await open(adminSecret);
});

test('older metadata and an older base path never bring back a key that was replaced', async () => {
  const { newKey, problems, identity } = await start();
  const old = await newKey();
  const { key: rowKey } = recipientsRow(identity);
  const [bytes = Buffer.of(), text] = [await state.get('state', rowKey), await textAt('data/recovery.json')];
  const key = await newKey();
  await state.set('state', rowKey, bytes);
  expect(await problems()).toBe('');
  await state.set('state', rowKey, bytes);
  await writeFile(at('data/recovery.json'), text);
  expect(await problems()).toContain('sealed for a newer key');
  await open(key);
  await expect(open(old)).rejects.toThrow('a newer key has replaced it');
});

test('damaged files are written again, and damaged recipients are not used', async () => {
  const { newKey, problems } = await start();
  const key = await newKey();
  const text = await textAt('data/recovery.json');
  await writeFile(at('data/recovery.json'), text.replace('"madeMs":1', '"madeMs":3'));
  await writeFile(at(fileOfA), (await textAt(fileOfA)).replace('\n', '\nAAAA'));
  expect(await problems()).toBe('');
  await open(key);
  expect(await textAt('data/recovery.json')).toBe(text);
});

test.each<[string, () => Promise<unknown>]>([
  ['no such file', () => rm(at('data/certs/a.test.key'))],
  [
    'no longer the secret',
    async () =>
      writeFile(
        at('data/cluster.secret'),
        (await textAt('data/cluster.secret')).replace(/\w{64}/, '0'.repeat(64)),
      ),
  ],
  ['newer version', () => editHeader({ version: 2 })],
  ['another store', () => editHeader({ clusterId: '0'.repeat(16) })],
  ['EISDIR', () => mkdir(at(`${fileOfA}.tmp`))],
])('the old file stays, and the status says: %s', async (reason, harm) => {
  const { newKey, problems } = await start();
  await newKey();
  await harm();
  const before = await textAt(fileOfA);
  await newKey();
  expect(await problems()).toContain(reason);
  expect(await textAt(fileOfA)).toBe(before);
});

test.each(['a/shards', 'c/db'])('%s gets no file without its mark', async (path) => {
  const { newKey } = await start();
  await rm(at(path), { recursive: true });
  await mkdir(at(path));
  await newKey();
  expect(await readdir(at(path))).toEqual([]);
});

test('a process with only a replica does not hide how its host is started', async () => {
  const key = await (await start()).newKey();
  await start({ args: '-db', nowMs: 2000 });
  expect((await open(key, ['c/db', 'a/shards'])).contents).toMatchObject({ host: null, flags: [] });
});
