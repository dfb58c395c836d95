import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { fileOfStore, nameOfStore, readNode, readReplica, surveyFolder } from './survey.ts';

let disk: string;
beforeEach(async () => {
  disk = await mkdtemp(join(tmpdir(), 's3d-survey-'));
});
afterEach(() => rm(disk, { recursive: true }));

test('a new file system is empty, and a missing folder is not there', async () => {
  await mkdir(join(disk, 'lost+found'));
  expect(await surveyFolder(disk)).toMatchObject({ names: [] });
  expect(await surveyFolder(join(disk, 'none'))).toBeUndefined();
  expect(await readNode(disk)).toBeUndefined();
});

test('a folder or mark that cannot be read never passes for a missing one', async () => {
  await symlink('shards', join(disk, 'shards'));
  await expect(surveyFolder(join(disk, 'shards'))).rejects.toThrow('ELOOP');
  await expect(fileOfStore(disk)).rejects.toThrow('ELOOP');
  for (const name of ['stamp.json', 'identity.json']) await writeFile(join(disk, name), '{');
  await expect(readNode(disk)).rejects.toMatchObject({ name: 'StampDamagedError' });
  await expect(readReplica(disk)).rejects.toThrow('identity.json is damaged');
});

test("an object of MinIO can have the name of a store's file, but is no such file", async () => {
  await mkdir(join(disk, 'db/identity.json'), { recursive: true });
  const listing = await surveyFolder(disk);
  expect([listing && nameOfStore(listing), await fileOfStore(disk)]).toEqual(['db', undefined]);
  await writeFile(join(disk, 'cluster.toml'), '');
  expect(await fileOfStore(disk)).toBe('cluster.toml');
});
