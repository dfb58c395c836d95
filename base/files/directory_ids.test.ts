import { mkdir, mkdtemp, rm } from 'node:fs/promises';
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
