import { cp, mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { birthIds, directoryIds } from './directory_ids.ts';

test('a directory that has failed is asked again', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-ids-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const ids = directoryIds([join(folder, 'disk')]);
  expect(await ids()).toEqual([]);
  await mkdir(join(folder, 'disk'));
  expect(await ids()).toHaveLength(1);
});

test('the ID by birth survives a rename, but no copy', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-ids-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const idsAt = (name: string) => birthIds()({ disk: join(folder, name, 'fs') });
  await mkdir(join(folder, 'a', 'fs'), { recursive: true });
  const before = await idsAt('a');
  await rename(join(folder, 'a'), join(folder, 'b'));
  await cp(join(folder, 'b'), join(folder, 'c'), { recursive: true, preserveTimestamps: true });
  expect([await idsAt('a'), await idsAt('b')]).toEqual([{}, before]);
  expect(await idsAt('c')).not.toEqual(before);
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
