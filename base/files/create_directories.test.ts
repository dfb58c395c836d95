import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { createDirectories } from './create_directories.ts';

describe('createDirectories', () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-directories-'));
  });
  afterEach(async () => {
    await rm(directory, { recursive: true });
  });

  test('creates what is missing and returns the first directory that it created', async () => {
    const path = join(directory, 'a/b/c');
    expect(await createDirectories(path, 0o700)).toBe(join(directory, 'a'));
    expect((await stat(path)).mode & 0o777).toBe(0o700);
    expect(await createDirectories(path)).toBeUndefined();
    expect(await createDirectories(`${path}/d/`)).toBe(`${path}/d/`);
  });

  test('works for several callers at once', async () => {
    const path = join(directory, 'a/b/c');
    await Promise.all(Array.from({ length: 8 }, () => createDirectories(path)));
    expect((await stat(path)).isDirectory()).toBe(true);
  });

  test('refuses a path through a file, and one that is a file', async () => {
    const file = join(directory, 'file');
    await writeFile(file, '');
    await expect(createDirectories(file)).rejects.toMatchObject({ code: 'EEXIST' });
    await expect(createDirectories(join(file, 'a'))).rejects.toMatchObject({ code: 'ENOTDIR' });
  });

  test.runIf(process.platform === 'linux')('ends where the system creates no directory', async () => {
    await expect(createDirectories('/proc/s3d/data')).rejects.toMatchObject({ code: 'ENOENT' });
  });
});
