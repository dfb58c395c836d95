import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { DialectName } from '../../base/dialect/dialect.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { disksFilePath, readDiskEntries, type DiskEntry } from '../config/disks_file.ts';
import { loadConfig } from '../config/load.ts';
import { Settings } from '../config/settings.ts';
import { Shutdown } from '../process/shutdown.ts';
import { keepReleaseBarrier } from './release_barrier.ts';
import { barrierSetter, saveDiskEntries } from './save_entries.ts';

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
