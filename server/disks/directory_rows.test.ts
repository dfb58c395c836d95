import { stat } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { Shutdown } from '../process/shutdown.ts';
import { publishDirectories, readDirectories } from './directory_rows.ts';
import type { OwnDisks } from './own_disks.ts';

vi.mock('node:fs/promises');
vi.mock('../version.ts', () => ({ readVersion: async () => '1.0.0' }));
vi.mock('../../base/files/free_space.ts', () => ({ diskOf: async () => ({ sizeBytes: 1, freeBytes: 1 }) }));

test.each([
  ['/mnt/a/secrets', '/etc/s3d.toml', true],
  ['/mnt/a', '/mnt/a/s3d.toml', undefined],
  ['/var/lib/s3d', '/etc/s3d.toml', undefined],
])('with base_path %s and the config %s, a start needs the data disk: %s', async (base, file, isNeeded) => {
  vi.mocked(stat).mockImplementation((async (path: string) => ({
    dev: path.startsWith('/mnt/a') ? 2 : 1,
  })) as typeof stat);
  const directories = [{ role: 'node', id: 0, host: 'a', path: '/mnt/a/shards' }];
  const disks = { directories, failed: [], onChange: () => undefined } as unknown as OwnDisks;
  const [shutdown, state] = [new Shutdown(logger), new MemoryState()];
  onTestFinished(async () => {
    await shutdown.close(1000);
  });
  publishDirectories({ shutdown, logger }, { state, disks, config: { base_path: base, file } });
  await expect.poll(async () => (await readDirectories(state))[0]?.device).toBe(2);
  expect((await readDirectories(state))[0]?.hasBasePath).toBe(isNeeded);
  vi.mocked(stat).mockReset();
});

test('a disk that hangs holds one thread, and does not delay the end', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  vi.mocked(stat).mockReturnValue(Promise.withResolvers<never>().promise);
  const directories = [{ role: 'node', id: 0, host: 'a', path: '/mnt/a' }];
  const disks = { directories, failed: [], onChange: () => undefined } as unknown as OwnDisks;
  const shutdown = new Shutdown(logger);
  publishDirectories({ shutdown, logger }, { state: new MemoryState(), disks });
  await vi.advanceTimersByTimeAsync(60_000);
  expect(stat).toHaveBeenCalledTimes(1);
  expect(await shutdown.close(1000)).toBe(true);
});
