import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { canMountDisks, Disk } from './disks.ts';

async function mountPoint(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 's3d-mount-'));
  onTestFinished(() => rm(path, { recursive: true }));
  return path;
}

async function diskWithOpenFile() {
  const disk = await Disk.mount(await mountPoint());
  onTestFinished(() => disk.close());
  const path = join(disk.path, 'file');
  await writeFile(path, 'content', { flush: true });
  const file = await open(path, 'r+');
  onTestFinished(() => file.close());
  return { disk, path, file };
}

describe.skipIf(!canMountDisks)('a disk for tests (needs root)', () => {
  it('vanishes while a file is open, returns with its content, and is replaced by an empty one', async () => {
    const { disk, path, file } = await diskWithOpenFile();
    await disk.vanish();
    expect(await readdir(disk.path)).toEqual([]);
    await expect(disk.hang()).rejects.toThrow('is not mounted');
    await disk.restore();
    await expect(file.write('x')).rejects.toMatchObject({ code: 'EIO' });
    expect(await readFile(path, 'utf8')).toBe('content');
    await disk.replace();
    expect(await readdir(disk.path)).toEqual(['lost+found']);
  });

  it('turns read-only, fails, and works again', async () => {
    const { disk, path, file } = await diskWithOpenFile();
    await disk.turnReadOnly();
    await expect(file.write('x')).rejects.toMatchObject({ code: 'EROFS' });
    expect(await readFile(path, 'utf8')).toBe('content');
    await disk.fail();
    await expect(readFile(path)).rejects.toMatchObject({ code: 'EIO' });
    await disk.restore();
    await writeFile(path, 'more');
  });

  it('keeps only what was synced when the power fails', async () => {
    const { disk } = await diskWithOpenFile();
    await writeFile(join(disk.path, 'unsynced'), 'content');
    await disk.cutPower();
    expect(await readFile(join(disk.path, 'file'), 'utf8')).toBe('content');
    expect(await readFile(join(disk.path, 'unsynced'), 'utf8').catch(() => '')).toBe('');
  });

  it('holds a write back while it hangs', async () => {
    const { disk, path, file } = await diskWithOpenFile();
    await disk.hang();
    const written = file.write('C');
    expect(await readFile(path, 'utf8')).toBe('content');
    await disk.resume();
    await written;
    expect(await readFile(path, 'utf8')).toBe('Content');
  });

  it('fills up and gets room again', async () => {
    const { disk, path } = await diskWithOpenFile();
    await disk.fill();
    await expect(writeFile(path, Buffer.alloc(1 << 20))).rejects.toMatchObject({ code: 'ENOSPC' });
    await disk.empty();
    await writeFile(path, Buffer.alloc(1 << 20));
  });

  it('is thawed and unmounted when its process is killed', async () => {
    const path = await mountPoint();
    const program = `
      import { Disk } from ${JSON.stringify(join(import.meta.dirname, 'disks.ts'))};
      await (await Disk.mount(process.argv[1])).hang();
      process.kill(process.pid, 'SIGKILL');`;
    const child = spawn(process.execPath, ['--input-type=module', '-e', program, path], { stdio: 'inherit' });
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    await vi.waitFor(async () => expect(await readdir(path)).toEqual([]), { timeout: 30_000 });
  });
});
