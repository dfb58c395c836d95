import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { mkdtemp, readdir, readFile, rename, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { ContentDamagedError, type Locator } from '../data_store.ts';
import { DiskSpace } from './disk_space.ts';
import { DiskStatus } from './disk_status.ts';
import { ContentFiles, FileDataStore } from './file_data_store.ts';

const run = promisify(execFile);
const blockBytes = 4096;
let directory: string;
let data: FileDataStore;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-files-'));
  data = await FileDataStore.open(directory, { blockBytes });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await data.close();
  await rm(directory, { recursive: true });
});

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

async function write(
  content: Uint8Array,
  id: Uint8Array = new Uint8Array(randomBytes(32)),
): Promise<Locator> {
  return (await data.write(id, once(content), {})).locator;
}

async function read(locator: Locator): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of await data.read(locator)) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function contentFiles(): Promise<string[]> {
  const all = await readdir(directory, { recursive: true });
  return all.filter((name) => /[0-9a-f]{64}-\d+$/.test(name)).map((name) => join(directory, name));
}

/** Lets the next call of a function of `node:fs` fail. */
function failOnce(name: 'write' | 'fsync' | 'fdatasync', code: string): void {
  vi.spyOn(fs, name).mockImplementationOnce((...args: unknown[]) => {
    (args.at(-1) as (error: Error) => void)(Object.assign(new Error(code), { code }));
  });
}

describe('FileDataStore', () => {
  it('never gives a byte of a block that was flipped anywhere', async () => {
    const content = randomBytes(blockBytes * 2 + 100);
    const locator = await write(content);
    const [path] = await contentFiles();
    const whole = await readFile(path!);
    expect(whole.length).toBe(content.length + 12);
    for (let at = 0; at < whole.length; at += 53) {
      const flipped = Buffer.from(whole);
      flipped[at]! ^= 1 << (at % 8);
      await writeFile(path!, flipped);
      await expect(read(locator)).rejects.toBeInstanceOf(ContentDamagedError);
    }
    await writeFile(path!, whole);
    expect((await read(locator)).equals(content)).toBe(true);
  });

  it('gives what is before a damaged block, and then fails', async () => {
    const content = randomBytes(blockBytes * 3);
    const locator = await write(content);
    const [path] = await contentFiles();
    const damaged = await readFile(path!);
    damaged[blockBytes * 2 + 20]! ^= 1;
    await writeFile(path!, damaged);
    const got: Buffer[] = [];
    await expect(
      (async () => {
        for await (const piece of await data.read(locator)) got.push(Buffer.from(piece));
      })(),
    ).rejects.toBeInstanceOf(ContentDamagedError);
    expect(Buffer.concat(got).equals(content.subarray(0, blockBytes * 2))).toBe(true);
    const range = { offset: 0, lengthBytes: blockBytes };
    for await (const piece of await data.read(locator, { range })) {
      expect(Buffer.compare(piece, content.subarray(0, blockBytes))).toBe(0);
    }
  });

  it('tells blocks of other content, other places and shortened files', async () => {
    const content = Buffer.alloc(blockBytes * 2, 7);
    const first = await write(content);
    const [firstPath] = await contentFiles();
    const whole = await readFile(firstPath!);
    const stride = blockBytes + 4;
    await writeFile(firstPath!, Buffer.concat([whole.subarray(stride), whole.subarray(0, stride)]));
    await expect(read(first)).rejects.toBeInstanceOf(ContentDamagedError);
    await writeFile(firstPath!, whole);
    await truncate(firstPath!, stride);
    await expect(read(first)).rejects.toBeInstanceOf(ContentDamagedError);
    const second = await write(content);
    const secondPath = (await contentFiles()).find((path) => path !== firstPath);
    await rename(secondPath!, firstPath!);
    await expect(read(first)).rejects.toBeInstanceOf(ContentDamagedError);
    await expect(read(second)).rejects.toThrow('no file');
  });

  it('leaves nothing of a write that fails, nor of one that a crash cut off', async () => {
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield randomBytes(2_000_000);
      throw new Error('gone');
    }
    await expect(data.write(new Uint8Array(32), broken(), {})).rejects.toThrow('gone');
    expect(await readdir(join(directory, 'tmp'))).toEqual([]);
    expect(await contentFiles()).toEqual([]);
    await writeFile(join(directory, 'tmp', 'left'), 'x');
    data = await FileDataStore.open(directory);
    expect(await readdir(join(directory, 'tmp'))).toEqual([]);
  });

  it('writes again after a moment without free file descriptors', async () => {
    const store = new URL('file_data_store.ts', import.meta.url).href;
    const program = `
      import { closeSync, openSync } from 'node:fs';
      import { FileDataStore } from '${store}';
      const data = await FileDataStore.open(${JSON.stringify(join(directory, 'few'))});
      const write = (id) => data.write(new Uint8Array(32).fill(id), [Buffer.from('text')], {}).then(() => 'written', (error) => error.code);
      const results = [await write(1)];
      const taken = [];
      try {
        for (;;) taken.push(openSync('/dev/null'));
      } catch {}
      // With one free descriptor, the file can be opened; with none, not even that.
      for (const free of [0, 1, taken.length]) {
        for (const descriptor of taken.splice(0, free)) closeSync(descriptor);
        results.push(await write(2 + free));
      }
      console.log(results.join());`;
    const command = 'ulimit -n 100; exec "$0" --input-type=module --eval "$1"';
    const { stdout } = await run('sh', ['-c', command, process.execPath, program]);
    expect(stdout.trim().split(',').at(0)).toBe('written');
    expect(stdout).toContain('EMFILE');
    expect(stdout.trim().split(',').at(-1)).toBe('written');
  });

  it('tells content of earlier starts from content of this one', async () => {
    const id = new Uint8Array(randomBytes(32));
    const locator = await write(randomBytes(10), id);
    const seen = async (): Promise<Uint8Array[]> => {
      const ids: Uint8Array[] = [];
      for await (const { contentId } of data.earlierContents()) ids.push(contentId);
      return ids;
    };
    expect(await seen()).toEqual([]);
    data = await FileDataStore.open(directory);
    await write(randomBytes(10));
    expect(await seen()).toEqual([id]);
    expect((await read(locator)).length).toBe(10);
  });

  it('gives back the file when a reader leaves, even before the first byte', async () => {
    const locator = await write(randomBytes(blockBytes * 600));
    const open = async (): Promise<number> => (await readdir('/proc/self/fd')).length;
    const before = await open();
    for (let i = 0; i < 20; i++) {
      const stream = await data.read(locator);
      const reader = stream[Symbol.asyncIterator]();
      if (i % 2 === 0) await reader.next();
      await reader.return?.();
    }
    expect(await open()).toBeLessThanOrEqual(before + 1);
  });

  it.each(['fsync', 'fdatasync'] as const)('only reads after a failed %s, in all threads', async (call) => {
    const kept = await write(randomBytes(10));
    const other = new ContentFiles(data.directory, { status: new DiskStatus(data.status.memory) });
    failOnce(call, 'EIO');
    await expect(write(randomBytes(10))).rejects.toThrow('EIO');
    expect(other.status.failure?.message).toBe('EIO');
    await expect(other.write(randomBytes(32), once(randomBytes(10)), {})).rejects.toThrow('the disk failed');
    await expect(write(randomBytes(10))).rejects.toBeInstanceOf(UnavailableError);
    expect(await contentFiles()).toHaveLength(1);
    expect((await read(kept)).length).toBe(10);
  });

  it('refuses what a full disk does not take, and goes on when there is room again', async () => {
    failOnce('write', 'ENOSPC');
    await expect(write(randomBytes(10))).rejects.toBeInstanceOf(UnavailableError);
    expect(await contentFiles()).toEqual([]);
    expect(await readdir(join(directory, 'tmp'))).toEqual([]);
    expect((await read(await write(randomBytes(10)))).length).toBe(10);
  });

  it('writes files that earlier releases can read into their stores, until inline content is turned on', async () => {
    const content = randomBytes(10_000);
    const locators = [await write(content)];
    await rm(join(directory, 'format-2'));
    for (const inlineBytes of [0, 100]) {
      data = await FileDataStore.open(directory, { inlineBytes });
      locators.push(await write(content));
    }
    expect(locators.map(([version]) => version)).toEqual([2, 1, 2]);
    for (const locator of locators) expect((await read(locator)).equals(content)).toBe(true);
  });

  it('needs no file for inline content, and reads it after that is turned off', async () => {
    data = await FileDataStore.open(directory, { inlineBytes: 100 });
    const content = randomBytes(100);
    const locator = await write(content);
    expect(await contentFiles()).toEqual([]);
    data = await FileDataStore.open(directory);
    expect(await read(locator)).toEqual(content);
  });

  it.each([
    { freeBytes: 200e6, sizeBytes: 1e12 },
    { freeBytes: 1e9, sizeBytes: 1e9 },
  ])('stores nothing inline if the disk of the metadata has %o', async (disk) => {
    const measure = async () => disk;
    const metadata = new DiskSpace({ directory, logger: quietLogger, measure });
    const space = new DiskSpace({ directory, logger: quietLogger, metadata });
    data = await FileDataStore.open(directory, { inlineBytes: 100, space });
    expect(data.isInline(await write(randomBytes(10)))).toBe(false);
  });

  it('notices without a delay that another thread has filled the disk', async () => {
    let freeBytes = 1e9;
    const measure = async () => ({ freeBytes, sizeBytes: 1e9 });
    const ports = { directory, logger: quietLogger, measure, monotonicMs: () => 0, status: data.status };
    const other = new DiskSpace(ports);
    await other.requireRoom();
    data = await FileDataStore.open(directory, { space: new DiskSpace(ports) });
    await write(randomBytes(3_000_000));
    freeBytes = 0;
    await expect(other.requireRoom()).rejects.toThrow('the disk is full');
  });

  it('pads a large file with zeros for direct I/O, and does without once that is refused', async ({
    skip,
  }) => {
    bufferPool.useSharedMemory();
    skip(!data.directory.isLocal || bufferPool.offsetOf(bufferPool.take(2 ** 20)) === undefined);
    const content = randomBytes(300 * blockBytes);
    const padding = async (): Promise<Buffer> => {
      const locator = await write(content);
      expect((await read(locator)).equals(content)).toBe(true);
      const stored = await readFile((await contentFiles())[0]!);
      await data.remove(locator);
      return stored.subarray(300 * (blockBytes + 4));
    };
    expect(await padding()).toEqual(Buffer.alloc(4096 - 300 * 4));
    failOnce('write', 'EINVAL');
    expect(await padding()).toHaveLength(0);
    expect(await padding()).toHaveLength(0);
  });

  it('keeps the content to its owner', async () => {
    await write(randomBytes(10));
    const [path] = await contentFiles();
    expect((await stat(path!)).mode & 0o077).toBe(0);
  });
});
