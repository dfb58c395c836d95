import { existsSync, readdirSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LocalState } from '../local_state.ts';
import { HeldDirectory } from './held_directory.ts';
import { MadeDirectories } from './made_directories.ts';
import { TreeFiles } from './tree_files.ts';

const descriptors = '/proc/self/fd';

describe('the files of a tree', () => {
  let base: string;
  let state: LocalState;
  let files: TreeFiles;

  beforeEach(async () => {
    base = await mkdtemp(join(tmpdir(), 's3d-tree-files-'));
    await mkdir(join(base, 'tree', '.s3d', 'tmp'), { recursive: true });
    state = await LocalState.open(join(base, 'state'));
    files = new TreeFiles(await HeldDirectory.open(join(base, 'tree')), new MadeDirectories(state, 'b'));
  });
  afterEach(async () => {
    await files.close();
    await rm(base, { recursive: true });
  });

  async function place(key: string): Promise<unknown> {
    await writeFile(join(base, 'tree', '.s3d', 'tmp', 'staged'), key);
    const nothing = (): Promise<void> => Promise.resolve();
    return files.place('staged', key, { remember: nothing, check: nothing });
  }

  it.skipIf(!existsSync(descriptors))(
    'leave no directory open where the state fails (needs /proc)',
    async () => {
      await place('there/k');
      await state.close();
      const before = readdirSync(descriptors).length;
      for (let i = 0; i < 5; i++) await expect(place(`new-${i}/below/k`)).rejects.toThrow();
      expect(readdirSync(descriptors).length).toBe(before);
      await place('there/k');
      expect(await readFile(join(base, 'tree', 'there', 'k'), 'utf8')).toBe('there/k');
    },
  );
});
