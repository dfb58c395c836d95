import { randomBytes } from 'node:crypto';
import {
  cpSync,
  existsSync,
  globSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  chownSync,
} from 'node:fs';
import type * as Files from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encode } from 'cborg';
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { rowKey } from '../../../backend/content/encryption/key_register.ts';
import { isArchiveId } from '../../../backend/state/archive_ids.ts';
import { epochPrefix } from '../../../backend/distributed/epochs.ts';
import { progressRow } from '../../../backend/engine/rows/replication_rows.ts';
import { tierRows } from '../../../backend/engine/rows/tier_rows.ts';
import { migrationRows } from '../../../backend/migration/rows.ts';
import { diskArchiveRow } from '../../../backend/state/archive_rows.ts';
import { auditHaltedKey, lineageKey } from '../../../backend/state/lineage.ts';
import { putRow } from '../../../backend/state/state_rows.ts';
import { NodeFileSystem } from '../../../base/files/node_file_system.ts';
import { withReplica } from '../../../s3db/backup/recover.ts';
import type { Operation } from '../../../s3db/database.ts';
import { PeerMemoryFile } from '../../../s3db/replica/peer_memory_file.ts';
import { loadIdentity } from '../../../s3db/replica/replica_identity.ts';
import { mintRequestId } from '../../../s3db/request_id.ts';
import { encodeBatch } from '../../../s3db/wire/command.ts';
import { entryOf } from '../../../server/config/disks_file.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { decodeValues, valuesRow } from '../../../server/config/stored_values.ts';
import { saveDiskEntries } from '../../../server/disks/save_entries.ts';
import { ShardStore } from '../../../shards/store/shard_store.ts';
import { readStamp, replaceStamp } from '../../../shards/store/stamp.ts';
import { InitStore } from '../../../tests/harness/init_store.ts';
import { s3dOutput } from '../../../tests/harness/run_s3d.ts';
import { runCommand } from '../run.ts';

/** Each step of a recovery ends with a rename or a link. After the crash, nothing is cleaned up either. */
const crash = vi.hoisted(() => ({ stepsLeft: Infinity }));
vi.mock('node:fs/promises', async (original) => {
  const files = await original<typeof Files>();
  const step =
    (run: (from: string, to: string) => Promise<void>) =>
    (from: string, to: string): Promise<void> =>
      !/recovering\/|shards\/(?:log|index)|certs\/127/.test(to) && --crash.stepsLeft < 0
        ? Promise.reject(new Error('crash'))
        : run(from, to);
  const rm: typeof files.rm = async (...args) => (crash.stepsLeft < 0 ? undefined : files.rm(...args));
  return { ...files, rename: step(files.rename), link: step(files.link), rm };
});

const root = mkdtempSync(join(tmpdir(), 's3d-recover-'));
const store = new InitStore({ directory: join(root, 'now'), logDirectory: root }, { hosts: 1, disks: 4 });
const host = store.hosts[0]!;
const keyFile = join(root, 'now/recovery-key');
/** Returns a path of the host. The letters a to e stand for disks, of which the first three have a replica. */
const at = (path: string): string =>
  join(
    host.folder,
    '..',
    path.replace(/^[a-e]\b/, (name) => `disk-${' abcde'.indexOf(name)}`),
  );
const disks = (names: string): string[] => ['-disks', names.split('').map(at).join()];
const remove = (...paths: string[]): void => paths.forEach((path) => rmSync(at(path), { recursive: true }));
const config = at('system/config/server.toml');
const backup = join(root, 'backup');
const content = randomBytes(50_000);
const all = ['early', 'inline', 'late', 'parts'];
const earlier = ['deleted', 'early', 'inline', 'parts'];
let moment: string;

async function run(...flags: string[]): Promise<Record<string, unknown>> {
  let [stdout, notes] = ['', ''];
  const code = await runCommand(['recover', '-json', '-config', config, ...flags], {
    env: {},
    stdout: { write: (text) => (stdout += text) },
    stderr: { write: (text) => (notes += text) },
  });
  return { code, notes, ...(JSON.parse(stdout) as object) };
}
const recover = (...flags: string[]) => run('-yes', ...flags);
const withKey = (...flags: string[]) => recover('-secret-file', keyFile, ...flags);
const saying = (text: string): unknown => expect.stringContaining(text);

/** Returns the keys in the database that a start would use, which must be the only one, with deletion halted. */
async function recoveredKeys(): Promise<string[]> {
  const founders = (await loadConfig(config)).db.filter(({ path }) => existsSync(join(path, 'log')));
  expect(founders).toHaveLength(1);
  return withReplica(founders[0]!.path, founders[0]!.id, async ({ state }) => {
    expect(await state.get('state', auditHaltedKey)).toBeDefined();
    expect(await diskArchiveRow.read(state)).toMatchObject({ state: 'starting' });
    expect((await state.scan({ table: 'state', prefix: epochPrefix, limit: 1 })).items).toEqual([]);
    const prefix = Buffer.from('arn:aws:s3:::data/');
    const { items } = await state.scan({ table: 'objects', prefix, limit: 100 });
    return items.map(({ key }) => Buffer.from(key).toString('utf8', prefix.length));
  });
}

async function withNodes(names: string, use: (nodes: ShardStore[]) => Promise<void>): Promise<void> {
  const open = async (directory: string) =>
    ShardStore.open({ directory, stamp: (await readStamp(new NodeFileSystem(), directory))! });
  const nodes = await Promise.all(names.split('').map((name) => open(at(`${name}/shards`))));
  await use(nodes).finally(() => Promise.all(nodes.map((node) => node.close())));
}

const shardsOf = async (node: ShardStore) =>
  (await node.scan({ limit: 1000 })).filter(({ contentId }) => !isArchiveId(contentId));

const deleteShards = (names: string) =>
  withNodes(names, async (nodes) => {
    for (const node of nodes) for (const shard of await shardsOf(node)) await node.delete(shard);
  });

/** A running store does this every few seconds while it writes. */
const advanceMark = (ms: bigint) =>
  withNodes('a', async ([node]) => {
    const from = (await node!.mark())!;
    await node!.mark({ from, to: { ...from, point: from.point + (ms << 22n) } });
  });

/** Leaves a change in the log of each replica, as a crash does before it is applied. */
async function appendToLogs(...operations: Operation[]): Promise<void> {
  for (const { path, id } of (await loadConfig(config)).db) {
    await withReplica(path, id, async ({ state, storage }, { log }) => {
      const { index, term } = log.entries.at(-1) ?? log.snapshot;
      const timestampMs = state.applied.logTimeMs;
      const body = encodeBatch({ conditions: [], operations });
      const data = state.encodeCommand({ timestampMs, requestId: mintRequestId(timestampMs), body });
      await storage.append({ entries: [{ index: index + 1, term, type: 'command', data }] });
    });
  }
}

function reset(): void {
  rmSync(join(root, 'now'), { recursive: true });
  cpSync(join(root, 'saved'), join(root, 'now'), { recursive: true });
}

beforeAll(async () => {
  await store.init();
  const isArchived = async () =>
    (await store.caller(host, 'admin').call({ method: 'GET', path: '/health' })).body.includes('"current"');
  const send = async (method: 'PUT' | 'POST' | 'DELETE', path: string, body = Buffer.alloc(0)) => {
    const answer = await store.caller(host).call({ method, path: `/data${path}`, body });
    expect(answer.status).toBeLessThan(300);
    return answer;
  };
  await store.start();
  await vi.waitUntil(isArchived, { timeout: 60_000, interval: 200 });
  await send('PUT', '');
  await send('PUT', '/early', content);
  await send('PUT', '/deleted', content);
  await send('PUT', '/inline', Buffer.from('small'));
  const upload = /<UploadId>([^<]*)/.exec((await send('POST', '/parts?uploads')).body.toString())![1]!;
  const { headers } = await send('PUT', `/parts?partNumber=1&uploadId=${upload}`, content);
  const part = `<Part><PartNumber>1</PartNumber><ETag>${String(headers['etag'])}</ETag></Part>`;
  await send(
    'POST',
    `/parts?uploadId=${upload}`,
    Buffer.from(`<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`),
  );
  moment = new Date().toISOString();
  await s3dOutput(['admin', 'db', 'backup', backup], { cwd: host.folder });
  await store.process(host.name)!.kill('SIGTERM');
  cpSync(join(root, 'now'), join(root, 'stale'), { recursive: true });
  await store.start();
  await vi.waitUntil(isArchived, { timeout: 60_000, interval: 200 });
  await send('PUT', '/late', content);
  await send('DELETE', '/deleted');
  await store.process(host.name)!.kill('SIGTERM');
  cpSync(join(root, 'now'), join(root, 'saved'), { recursive: true });
}, 300_000);
beforeEach(reset);
afterEach(() => store.close());
afterAll(async () => {
  await store.close();
  rmSync(root, { recursive: true });
});

test('the replicas go on as they are if none is missing', async () => {
  remove('d', 'system');
  const identity = readFileSync(at('b/db/identity.json'));
  expect(await withKey(...disks('abc'))).toMatchObject({
    source: 'majority',
    content: 'whole',
    set_aside: [],
    warnings: [],
  });
  expect(readFileSync(at('b/db/identity.json'))).toEqual(identity);
});

test('a mere majority may be older copies, so it gets a new database, and the missing replica another disk', async () => {
  remove('a', 'system');
  expect(await withKey(...disks('bcd'))).toMatchObject({ source: 'replica', warnings: [] });
  expect(await recoveredKeys()).toEqual(all);
  expect((await loadConfig(config)).db.map(({ path }) => path)).toEqual(['d/db', 'b/db', 'c/db'].map(at));
  expect(await recover()).toMatchObject({ source: 'majority', set_aside: [], written: [] });
});

test('stale replicas lose to the archive, even as a majority', async () => {
  remove('a/db', 'b/db', 'c/db');
  for (const db of ['a/db', 'b/db']) cpSync(at(db).replace('/now/', '/stale/'), at(db), { recursive: true });
  expect(await recover()).toMatchObject({ source: 'archive', versions: 4, warnings: [] });
  expect(await recoveredKeys()).toEqual(all);
  expect(globSync(at('*/db.before-*/log'))).toHaveLength(2);
});

test('a majority that lacks what the disks were written under gets a new database, which deletes nothing', async () => {
  await advanceMark(60_000n);
  expect(await recover()).toMatchObject({ source: 'replica', warnings: [saying('an older copy')] });
  expect(await recoveredKeys()).toEqual(all);
});

test('a replica that another one knows to be stale is set aside', async () => {
  const folders = ['a/db', 'b/db', 'c/db'];
  const confirmations: { stale: string; term: number }[] = [];
  for (const witness of folders) {
    const { memory } = await PeerMemoryFile.open(at(witness), console);
    for (const [index, stale] of folders.entries()) {
      const { replicaId } = await loadIdentity(at(stale), index + 1);
      confirmations.push({ stale, term: new Map(memory.entries()).get(replicaId)?.term ?? 0 });
    }
  }
  // The elections decide which replica has heard from which since the copy was made.
  const { stale } = confirmations.sort((a, b) => b.term - a.term)[0]!;
  remove(stale);
  cpSync(at(stale).replace('/now/', '/stale/'), at(stale), { recursive: true });
  expect(await recover()).toMatchObject({ source: 'majority', set_aside: [saying(at(stale))] });
});

test('a majority goes on if its newest mark is only in its logs', async () => {
  await advanceMark(60_000n);
  await withNodes('a', async ([node]) => {
    const { lineage, point } = (await node!.mark())!;
    await appendToLogs(putRow(lineageKey, encode([1, lineage, [], [[0, point]]])));
  });
  expect(await recover()).toMatchObject({ source: 'majority', warnings: [] });
});

test.each([true, false])(
  'a backup without the setting leaves the archive as it is (on: %s)',
  async (isOn) => {
    writeFileSync(config, readFileSync(config, 'utf8').replace(/^disks = true/m, ''));
    await withNodes(isOn ? '' : 'abcd', async (nodes) => {
      for (const node of nodes)
        for (const shard of await node.scan({ limit: 1000 }))
          if (isArchiveId(shard.contentId)) await node.delete(shard);
    });
    expect(await recover('-backup', backup)).toMatchObject({ code: 0 });
    const values = await withReplica(at('a/db'), 1, ({ state }) => state.get('state', valuesRow.key));
    expect(decodeValues(values)).toEqual(isOn ? { 'archive.disks': true } : {});
  },
);

test('it says what to do about a disk that was removed after the restored moment', async () => {
  const loaded = await loadConfig(config);
  await saveDiskEntries(loaded, [{ ...entryOf(loaded, 'node', loaded.nodes[3]!), state: 'released' }]);
  expect(await recover('-to', moment)).toMatchObject({
    warnings: [saying('still has shard node 3')],
    steps: [saying('audit resume'), saying('node remove 3')],
  });
});

test('it says what tiers, replication and a migration need, and calls their content unchecked', async () => {
  const place = { remote: 'far', bucket: 'data' };
  await appendToLogs(
    tierRows.at('COLD').put({ ...place, name: 'COLD', prefix: '', createdMs: 1, isRecalled: false }),
    progressRow({ ...place, destination: 'copy' }).put({ epoch: 'e' }),
    migrationRows.at('data').put({
      ...place,
      ...{ id: 'm', bucketId: Buffer.of(1), phase: 'copy', step: 'versions', cursor: '', isPaused: false },
      ...{ revision: 0, startedMs: 0, versions: 0, bytes: 0, checked: 0, problems: 0, notes: [] },
      ...{ error: undefined, lifecycle: undefined, listed: undefined, ahead: undefined, pace: undefined },
      ...{ proof: undefined, left: undefined, sweep: undefined, swept: undefined },
    }),
  );
  remove('a/db', 'b/db');
  expect(await recover()).toMatchObject({
    content: 'unchecked',
    warnings: [saying('remote far must still have')],
    steps: [saying('tier take-over COLD'), saying('replication compare data'), saying('audit resume')],
  });
});

test("it warns that s3d won't start without a key of the state, although no object is under it", async () => {
  await appendToLogs(putRow(rowKey({ use: 'rest', id: 'old', fingerprint: Buffer.alloc(8) }), Buffer.of(0)));
  expect(await recover()).toMatchObject({ warnings: [saying("put back the encryption key 'old'")] });
});

test('it names the versions in Vault that the state needs', async () => {
  const key = { use: 'rest', id: 'main', fingerprint: Buffer.alloc(8) } as const;
  const row = { ...key, retiring: false, vaultKey: 's3d', probe: 'vault:v3:p' };
  await appendToLogs(putRow(rowKey(key), encodeRecord(1, row)));
  expect(await recover()).toMatchObject({ warnings: [saying("key 'main'"), saying("version 3 of 's3d'")] });
});

test("it warns if the config's external archive is out of reach", async () => {
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^\[archive\]/m, `$&\ntarget = "${at('e')}"`));
  remove('a/db', 'b/db');
  expect(await recover()).toMatchObject({ warnings: [saying('the external archive')] });
});

test('after a start with stale replicas, it takes the archive that has the writes which they lack', async () => {
  remove('a/db', 'b/db', 'c/db');
  for (const db of ['a/db', 'b/db', 'c/db'])
    cpSync(at(db).replace('/now/', '/stale/'), at(db), { recursive: true });
  await advanceMark(1n);
  // The second start gives them a higher term than the archive has.
  for (let start = 0; start < 2; start++) {
    await store.start();
    expect((await store.caller(host).call({ method: 'DELETE', path: '/data/inline' })).status).toBe(503);
    await store.process(host.name)!.kill('SIGTERM');
  }
  expect(await recover()).toMatchObject({ source: 'archive', warnings: [] });
  expect(await recoveredKeys()).toEqual(all);
}, 120_000);

test('an older copy that has run has the time of its data, and no archive is named that has no more', async () => {
  remove('a', 'b', 'c');
  for (const disk of ['a', 'b']) cpSync(at(disk).replace('/now/', '/stale/'), at(disk), { recursive: true });
  const startMs = Date.now();
  await store.start();
  await store.process(host.name)!.kill('SIGTERM');
  const { time, notes, warnings } = await recover();
  expect(Date.parse(String(time))).toBeLessThan(startMs);
  expect(notes).toContain(`will have the state of ${String(time)}`);
  expect(warnings).toContainEqual(saying('it lacks changes'));
  expect(notes).not.toContain('add -to');
}, 120_000);

test('it warns of an archive that ended long before the disks were last written', async () => {
  remove('a/db', 'b/db', 'c/db');
  await advanceMark(3_600_000n);
  for (const flags of [[], ['-to', 'latest']])
    expect(await run(...flags)).toMatchObject({ notes: saying('warning: this state is outdated') });
});

test('two disks at other mount points, whose shards have moved, serve at once', async () => {
  await withNodes('cd', async (nodes) => {
    for (const [from, shards] of (await Promise.all(nodes.map(shardsOf))).entries()) {
      for (const shard of shards) {
        await nodes[1 - from]!.put(shard, shard, (await nodes[from]!.get(shard)).body);
        await nodes[from]!.delete(shard);
      }
    }
  });
  writeFileSync(keyFile, (await loadConfig(config)).auth[0]!.secret_access_key);
  remove('a', 'b', 'system');
  renameSync(at('c'), at('e'));
  renameSync(at('d'), at('a'));
  expect(await withKey(...disks('ea'), '-base-path', at('elsewhere'))).toMatchObject({
    source: 'replica',
    unreadable: { count: 0 },
    missing_disks: [at('c'), at('b')],
    warnings: [saying('may hold a newer state')],
  });
  await store.start();
  for (const key of ['early', 'late', 'parts'])
    expect(
      (await store.caller(host).call({ method: 'GET', path: `/data/${key}` })).body.equals(content),
    ).toBe(true);
  expect(await recover()).toMatchObject({ error: 'refused', message: saying('stop s3d') });
}, 120_000);

test.each([
  ['backup', () => ['-backup', backup]],
  ['archive', () => ['-to', moment]],
])('a restore from the %s gives up the later state until the operator asks for it', async (source, flags) => {
  const { database } = await recover();
  expect(await recover(...flags())).toMatchObject({ source, unreadable: { count: 0 } });
  expect(await recover()).toMatchObject({ source: 'majority', notes: saying('of an earlier recovery') });
  expect(await recoveredKeys()).toEqual(earlier);
  remove('a/db', 'b/db', 'c/db');
  expect(await recover()).toMatchObject({ message: saying('an earlier recovery has replaced') });
  expect(await recover('-database', String(database))).toMatchObject({ source: 'replica' });
  expect(await recoveredKeys()).toEqual(all);
});

test('it can be repeated after a crash at each step, with one replica as the only source', async () => {
  onTestFinished(() => void (crash.stepsLeft = Infinity));
  let steps = 0;
  for (let isDone = false; !isDone; steps++) {
    reset();
    remove('a', 'b', 'd', 'system');
    crash.stepsLeft = steps;
    isDone = (await withKey(...disks('c')))['code'] === 0;
    crash.stepsLeft = Infinity;
    expect(await withKey(...disks('c')), `step ${steps}`).toMatchObject({ code: 0 });
    expect(await recoveredKeys()).toEqual(all);
    expect(globSync(at('**/*s3d-recovering'))).toEqual([]);
  }
  expect(steps).toBeGreaterThan(8);
}, 120_000);

test('it names the versions that lack shards, also in their parts', async () => {
  await deleteShards('abc');
  const first = ['early', 'late', 'parts'].map((key) => ({
    bucket: 'data',
    key,
    reason: saying('1 of the 2'),
  }));
  expect(await recover()).toMatchObject({ code: 0, content: 'unreadable', unreadable: { count: 3, first } });
  expect(readFileSync(globSync(at('system/data/unreadable-*'))[0]!, 'utf8').match(/\n/g)).toHaveLength(3);
});

test('with -read-shards, it names those whose shards are damaged', async () => {
  await withNodes('abc', async (nodes) => {
    for (const [i, node] of nodes.entries()) {
      const pieces: Uint8Array[] = [];
      for (const other of await shardsOf(node))
        pieces.push(...(await Array.fromAsync((await node.get(other)).body)));
      for (const file of globSync(at(`${'abc'[i]}/shards/log/*.*`))) {
        const bytes = readFileSync(file);
        for (const piece of pieces) if (bytes.includes(Buffer.from(piece))) bytes[bytes.indexOf(piece)]! ^= 1;
        writeFileSync(file, bytes);
      }
    }
  });
  expect(await recover('-read-shards')).toMatchObject({ unreadable: { count: 3 } });
});

test('it says which times can be restored, and that an archive lacks a disk', async () => {
  expect(await run()).toMatchObject({ notes: saying('can be restored: ') });
  remove('a', 'b', 'c');
  expect(await run()).toMatchObject({ notes: saying('need 2 disks, but only 1 of those') });
});

test('without agreement, nothing is left behind', async () => {
  remove('system', 'a/db', 'b/db');
  expect(await run(...disks('abcd'), '-secret-file', keyFile)).toMatchObject({
    message: saying('add -yes'),
    notes: saying('will have the state of'),
  });
  expect(existsSync(at('system'))).toBe(false);
  expect(readdirSync(at('c'))).toEqual(['db', 'shards']);
  expect(globSync(at('**/*s3d-recovering'))).toEqual([]);
});

test('it refuses a disk of another store, named or not, and a copy of a disk', async () => {
  cpSync(at('d'), at('e'), { recursive: true });
  expect(await recover(...disks('e'))).toMatchObject({ message: saying('both hold shard node 3') });
  await replaceStamp(new NodeFileSystem(), {
    directory: at('d/shards'),
    stamp: { clusterId: '0'.repeat(16), nodeId: 3 },
  });
  for (const names of ['abcd', 'abc'])
    expect(await recover(...disks(names))).toMatchObject({ message: saying('another store') });
});

test('it refuses a backup that neither the marks nor the shards confirm', async () => {
  await deleteShards('abcd');
  await withNodes('abcd', async (nodes) => {
    for (const node of nodes)
      await node.mark({ from: await node.mark(), to: { lineage: '1'.repeat(32), point: 1n } });
  });
  expect(await recover('-backup', backup)).toMatchObject({ message: saying('a backup of another store') });
});

test('it refuses a time that no archive has, a wrong secret, and disks without a recovery file', async () => {
  expect(await recover('-to', '2001-01-01T00:00Z')).toMatchObject({ message: saying('can be restored: ') });
  remove('system');
  writeFileSync(keyFile, 'wrong');
  expect(await withKey(...disks('ab'))).toMatchObject({ message: saying("doesn't open these disks") });
  remove('a/shards/recovery.sealed');
  expect(await withKey(...disks('a'))).toMatchObject({ message: saying('no recovery file') });
});

test.skipIf(process.getuid?.() !== 0)("root doesn't write into the folders of another user", async () => {
  chownSync(at('a/shards'), 1234, 1234);
  expect(await recover()).toMatchObject({ message: saying('run this as the user of s3d') });
});
