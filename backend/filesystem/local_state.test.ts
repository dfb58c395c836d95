import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LevelStore } from '../../base/level/level_store.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { addDamagedTable } from '../../s3db/testing/large_damage.ts';
import { openAuditedBackend } from './filesystem_backend.ts';
import { LocalState } from './local_state.ts';

test('serves metadata with a damaged table, but never says that it is checked', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-state-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const key = Buffer.from('key');
  const whole = await LocalState.open(directory);
  await whole.set('objects', key, key);
  expect(await whole.isChecked()).toBe(true);
  await whole.close();
  await addDamagedTable(directory);
  for (const start of ['first', 'second']) {
    const logger = { info: vi.fn(), error: vi.fn() };
    const state = await LocalState.open(directory, { logger });
    expect(await state.isChecked(), start).toBe(false);
    expect(logger.error.mock.calls).toEqual([[expect.anything(), expect.stringContaining('is damaged')]]);
    expect(await state.exists('objects', key)).toBe(true);
    // This gives the damage valid checksums.
    await state.compact(async () => true);
    await state.close();
  }
});

test('the backend compacts a deleted range by itself', async () => {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-state-'));
  const compact = vi.spyOn(LevelStore.prototype, 'compact');
  const { engine, state } = await openAuditedBackend({ basePath, region: 'test', logger: quietLogger });
  onTestFinished(async () => {
    compact.mockRestore();
    await engine.close();
    await rm(basePath, { recursive: true });
  });
  const keys = Array.from({ length: 3000 }, (_, row) => Buffer.from(`queue/${row}`));
  await state.batch({
    conditions: [],
    operations: keys.map((key) => ({ type: 'delete', table: 'state', key })),
  });
  await expect.poll(() => compact.mock.settledResults).toEqual([{ type: 'fulfilled', value: undefined }]);
});
