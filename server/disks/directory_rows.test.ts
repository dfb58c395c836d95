import { stat } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { Shutdown } from '../process/shutdown.ts';
import { publishDirectories } from './directory_rows.ts';
import type { OwnDisks } from './own_disks.ts';

vi.mock('node:fs/promises');
vi.mock('../version.ts', () => ({ readVersion: async () => '1.0.0' }));
vi.mock('../../base/files/free_space.ts', () => ({ diskOf: async () => ({ sizeBytes: 1, freeBytes: 1 }) }));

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
