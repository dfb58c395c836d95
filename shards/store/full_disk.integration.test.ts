import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, statfs, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import * as path from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { LogFullError } from '../../wal/errors.ts';
import { CompactionPostponedError } from './compaction.ts';
import { verifyStore } from './inspect.ts';
import type { ShardKey } from '../shard_storage.ts';
import { ShardStore } from './shard_store.ts';
import { Upkeep } from './upkeep.ts';
import { Random } from '../../base/files/testing/simulated_disk.ts';

const run = promisify(execFile);
const MIB = 1024 * 1024;
const DISK_BYTES = 24 * MIB;
const STAMP = { clusterId: 'c1', nodeId: 3 };
const options = { epoch: 1n, blockSizeBytes: 64 * 1024 };

let root: string;
let disk: string;
let unmountable = false;

/** Mounts a file system of a few megabytes. Returns undefined, or the reason why this machine does not allow it. */
async function mount(directory: string): Promise<string | undefined> {
  if (process.platform !== 'linux') return 'only Linux has tmpfs';
  try {
    await run('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES}`, 'tmpfs', directory]);
    unmountable = true;
    return undefined;
  } catch (error) {
    return `mount: ${error instanceof Error ? error.message : String(error)}`;
  }
}

beforeEach(async () => {
  root = await mkdtemp(path.join(tmpdir(), 's3d-full-'));
  disk = path.join(root, 'disk');
  await mkdir(disk);
});

afterEach(async () => {
  if (unmountable) await run('umount', [disk]);
  unmountable = false;
  await rm(root, { recursive: true });
});

function key(name: number): ShardKey {
  const contentId = Buffer.alloc(32);
  contentId.writeUInt32BE(name);
  return { contentId, index: 0 };
}

function open(reserveBytes: number, segmentSizeBytes = 2 * MIB): Promise<ShardStore> {
  return ShardStore.open({
    directory: path.join(disk, 'node'),
    stamp: STAMP,
    log: { segmentSizeBytes, reserveBytes },
    flushIntervalMs: 0,
  });
}

function contentOf(name: number): Buffer {
  return new Random(name).bytes(100_000 + (name % 7) * 20_000);
}

async function* chunks(bytes: Buffer): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 65_536) yield bytes.subarray(at, at + 65_536);
}

/**
 * Puts shards until there is no space left.
 * @returns the names of the stored shards
 */
async function fill(store: ShardStore, first: number): Promise<number[]> {
  const taken: number[] = [];
  for (let name = first; name < first + 1000; name += 1) {
    try {
      await store.put(key(name), options, chunks(contentOf(name)));
      taken.push(name);
    } catch (error) {
      expect(error).toBeInstanceOf(LogFullError);
      return taken;
    }
  }
  throw new Error('the disk was never full');
}

async function fillToTheLastByte(): Promise<void> {
  const { bavail, bsize } = await statfs(disk);
  await writeFile(path.join(disk, 'other'), Buffer.alloc(bavail * bsize));
}

async function expectAll(store: ShardStore, names: readonly number[]): Promise<void> {
  expect((await store.scan({ limit: 10_000 })).length).toBe(names.length);
  for (const name of names) {
    const pieces: Uint8Array[] = [];
    for await (const piece of (await store.get(key(name))).body) pieces.push(piece);
    expect(Buffer.concat(pieces).equals(contentOf(name)), `shard ${name}`).toBe(true);
  }
}

// With the usual reserve, and without one. In the second case, the file system itself reports an error during a write.
it.for([6 * MIB, 0])(
  'a full disk: clear errors, deletes work, space comes back (reserve %d)',
  async (reserveBytes, { skip }) => {
    const reason = await mount(disk);
    skip(reason !== undefined, reason);
    await writeFile(path.join(disk, 'other'), Buffer.alloc(64 * 1024));
    let store = await open(reserveBytes);
    let names = await fill(store, 1);
    expect(names.length).toBeGreaterThan(50);
    expect(store.failure).toBeUndefined();
    await expectAll(store, names);
    await expect(store.put(key(9999), options, chunks(contentOf(9999)))).rejects.toMatchObject({
      code: 'log_full',
    });
    expect(await store.stat(key(9999))).toBeUndefined();

    if (reserveBytes === 0) {
      // Closing writes the index, and the last put may have left no room for it.
      await rm(path.join(disk, 'other'));
      // Then there may not even be enough space to open the store. The reserve prevents that. Still, nothing is lost.
      await store.close();
      await fillToTheLastByte();
      await expect(open(0)).rejects.toThrow(LogFullError);
      await run('mount', ['-o', `remount,size=${DISK_BYTES + 4 * MIB}`, disk]);
      store = await open(0);
      await expectAll(store, names);
      await store.close();
      return;
    }
    const { bavail, bsize } = await statfs(disk);
    expect(bavail * bsize).toBeGreaterThan(reserveBytes / 2);
    for (const name of names.filter((each) => each % 3 !== 0))
      expect(await store.delete(key(name))).toBe(true);
    names = names.filter((each) => each % 3 === 0);
    await store.compact({ minDeadFraction: 0.3 });
    // The store notices by itself that there is space again.
    const more = await fill(store, 2000);
    expect(more.length).toBeGreaterThan(30);
    await expectAll(store, [...names, ...more]);
    await store.close();
    store = await open(reserveBytes);
    await expectAll(store, [...names, ...more]);
    await store.close();
    expect(await verifyStore({ directory: path.join(disk, 'node') })).toMatchObject({ sound: true });
  },
);

it('takes puts again after a few deletions in the active segment, whatever the interval', async ({
  skip,
}) => {
  const reason = await mount(disk);
  skip(reason !== undefined, reason);
  await using store = await open(16 * MIB, 256 * MIB);
  const errors: unknown[] = [];
  const upkeep = Upkeep.start(store, {
    directory: path.join(disk, 'node'),
    compactionIntervalMs: 86_400_000,
    awaitsScrubOrder: true,
    onError: (error) => errors.push(error),
  });
  try {
    const names = await fill(store, 1);
    // These are less than a tenth of the segment.
    for (const name of names.splice(0, 4)) await store.delete(key(name));
    await expect.poll(() => store.activity.compactedSegments, { timeout: 20_000 }).toBeGreaterThan(0);
    const more = await fill(store, 2000);
    expect(more).not.toEqual([]);
    await expectAll(store, [...names, ...more]);
    expect(errors).toEqual([]);
  } finally {
    await upkeep.stop();
  }
});

it('leaves room for deletions instead of copying a segment that does not fit', async ({ skip }) => {
  const reason = await mount(disk);
  skip(reason !== undefined, reason);
  await using store = await open(4 * MIB, 256 * MIB);
  const names = await fill(store, 1);
  for (const name of names.splice(0, 30)) await store.delete(key(name));
  await store.log.roll();
  expect(await store.compact({ minDeadFraction: 0.1 })).toEqual([]);
  for (const name of names.splice(5)) await store.delete(key(name));
  expect(await store.compact()).toMatchObject([{ segment: 1, kept: false }]);
  await expectAll(store, names);
});

it('stops copying a segment when something else takes the room for the rest', async () => {
  await using store = await open(0, 256 * MIB);
  const names = Array.from({ length: 40 }, (_, name) => name);
  for (const name of names) await store.put(key(name), options, chunks(contentOf(name)));
  await store.log.roll();
  vi.spyOn(store.log, 'freeBytes').mockResolvedValueOnce(Infinity).mockResolvedValueOnce(MIB);
  await expect(store.compact({ minDeadFraction: 0 })).rejects.toThrow(CompactionPostponedError);
  expect(await store.sealDead(0.5)).toBe(true);
  expect(await store.compact()).toMatchObject([{ segment: 2, movedBytes: 0, kept: false }]);
  await expectAll(store, names);
});

it('goes on by itself when something else frees the disk', async ({ skip }) => {
  const reason = await mount(disk);
  skip(reason !== undefined, reason);
  const store = await open(4 * MIB);
  await writeFile(path.join(disk, 'other'), Buffer.alloc(14 * MIB));
  const names = await fill(store, 1);
  await rm(path.join(disk, 'other'));
  const more = await fill(store, 2000);
  expect(more.length).toBeGreaterThan(50);
  await expectAll(store, [...names, ...more]);
  await store.close();
});
