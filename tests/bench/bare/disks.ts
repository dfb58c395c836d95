import assert from 'node:assert/strict';
import { closeSync, constants, openSync, read, readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { AlignedMemory, directAlignBytes, minDirectBytes } from '../../../base/files/direct_io.ts';
import { CallBatcher } from '../../../s3db/client/call_batcher.ts';

export type Pieces = readonly Uint8Array[];

/** Durable records by name. */
export interface Disk {
  put(name: string, pieces: Pieces): Promise<void>;
  get(name: string): Promise<Pieces>;
}

/** Smaller reads are expected to hit the page cache, and skip the thread pool. */
const syncReadBytes = 128 * 1024;
const readLater = promisify(read);
const writeFlags = constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC;

export function sizeOf(pieces: Pieces): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

/** Returns a function whose callers share runs of `commit`, one at a time. */
function groupCommit<Item>(
  commit: (items: readonly Item[]) => Promise<void>,
): (item: Item) => Promise<undefined> {
  const batcher = new CallBatcher<{ item: Item; done: () => void }>({
    maxInFlight: 1,
    maxItems: 64,
    maxBytes: Infinity,
    sizeOf: () => 0,
    isWanted: () => true,
    // A failure ends the process, and with it the benchmark.
    send: async (group) => {
      await commit(group.map(({ item }) => item));
      for (const { done } of group) done();
    },
  });
  return (item) => new Promise((resolve) => batcher.add({ item, done: () => resolve(undefined) }));
}

/** Copies pieces into memory for direct I/O, with padding up to whole pages. */
function aligned(pieces: Pieces, memory: AlignedMemory): Buffer {
  return copyPieces(pieces, memory.take(wholePages(sizeOf(pieces))));
}

export function copyPieces(pieces: Pieces, buffer: Buffer): Buffer {
  let offset = 0;
  for (const piece of pieces) {
    buffer.set(piece, offset);
    offset += piece.length;
  }
  return buffer;
}

function wholePages(bytes: number): number {
  return Math.ceil(bytes / directAlignBytes) * directAlignBytes;
}

async function readAt(
  fd: number,
  { position, length }: { position: number; length: number },
): Promise<Pieces> {
  const buffer = bufferPool.take(length);
  if (length < syncReadBytes) readSync(fd, buffer, 0, length, position);
  else await readLater(fd, buffer, 0, length, position);
  return [bufferPool.lend(buffer)];
}

/** Opens a log that appends records in synced groups, large ones by direct I/O. */
export async function openLog(path: string): Promise<Disk> {
  const cached = await open(path, writeFlags);
  const direct = await open(path, writeFlags | constants.O_DIRECT);
  const reader = openSync(path, 'r');
  const memory = new AlignedMemory();
  const index = new Map<string, { position: number; length: number }>();
  let end = 0;
  const append = groupCommit<{ name: string; pieces: Pieces }>(async (records) => {
    const all = records.flatMap(({ pieces }) => pieces);
    if (sizeOf(all) < minDirectBytes) await cached.writev(all, end);
    else await direct.writev([aligned(all, memory)], end);
    for (const { name, pieces } of records) {
      index.set(name, { position: end, length: sizeOf(pieces) });
      end += sizeOf(pieces);
    }
    end = wholePages(end);
  });
  return {
    put: (name, pieces) => append({ name, pieces }),
    get: (name) => readAt(reader, index.get(name) ?? assert.fail(`no record ${name}`)),
  };
}

/** Opens a directory with a file for each record. Both are synced. */
export async function openFiles(directory: string): Promise<Disk> {
  const folder = await open(directory, 'r');
  const syncFolder = groupCommit<string>(() => folder.sync());
  const pathOf = (name: string): string => join(directory, encodeURIComponent(name));
  const sizes = new Map<string, number>();
  const spare: AlignedMemory[] = [];
  return {
    put: async (name, pieces) => {
      const isDirect = sizeOf(pieces) >= minDirectBytes;
      await using file = await open(pathOf(name), writeFlags | (isDirect ? constants.O_DIRECT : 0));
      const memory = spare.pop() ?? new AlignedMemory();
      await file.writev(isDirect ? [aligned(pieces, memory)] : pieces);
      spare.push(memory);
      sizes.set(name, sizeOf(pieces));
      await syncFolder(name);
    },
    get: (name) => {
      const fd = openSync(pathOf(name), 'r');
      return readAt(fd, { position: 0, length: sizes.get(name) ?? 0 }).finally(() => closeSync(fd));
    },
  };
}
