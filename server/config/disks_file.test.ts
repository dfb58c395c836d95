import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { saveDiskEntries } from '../disks/save_entries.ts';
import type { Config } from './config.ts';
import { databaseKeys } from './discovery.ts';
import { disksFilePath, entryOf, readDiskEntries, withDiskEntries, type DiskEntry } from './disks_file.ts';
import { parseFlags } from './flags.ts';
import { loadConfig } from './load.ts';
import { chooseRoles, hostOf } from './roles.ts';

const added: DiskEntry = { role: 'node', id: 9, host: '127.0.0.1', port: 20_009, path: '/mnt/e', beside: 1 };
const replica: DiskEntry = { ...added, role: 'db', port: 20_010, raft_port: 20_011, path: '/mnt/f' };
const ids = (members: readonly { id: number }[]): number[] => members.map(({ id }) => id);

async function loader(): Promise<(port?: number) => Promise<Config>> {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-disks-file-'));
  onTestFinished(() => rm(basePath, { recursive: true }));
  return (port) => loadConfig('cluster.toml', { basePath, port });
}

test('entries that are saved at once add, move and release directories', async () => {
  const load = await loader();
  const config = await load();
  const entries: DiskEntry[] = [
    added,
    ...config.db.slice(0, 1).map((db) => entryOf(config, 'db', { ...db, path: '/mnt/db' })),
    { role: 'node', id: 1, host: '127.0.0.1', port: 1, path: '/mnt/a', state: 'released' },
  ];
  await Promise.all(entries.map((entry) => saveDiskEntries(config, [entry])));
  const after = await load();
  expect(ids(after.nodes)).toEqual([0, 2, 3, 4, 9]);
  expect(after.nodes.at(-1)).toMatchObject({ path: '/mnt/e', require_mark: true });
  expect(after.db[0]).toEqual({
    ...config.db[0],
    path: '/mnt/db',
    require_mark: true,
    mark_is_implied: true,
  });
  expect(withDiskEntries(after, entries)).toEqual(after);
});

test('a copy of base_path has its own directories', async () => {
  const [original, loadCopy] = [await (await loader())(), await loader()];
  await saveDiskEntries(original, [{ ...added, path: join(original.base_path, 'e') }]);
  await copyFile(disksFilePath(original), disksFilePath(await loadCopy()));
  const copy = await loadCopy();
  expect(copy.nodes.at(-1)?.path).toBe(join(copy.base_path, 'e'));
});

test('-port moves the ports of an added replica like the others', async () => {
  const load = await loader();
  const config = await load();
  await saveDiskEntries(config, [replica]);
  const moved = await load(config.port + 5);
  expect(moved.db.at(-1)).toMatchObject({ port: 20_015, raft_port: 20_016 });
  expect(moved.db.slice(-1).map((db) => entryOf(moved, 'db', db))).toEqual([replica]);
});

test('the config may list an added disk, but not give its ID to another', async () => {
  const config = await (await loader())();
  const listing = (path: string): Config => ({
    ...config,
    nodes: [...config.nodes, { id: 9, host: '127.0.0.1', port: 20_009, path }],
  });
  expect(withDiskEntries(listing('/mnt/e'), [added]).nodes).toHaveLength(6);
  expect(() => withDiskEntries(listing('/mnt/x'), [added])).toThrow('choose another id');
});

test('an entry with which s3d could not start is not saved', async () => {
  const config = await (await loader())();
  await expect(saveDiskEntries(config, [added, { ...replica, port: added.port }])).rejects.toThrow(
    'own port',
  );
  expect(await readDiskEntries(config)).toEqual([]);
});

test.each(['', '{"version":2,"entries":[]}'])('the file %j is refused, not ignored', async (text) => {
  const load = await loader();
  await writeFile(disksFilePath(await load()), text);
  await expect(load()).rejects.toThrow('disks.json is damaged, or from a later version');
});

test.each(['-node 1', '-node-host 10.0.0.1'])(
  '%s runs what was added to it, and keeps its replica',
  async (argv) => {
    const cluster = await (await loader())();
    const spread = <T extends { id: number }>(one: T): T => ({ ...one, host: `10.0.0.${one.id}` });
    const listed = { ...cluster, nodes: cluster.nodes.map(spread), db: cluster.db.map(spread) };
    const config = withDiskEntries(listed, [added, replica]);
    const roles = chooseRoles(parseFlags(argv.split(' '), {}), config);
    expect([ids(roles.nodes), ids(roles.dbs), hostOf(roles, config)]).toEqual([[1, 9], [1, 9], '10.0.0.1']);
    expect(ids(chooseRoles(parseFlags(['-node', '2'], {}), config).nodes)).toEqual([2]);
  },
);

test('a host with seeds keeps the key of the database when its last [[db]] is released', async () => {
  const { base_path: basePath } = await (await loader())();
  const text = `${await readFile('cluster.toml', 'utf8')}\n[discovery]\nseeds = ["127.0.0.1:1"]\n`;
  const config = await loadConfig('cluster.toml', { basePath, text });
  const diskEntries = config.db.map((db): DiskEntry => ({ ...entryOf(config, 'db', db), state: 'released' }));
  const restarted = await loadConfig('cluster.toml', { basePath, text, diskEntries });
  expect(databaseKeys(restarted)).toEqual(databaseKeys(config));
  expect(databaseKeys({ ...config, db: [] })).toEqual(databaseKeys(config));
});
