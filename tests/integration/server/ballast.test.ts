import { execFileSync } from 'node:child_process';
import { appendFile, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { LocalState } from '../../../backend/filesystem/local_state.ts';
import { Ballast } from '../../../server/process/ballast.ts';

const mebibyte = 1024 * 1024;
const sizes = { ballastBytes: 32 * mebibyte, roomyBytes: 64 * mebibyte };
const key = Buffer.from('key');

test('a store on a disk without a free byte can be opened and read again', async ({ skip }) => {
  const disk = await mkdtemp(join(tmpdir(), 's3d-ballast-'));
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=96m', 'tmpfs', disk], { stdio: 'pipe' });
  } catch {
    await rm(disk, { recursive: true });
    skip('a file system cannot be mounted here');
  }
  const warnings: string[] = [];
  const logger = {
    debug: () => undefined,
    info: () => undefined,
    warn: (_fields: object, message: string) => void warnings.push(message),
    error: () => undefined,
  };
  try {
    const directory = join(disk, 'state');
    const state = await LocalState.open(directory);
    await state.set('objects', key, Buffer.from('value'));
    await state.close();
    const ballast = new Ballast(() => [disk, join(disk, 'missing')], logger, sizes);
    await ballast.create();
    await ballast.drop();
    expect(await readdir(disk)).toEqual(['ballast', 'state']);

    const fill = async (): Promise<void> => {
      for (const bytes of [mebibyte, 4096]) {
        for (;;) await appendFile(join(disk, 'other'), Buffer.alloc(bytes));
      }
    };
    await expect(fill()).rejects.toThrow('ENOSPC');
    await expect(async () => {
      for (;;) await appendFile(join(disk, 'other'), Buffer.alloc(4096));
    }).rejects.toThrow('ENOSPC');
    await expect(LocalState.open(directory)).rejects.toThrow();

    await ballast.drop();
    expect(warnings).toEqual([expect.stringContaining('the disk is full')]);
    const again = await LocalState.open(directory);
    expect(Buffer.from((await again.get('objects', key))!).toString()).toBe('value');
    await again.close();
    // The file comes back only when there is much free space.
    await ballast.create();
    expect(await readdir(disk)).toEqual(['other', 'state']);
    await rm(join(disk, 'other'));
    await ballast.create();
    expect(await readdir(disk)).toEqual(['ballast', 'state']);
  } finally {
    execFileSync('umount', [disk]);
    await rm(disk, { recursive: true });
  }
});
