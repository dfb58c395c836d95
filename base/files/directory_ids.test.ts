import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { directoryIds } from './directory_ids.ts';

test('a directory that has failed is asked again', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-ids-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const ids = directoryIds([join(folder, 'disk')]);
  expect(await ids()).toEqual([]);
  await mkdir(join(folder, 'disk'));
  expect(await ids()).toHaveLength(1);
});

test('a directory that is late or replaced counts, although another has answered', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-ids-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [early, late] = [join(folder, 'early'), join(folder, 'late')];
  await mkdir(early);
  const ids = directoryIds([early, late]);
  expect(await ids()).toHaveLength(1);
  await rename(early, late);
  await mkdir(early);
  await expect.poll(ids).toEqual(await directoryIds([early, late])());
});
