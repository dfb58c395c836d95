import { mkdir, mkdtemp, readdir, readFile, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { DialectName } from '../../base/dialect/dialect.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { claimDirectory } from '../../shards/store/stamp.ts';
import { ensureClusterSecret } from '../certificates/cluster_secret.ts';
import { disksFilePath, readDiskEntries, releaseBarrier, type DiskEntry } from '../config/disks_file.ts';
import { loadConfig } from '../config/load.ts';
import { Settings } from '../config/settings.ts';
import { Shutdown } from '../process/shutdown.ts';
import { keepReleaseBarrier } from './release_barrier.ts';
import { barrierSetter, saveDiskEntries } from './save_entries.ts';
import { newestCopy, readStateCopy, saveStateCopy } from './state_copies.ts';

test('older releases refuse the disks file until the dialect is known to be aws, and no entry is lost', async () => {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-barrier-'));
  onTestFinished(() => rm(basePath, { recursive: true }));
  const config = await loadConfig('cluster.toml', { basePath });
  const run = async (name: DialectName | undefined): Promise<void> => {
    const shutdown = new Shutdown(logger);
    keepReleaseBarrier({ config, settings: new Settings(config), logger, shutdown }, { name });
    await shutdown.close(10_000);
  };
  const readAsOlder = async (): Promise<unknown> => JSON.parse(await readFile(disksFilePath(config), 'utf8'));
  const added: DiskEntry = {
    role: 'node',
    id: 9,
    host: '127.0.0.1',
    port: 20_009,
    path: '/mnt/e',
    beside: 1,
  };

  await run('aws');
  expect(await readdir(basePath)).toEqual([]);
  await run('minio');
  await saveDiskEntries(config, [added]);
  await run(undefined);
  await expect(readAsOlder()).rejects.toThrow(SyntaxError);
  expect(await readDiskEntries(config)).toEqual([added]);
  await run('aws');
  expect(await readAsOlder()).toEqual({ version: 1, entries: [added] });
});

test.each([true, false, undefined])(
  'a disks file that is removed after a turn with %s is not made again without its entries',
  async (isBarred) => {
    const basePath = await mkdtemp(join(tmpdir(), 's3d-barrier-'));
    onTestFinished(() => rm(basePath, { recursive: true }));
    const config = await loadConfig('cluster.toml', { basePath });
    const setBarrier = barrierSetter(config);
    if (isBarred !== true) await saveDiskEntries(config, []);
    await setBarrier(isBarred);
    await rm(disksFilePath(config));
    await expect(setBarrier(true)).rejects.toThrow('has been removed');
    expect(await readdir(basePath)).not.toContain('disks.json');
  },
);

test.each([
  ['is away', true],
  ['has come back since the start', false],
])('the barrier hides no newer copy on a disk that %s', async (_, isAway) => {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-barrier-'));
  onTestFinished(() => rm(basePath, { recursive: true }));
  const loaded = await loadConfig('cluster.toml', { basePath });
  const nodes = loaded.nodes.map((node) => ({ ...node, path: join(basePath, `disk${node.id}`) }));
  const cluster = { ...loaded.cluster, secret_file: join(basePath, 'secret') };
  const config = { ...loaded, nodes, cluster, disks: { ...loaded.disks, copy_state: true } };
  const { clusterId } = await ensureClusterSecret(cluster.secret_file);
  for (const { id, path } of nodes) {
    await mkdir(path);
    await claimDirectory(new NodeFileSystem(), { directory: path, expected: { clusterId, nodeId: id } });
  }
  const late = nodes[0]!;
  await saveDiskEntries(config, []);
  await saveStateCopy({ ...config, nodes: [late] }, { name: 'disks.json', text: 'newer' });

  if (isAway) await rename(late.path, `${late.path}-away`);
  await barrierSetter(config)(true);
  if (isAway) await rename(`${late.path}-away`, late.path);

  const copies = await Promise.all(nodes.map(({ path }) => readStateCopy(path, 'disks.json')));
  expect(newestCopy(copies)?.text).toBe(isAway ? 'newer' : `${releaseBarrier}newer`);
  expect(newestCopy(copies.slice(1))?.text[0]).toBe(releaseBarrier);
});
