import { chmod, mkdir, mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LevelStore } from '../level/level_store.ts';
import { makePrivateDirectory } from './private_directory.ts';

let parent: string;
beforeEach(async () => {
  parent = await mkdtemp(join(tmpdir(), 's3d-private-'));
});
afterEach(() => rm(parent, { recursive: true }));

async function modeOf(path: string): Promise<string> {
  return ((await stat(path)).mode & 0o777).toString(8);
}

test('a new directory is private, and its parents are as usual', async () => {
  const path = join(parent, 'data', 'state');
  await makePrivateDirectory(path);
  expect(await modeOf(path)).toBe('700');
  await mkdir(join(parent, 'other'));
  expect(await modeOf(join(parent, 'data'))).toBe(await modeOf(join(parent, 'other')));
});

test('a directory that everybody could open is closed to other users; its group keeps its access', async () => {
  const path = join(parent, 'state');
  await mkdir(path);
  await chmod(path, 0o2755);
  await makePrivateDirectory(path);
  expect(await modeOf(path)).toBe('750');
  expect((await stat(path)).mode & 0o7000).toBe(0o2000);
});

test('LevelDB databases are in private directories, old ones too', async () => {
  const path = join(parent, 'level');
  await (await LevelStore.open(path)).close();
  expect(await modeOf(path)).toBe('700');
  await chmod(path, 0o755);
  await (await LevelStore.open(path)).close();
  expect(await modeOf(path)).toBe('750');
});
