import { randomBytes, randomFillSync } from 'node:crypto';
import { mkdtemp, readdir, readFile, readlink, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { bufferPool } from '../bytes/buffer_pool.ts';
import { NodeFileSystem } from './node_file_system.ts';

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-files-'));
});

afterEach(() => rm(directory, { recursive: true }));

it.each([1, 3, 5000])('writes %d pieces durably, one behind the other', async (count) => {
  const path = join(directory, 'file');
  const file = await new NodeFileSystem().open(path, 'create');
  const pieces = Array.from({ length: count }, (_, i) => Buffer.from(`piece ${i};`));
  await file.write([Buffer.from('before')], 0);
  await file.writeDurably(pieces, 3);
  await file.writeDurably([Buffer.from('B')], 0);
  expect(await readFile(path, 'utf8')).toBe(`Bef${Buffer.concat(pieces).toString()}`);
  await file.close();
});

it.runIf(process.platform === 'linux')(
  'has the system sync what it writes durably, in one call (needs Linux)',
  async () => {
    const path = join(directory, 'file');
    const file = await new NodeFileSystem().open(path, 'create');
    await file.writeDurably([Buffer.from('x')], 0);
    const flags = await flagsOfDescriptors(path);
    await file.close();
    const synced = 0o10000;
    expect(flags.filter((each) => (each & synced) !== 0)).toHaveLength(1);
    expect(await flagsOfDescriptors(path)).toEqual([]);
  },
);

/** Returns the flags of all descriptors that this process has open on the file. */
async function flagsOfDescriptors(path: string): Promise<number[]> {
  const flags: number[] = [];
  for (const descriptor of await readdir('/proc/self/fd')) {
    // The descriptor that listed the directory is closed by now.
    const target = await readlink(`/proc/self/fd/${descriptor}`).catch(() => undefined);
    if (target !== path) continue;
    const info = await readFile(`/proc/self/fdinfo/${descriptor}`, 'utf8');
    flags.push(Number.parseInt(/^flags:\s+(\d+)$/m.exec(info)?.[1] ?? '', 8));
  }
  return flags;
}

it('mixes direct writes with others, and reads all of them meanwhile', async () => {
  const path = join(directory, 'file');
  const file = await new NodeFileSystem().open(path, 'create');
  const ends = [
    64,
    256 * 1024,
    512 * 1024,
    512 * 1024 + 5000,
    3 << 20,
    (3 << 20) + 1,
    4 << 20,
    (5 << 20) + 7,
  ];
  const bytes = randomBytes(ends.at(-1)!);
  const expectUpTo = async (end: number): Promise<void> => {
    const read = Buffer.alloc(end);
    await file.read(read, 0);
    expect(read.equals(bytes.subarray(0, end))).toBe(true);
  };
  let at = 0;
  for (const end of ends) {
    const pieces = [bytes.subarray(at, at + 1), bytes.subarray(at + 1, end)];
    await Promise.all([file.writeDurably(pieces, at), expectUpTo(at)]);
    expect(await file.size()).toBe(end);
    await expectUpTo(end);
    at = end;
  }
  await file.close();
});

it('writes buffers of the pool directly, whether their place in the file is aligned or not', async () => {
  const path = join(directory, 'file');
  const file = await new NodeFileSystem().open(path, 'create');
  const block = 256 * 1024;
  const lengths = [96, 4000, block, block + 7, 4089, block, 1, block, 4095];
  const pieces = lengths.map((length) => randomFillSync(bufferPool.take(length)));
  await file.writeDurably(pieces.slice(0, 1), 0);
  await file.writeDurably(pieces.slice(1), 96);
  await file.close();
  expect((await readFile(path)).equals(Buffer.concat(pieces))).toBe(true);
});
