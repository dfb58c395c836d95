import { existsSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { codeText, usablePercent } from '../../../../backend/distributed/erasure/codec.ts';
import { NodeFileSystem } from '../../../../base/files/node_file_system.ts';
import { deviceWarnings } from '../../../../provision/plan/local_disks.ts';
import { defaultDbDisks, machineCode, machineTolerance } from '../../../../provision/plan/machine_choice.ts';
import type { LocalDisk } from '../../../../provision/plan/survey.ts';
import { loadIdentity } from '../../../../s3db/replica/replica_identity.ts';
import { openIdentity } from '../../../../server/certificates/cluster_identity.ts';
import { loadClusterSecret } from '../../../../server/certificates/cluster_secret.ts';
import { parseFlags } from '../../../../server/config/flags.ts';
import { loadConfig } from '../../../../server/config/load.ts';
import { openRecoveryFiles, readRecoveryFile } from '../../../../server/recovery_file/sealed_file.ts';
import { readStamp } from '../../../../shards/store/stamp.ts';
import { runInProcess } from '../../testing/run_in_process.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-init-'));
  for (const disk of 'abcdefgh') await mkdir(at(disk));
});
afterEach(() => rm(folder, { recursive: true }));

const at = (name: string): string => join(folder, name);
const everything = async (): Promise<string[]> => (await readdir(folder, { recursive: true })).toSorted();
/** Runs `s3d init`. `@` stands for the test's folder. */
const init = (args: string, home = '@home') =>
  runInProcess(
    `init -config ${home}/s3d.toml -base-path ${home}/data ${args}`
      .split(' ')
      .map((arg) => arg.replaceAll('@', `${folder}/`)),
  );
const config = (home = 'home') => loadConfig(at(`${home}/s3d.toml`));
const disk = (path: string, device: number): LocalDisk => ({ path, realPath: path, device });

test('four disks get a marked node each, and three of them a marked replica', async () => {
  const { stdout } = await init('-disks @a,@b,@c,@d -host 0.0.0.0 -json');
  expect(JSON.parse(stdout)).toMatchObject({
    rs: { data: 2, parity: 2 },
    survives: { disks_for_reads: 1, disks_for_writes: 1 },
    warnings: [expect.stringContaining(`${at('a')}, ${at('b')}, ${at('c')}, ${at('d')}`) as unknown],
  });
  const { nodes, db, cluster } = await config();
  const { clusterId } = await loadClusterSecret(cluster.secret_file);
  const marked = (path: string) => ({ path: at(path), host: '127.0.0.1', require_mark: true });
  expect(nodes).toMatchObject(['a/shards', 'b/shards', 'c/shards', 'd/shards'].map(marked));
  expect(db).toMatchObject(['a/db', 'b/db', 'c/db'].map(marked));
  for (const { id, path } of nodes)
    expect(await readStamp(new NodeFileSystem(), path)).toEqual({ clusterId, nodeId: id });
  for (const { id, path } of db)
    expect(await loadIdentity(path, id, { mint: false })).toMatchObject({ joinsOnly: undefined });
});

test('each disk has a recovery file, which the printed key and the secret access key open', async () => {
  const { stdout } = await init('-disks @a,@b -db-disks @a,@b,@c');
  const secrets = [/^Recovery key: (.*)/m.exec(stdout)?.[1], (await config()).auth[0]?.secret_access_key];
  const directories = ['a/shards', 'b/shards', 'c/db'];
  expect((await everything()).filter((path) => path.endsWith('.sealed'))).toEqual(
    directories.map((path) => `${path}/recovery.sealed`),
  );
  const files = (await Promise.all(directories.map((path) => readRecoveryFile(at(path))))).filter(
    (file) => file !== undefined,
  );
  for (const secret of secrets) {
    const { contents } = await openRecoveryFiles(files, `${secret}\n`);
    expect(contents.config.text).toBe(readFileSync(at('home/s3d.toml'), 'utf8'));
    expect(['certs', ...contents.files.map(({ path }) => path)].toSorted()).toEqual(
      (await readdir(at('home/data'), { recursive: true })).toSorted(),
    );
    for (const { path, text } of contents.files)
      expect(text).toBe(readFileSync(at(`home/data/${path}`), 'utf8'));
  }
});

test('-db-disks names the disks of the replicas, with or without shards', async () => {
  await symlink(at('d'), at('link'));
  await init('-disks @a,@b,@c,@d -db-disks @link,@e,@f');
  expect((await config()).db.map(({ path }) => path)).toEqual(['d/db', 'e/db', 'f/db'].map(at));
  expect(await readdir(at('e'))).toEqual(['db']);
});

test.each([8444, 8445, 8453, 8543, 9000])(
  'a store on port %i shares no port with one on 8443',
  async (other) => {
    await init('-disks @a,@b,@c');
    await init(`-disks @d,@e,@f -port ${other}`, '@other');
    const ports = [await config(), await config('other')].flatMap(({ port, db }) => [
      ...[port, port + 1000],
      ...db.flatMap((one) => [one.port, one.raft_port]),
    ]);
    expect(new Set(ports).size).toBe(16);
  },
);

test.each([
  ['-disks @a', 'if that disk is lost, all objects are lost'],
  ['-disks @a,@b', 'reads and writes stop'],
  ['-disks @a,@b -db-disks @a,@b,@c', 'Reads go on with any 1 disk lost, but writes stop'],
  ['-disks @a,@b,@c -code 2+1', 'but writes stop'],
  ['-disks @a,@b,@c -db-disks @d', '/d: if that disk fails, the store stops'],
  ['-disks @a,@b,@c,@d', '1 without a stop, 2 without a loss'],
  ['-disks @a,@b,@c,@d,@e,@f,@g -databases 5', 'any 2 disks lost, writes with any 2 disks'],
])('%s says what can be lost', async (args, sentence) => {
  expect((await init(args)).stdout).toContain(sentence);
});

test('the table in docs/deploy/machine.md is what init chooses', () => {
  const page = readFileSync(new URL('../../../../docs/deploy/machine.md', import.meta.url), 'utf8');
  const rows = [...page.matchAll(/^\| (\d+)(?: to (\d+)| or more)? \| (\d+\+\d+) \| (\d+)% \| (\d) \|/gm)];
  expect(rows).toHaveLength(8);
  for (const [row, least, most = least, ...documented] of rows) {
    for (const length of [least, most].map(Number)) {
      const disks = Array.from({ length }, (_, id) => disk(`/mnt/${id}`, id));
      const code = machineCode(disks);
      const { disksForWrites } = machineTolerance({ disks, code, dbDisks: defaultDbDisks(disks, undefined) });
      expect([codeText(code), usablePercent(code), disksForWrites].map(String), row).toEqual(documented);
    }
  }
});

test('only folders that fail together get a warning', () => {
  const disks = [disk('/mnt/a', -1), disk('/mnt/b', -2), disk('/mnt/c', -1)];
  expect(deviceWarnings(disks.slice(1), [folder])).toEqual([]);
  expect(deviceWarnings(disks, [folder])).toEqual([
    '/mnt/a, /mnt/c are on one file system and would be lost together',
  ]);
});

test.each([
  ['-disks @a,@b,@none', "none doesn't exist"],
  ['-disks @a,@b,@a/', 'given twice'],
  ['-disks @a,@b,@link', 'given twice'],
  ['-disks @a,@b,@file', 'is no folder'],
  ['-disks @a,@b,/dev/null', 'at which a disk is mounted'],
  ['-disks @a,@b,@h', 'holds a store already'],
  ['-disks @a,@b,@c -db-disks @a,@b,@h', 'holds a store already'],
  ['-disks @a,@b,@c -db-disks @a,@link,@c', 'given twice'],
  ['-disks @a,@b,@c -db-disks @a -databases 3', 'either -db-disks or -databases'],
  ['-disks @a,@b,@c -databases 5', '5 databases need 5 disks'],
  ['-disks @a,@b,@c -code 2+2', 'needs 4 disks'],
  ['-disks @a,@b,@c -code 3+0', 'has no parity'],
  ['-disks @a,@b,@c -config @link/s3d.toml', 'would be lost with the disk'],
  ['-disks @a,@b,@c -base-path @b/data', 'would be lost with the disk'],
  ['-disks @a,@b,@c -base-path @h', 'exists already'],
  ['-disks @a,@b,@c -backend filesystem', 'needs the distributed backend'],
  ['-disks @a,@b,@c -zone x=a', '-zone needs -hosts'],
  ['-db-disks @a', '-db-disks needs -disks'],
  ['-code 2+2', '-code needs -hosts or -disks'],
])('%s is refused, and nothing is made', async (args, reason) => {
  await symlink(at('a'), at('link'));
  await writeFile(at('file'), '');
  await mkdir(at('h/shards'));
  const before = await everything();
  const { code, stderr } = await init(args);
  expect([code, stderr]).toEqual([78, expect.stringContaining(reason)]);
  expect(await everything()).toEqual(before);
});

test('a failure at the last disk leaves the others and an empty base path as they were', async () => {
  // The disk's path is valid, but that of a folder on it is too long.
  let deep = at('d');
  while (deep.length < 4092) deep = join(deep, 'x'.repeat(Math.min(200, 4093 - deep.length)));
  await mkdir(deep, { recursive: true });
  const before = await everything();
  const { code, stderr } = await init(`-disks @a,@b,${deep} -base-path @e`);
  expect([code, stderr]).toEqual([78, expect.stringContaining("can't be made (ENAMETOOLONG)")]);
  expect(await everything()).toEqual(before);
});

test('a start makes no new secret for disks that were marked with a lost one', async () => {
  await init('-disks @a,@b,@c');
  await rm(at('home/data'), { recursive: true });
  await expect(openIdentity(parseFlags([], {}), await config(), { make: true })).rejects.toThrow(
    'restore it from your copy',
  );
  expect(existsSync(at('home/data'))).toBe(false);
});
