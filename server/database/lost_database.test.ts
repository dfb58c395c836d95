import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ProcessContext } from '../process/context.ts';
import { reasonToRecover } from './lost_database.ts';

test.each([
  ['a new store', true, [], false],
  ['a used store with an archive', true, ['lineage.json'], true],
  ['a used store with recovery files', false, ['lineage.json', 'recovery.json'], true],
  ['a used store with neither', false, ['lineage.json'], false],
])('whether %s refuses an empty database', async (_, disks, files, refuses) => {
  const path = await mkdtemp(join(tmpdir(), 's3d-lost-'));
  onTestFinished(() => rm(path, { recursive: true }));
  for (const file of files) await writeFile(join(path, file), '');
  const context = { config: { base_path: path, archive: { disks } }, roles: { nodes: [{ path }] } };
  expect((await reasonToRecover(context as unknown as ProcessContext)) !== undefined).toBe(refuses);
});

test.each([
  [['unreadable'], true],
  [['unmounted', 'unmounted', 'new', 'new', 'new'], true],
  [['unreadable', 'new'], true],
  [['unreadable', 'new', 'new', 'new'], false],
])('whether the disks %j of a store with K = 2 refuse an empty database', async (kinds, refuses) => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-lost-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await symlink('unreadable', join(folder, 'unreadable'));
  await mkdir(join(folder, 'new'));
  await writeFile(join(folder, 'new/stamp.json'), '');
  const nodes = kinds.map((kind) => ({ path: join(folder, kind), require_mark: kind !== 'unreadable' }));
  const context = { config: { archive: { disks: true }, rs: { data: 2 } }, roles: { nodes } };
  expect((await reasonToRecover(context as unknown as ProcessContext)) !== undefined).toBe(refuses);
});
