import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { PowerLoss } from '../files/testing/power_loss.ts';
import { copyLevel, openRebuilt, RebuildSpaceError } from './level_rebuild.ts';
import { isWrittenSafely, LevelStore } from './level_store.ts';
import { LevelPowerLoss } from './testing/level_power_loss.ts';
import { forgetWriter } from './testing/plain_level.ts';

const row = new Uint8Array(Buffer.from('row'));
let parent: string;
let directory: string;

beforeEach(async () => {
  parent = await mkdtemp(join(tmpdir(), 's3d-power-'));
  directory = join(parent, 'state');
  const store = await LevelStore.open(directory);
  await store.batch([{ type: 'put', key: row, value: row }]);
  await store.close();
  await forgetWriter(directory);
});
afterEach(() => rm(parent, { recursive: true }));

/** Expects the row in the Level that a power loss left. */
async function expectRow(left: string): Promise<void> {
  const store = await openRebuilt(left, LevelStore.open.bind(LevelStore));
  expect(await store.keys().all()).toHaveLength(1);
  await store.close();
}

it('a power loss leaves the new Level in its place once the old one is removed', async () => {
  const left = join(parent, 'left');
  const loss = await PowerLoss.watch(parent, { losesContents: false });
  const store = await openRebuilt(directory, async (place) => {
    await loss.copy(left);
    return LevelStore.open(place);
  }).finally(() => loss.stop());
  await store.close();
  // The old Level is removed after this moment, and its removal may be durable before anything else.
  await rm(join(left, 'state.old'), { recursive: true, force: true });
  expect(await isWrittenSafely(join(left, 'state'))).toBe(true);
  await expectRow(join(left, 'state'));
});

it('a power loss takes no row of a copy that was made', async () => {
  const [copy, left] = [join(parent, 'copy'), join(parent, 'left')];
  await mkdir(copy);
  const loss = new LevelPowerLoss();
  await copyLevel(directory, copy).finally(() => loss.stop());
  await loss.copy(copy, left);
  await expectRow(left);
});

it('a power loss does not undo the return of the old Level to its place, where an older version looks for it', async () => {
  await rename(directory, `${directory}.old`);
  const left = join(parent, 'left');
  const loss = await PowerLoss.watch(parent, { losesContents: false });
  const freeBytes = (): Promise<number> => Promise.resolve(0);
  const opening = openRebuilt(directory, LevelStore.open.bind(LevelStore), { freeBytes });
  await expect(opening).rejects.toThrow(RebuildSpaceError);
  await loss.copy(left);
  loss.stop();
  expect(await readdir(left)).toContain('state');
  await expectRow(join(left, 'state'));
});
