import { mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import * as path from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { dumpStore, reindexStore, verifyStore, type DumpedItem } from './inspect.ts';
import type { ScrubReport } from '../../wal/scrub.ts';
import type { ShardKey } from '../shard_storage.ts';
import type { ScrubOrder } from './scrubber.ts';
import { ShardStore } from './shard_store.ts';
import { Upkeep, type UpkeepOptions } from './upkeep.ts';

const STAMP = { clusterId: 'c1', nodeId: 3 };
const OPTIONS = { epoch: 1n, blockSizeBytes: 1000 };

let directory: string;
let store: ShardStore;

beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 's3d-upkeep-'));
  store = await ShardStore.open({ directory, stamp: STAMP, flushIntervalMs: 0 });
});
afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

function shard(name: number): ShardKey {
  return { contentId: Buffer.alloc(32, name), index: name };
}

async function put(name: number, sizeBytes = 2500): Promise<void> {
  async function* body(): AsyncGenerator<Uint8Array> {
    yield Buffer.alloc(sizeBytes, name);
  }
  await store.put(shard(name), OPTIONS, body());
}

async function damage(offset: number): Promise<void> {
  const file = await open(path.join(directory, 'log', '0000000001.seg'), 'r+');
  await file.write(Buffer.from('damage'), 0, 6, offset);
  await file.close();
}

describe('scrub', () => {
  it('finds damage that nobody has read, in headers too, and names the shards', async () => {
    for (const name of [1, 2, 3]) await put(name);
    expect(await store.scrub()).toMatchObject({ segments: 1, records: 12, damaged: [] });
    await damage(64 + 500);
    // Damage the header of the first block of shard 3, so that nothing in it can be trusted.
    const entry = store.index.get(Buffer.concat([shard(3).contentId, Buffer.from([3])]));
    if (entry?.kind !== 'live') throw new Error('shard 3 is missing');
    await damage(entry.blocks[0]!.offset + 4);
    const report = await store.scrub();
    expect(report.damaged.length).toBeGreaterThan(1);
    expect(store.damaged().map((found) => found.shard.index)).toContain(1);
    expect(store.damaged().map((found) => found.shard.index)).not.toContain(2);
    await expect(store.check(shard(1))).rejects.toMatchObject({ code: 'shard_damaged' });
    await store.check(shard(2));
  });

  it('lets go of a segment that compaction has dropped', async () => {
    for (const name of [1, 2, 3]) await put(name);
    await store.log.roll();
    let dropping: Promise<void> | undefined;
    const report = await store.scrub({ onRecord: () => void (dropping ??= store.log.dropSegment(1)) });
    await dropping;
    expect(report.records).toBe(1);
  });

  it('goes on where it was interrupted', async () => {
    for (const name of [1, 2, 3]) {
      await put(name);
      await store.log.roll();
    }
    const abort = new AbortController();
    let next = 0;
    const interrupted = store.scrub({
      signal: abort.signal,
      onSegment: async (progress) => {
        ({ next } = progress);
        if (next === 3) abort.abort(new Error('enough'));
      },
    });
    await expect(interrupted).rejects.toThrow('enough');
    expect(next).toBe(3);
    expect(await store.scrub({ from: next })).toMatchObject({ segments: 2, records: 4 });
  });
});

describe('Upkeep', () => {
  function start(options: Partial<UpkeepOptions>): Upkeep {
    return Upkeep.start(store, {
      directory,
      compactionIntervalMs: 5,
      onError: (error) => {
        throw error;
      },
      ...options,
    });
  }

  it('compacts what is dead enough, and sooner when space is short', async () => {
    for (const name of [1, 2, 3, 4]) await put(name);
    await store.log.roll();
    await store.delete(shard(1));
    const usage = vi.spyOn(store, 'usage');
    const calm = start({ pressureFreeBytes: 0 });
    await expect.poll(() => usage.mock.calls.length).toBeGreaterThan(2);
    expect(store.log.segments.map(({ id }) => id)).toEqual([1, 2]);
    await calm.stop();

    const pressed = start({ pressureFreeBytes: Infinity });
    await expect.poll(() => store.log.segments.map(({ id }) => id)).toEqual([2]);
    await pressed.stop();
    for (const name of [2, 3, 4]) await store.check(shard(name));
  });

  it('compacts during a pause only when space is short', async () => {
    for (const name of [1, 2]) await put(name);
    await store.log.roll();
    for (const name of [1, 2]) await store.delete(shard(name));
    const room = await store.usage();
    const usage = vi.spyOn(store, 'usage');
    const upkeep = start({ awaitsScrubOrder: true, pressureFreeBytes: 0 });
    upkeep.compaction.setPaused(true);
    await expect.poll(() => usage.mock.calls.length).toBeGreaterThan(2);
    expect(store.log.segments[0]?.id).toBe(1);
    usage.mockResolvedValue({ ...room, freeBytes: 0 });
    await expect.poll(() => upkeep.compaction.status().done).toBeGreaterThan(0);
    expect(store.log.segments[0]?.id).not.toBe(1);
    await upkeep.stop();
  });

  it('frees the dead bytes of the active segment in an idle store with room', async () => {
    await put(1, 100_000);
    await put(2);
    await store.delete(shard(1));
    const upkeep = start({ pressureFreeBytes: 0 });
    await expect.poll(() => store.log.segments.map(({ id }) => id)).toEqual([2]);
    await upkeep.stop();
    expect((await store.usage()).usedBytes).toBeLessThan(4000);
    await store.check(shard(2));
  });

  it('seals neither for a few dead bytes, nor for a put in progress, nor twice behind one', async () => {
    await put(1);
    await store.delete(shard(1));
    expect(await store.sealDead(0.5)).toBe(false);
    const end = Promise.withResolvers<undefined>();
    async function* slow(): AsyncGenerator<Uint8Array> {
      yield Buffer.alloc(100_000);
      await end.promise;
    }
    const putting = store.put(shard(2), OPTIONS, slow());
    await expect.poll(() => store.log.segments.at(-1)?.sizeBytes).toBeGreaterThan(100_000);
    expect(await store.sealDead(0.5)).toBe(false);
    for (const isSealed of [true, false]) {
      await put(3, 200_000);
      await store.delete(shard(3));
      expect(await store.sealDead(0.5)).toBe(isSealed);
    }
    end.resolve(undefined);
    await putting;
  });

  it('pauses a scrub inside a segment, stays paused after a restart, and scrubs once for a request', async () => {
    await put(1);
    const reports: ScrubReport[] = [];
    const options = {
      awaitsScrubOrder: true,
      onScrubbed: (report: ScrubReport) => void reports.push(report),
    };
    let order: ScrubOrder = { isPaused: false };
    let upkeep = start({ ...options, scrubBytesPerSecond: 1 });
    upkeep.scrubber.follow(async () => order);
    const checked = async (): Promise<number> => (await upkeep.scrubber.report()).checkedBytes;
    await expect.poll(checked).toBeGreaterThan(0);
    order = { isPaused: true };
    await expect.poll(checked).toBe(0);
    await upkeep.stop();

    upkeep = start(options);
    upkeep.scrubber.follow(async () => order);
    expect(await upkeep.scrubber.report()).toMatchObject({ state: 'paused', finishedAtMs: undefined });
    for (const [count, request] of [
      [1, 'a'],
      [2, 'b'],
      [2, 'b'],
    ] as const) {
      order = { isPaused: false, request };
      await expect
        .poll(async () => [(await upkeep.scrubber.report()).state, reports.length])
        .toEqual(['idle', count]);
    }
    await upkeep.stop();
    expect(reports.length).toBe(2);
  });

  it('reports no state while it cannot read whether a scrub was requested', async () => {
    const upkeep = start({ awaitsScrubOrder: true });
    await expect(upkeep.scrubber.report()).rejects.toThrow('whether a scrub was requested');
    let order: ScrubOrder | undefined = { isPaused: false };
    upkeep.scrubber.follow(async () => order);
    await expect.poll(() => upkeep.scrubber.report()).toMatchObject({ state: 'idle' });
    order = undefined;
    await expect(upkeep.scrubber.report()).rejects.toThrow('whether a scrub was requested');
    await upkeep.stop();
  });

  it('continues a scrub after a restart, at the rate that the use of the disk allows', async () => {
    for (const name of [1, 2, 3]) {
      await put(name, name === 3 ? 50_000 : 100);
      await store.log.roll();
    }
    const progress = async (): Promise<unknown> =>
      JSON.parse(await readFile(path.join(directory, 'scrub.json'), 'utf8'));
    // At this rate, the third segment takes a minute.
    let upkeep = start({ scrubBytesPerSecond: 1000 });
    await expect.poll(progress, { timeout: 10_000 }).toMatchObject({ next: 3 });
    await upkeep.stop();
    expect(upkeep.scrubber.job.status().share).toBeGreaterThan(0);

    const use = vi.spyOn(store.pace, 'use', 'get');
    const scrubbed = Promise.withResolvers<ScrubReport>();
    upkeep = start({ onScrubbed: scrubbed.resolve });
    expect(await scrubbed.promise).toMatchObject({ segments: 2, records: 51 });
    expect(use).toHaveBeenCalled();
    await upkeep.stop();
  });

  it('scrubs when it is due, and remembers when it was', async () => {
    await put(1);
    let nowMs = 1_000_000;
    let asked = 0;
    const reports: ScrubReport[] = [];
    const options = {
      scrubIntervalMs: 5,
      now: () => {
        asked += 1;
        return nowMs;
      },
      onScrubbed: (report: ScrubReport) => void reports.push(report),
    };
    let upkeep = start(options);
    await expect.poll(() => reports.length).toBe(1);
    await upkeep.stop();
    expect(JSON.parse(await readFile(path.join(directory, 'scrub.json'), 'utf8'))).toEqual({
      startedAtMs: 1_000_000,
      finishedAtMs: 1_000_000,
      damagedRanges: 0,
    });
    upkeep = start(options);
    const before = asked;
    await expect.poll(() => asked - before).toBeGreaterThan(2);
    expect(reports.length).toBe(1);
    nowMs += 5;
    await expect.poll(() => reports.length).toBe(2);
    await upkeep.stop();
  });
});

describe('inspection', () => {
  async function fill(): Promise<void> {
    for (const name of [1, 2, 3]) await put(name);
    await store.delete(shard(2));
    await store.close();
  }

  it('verifies a sound directory', async () => {
    await fill();
    const report = await verifyStore({ directory });
    expect(report).toMatchObject({ sound: true, shards: 2, records: 13, damaged: [], indexDifferences: [] });
  });

  it('names damaged shards', async () => {
    await fill();
    await damage(64 + 500);
    const report = await verifyStore({ directory });
    expect(report).toMatchObject({ sound: false, shards: 2, indexDifferences: [] });
    expect(report.damaged).toHaveLength(1);
    expect(report.damagedShards).toMatchObject([{ shard: { index: 1 } }]);
  });

  it('sees an index that says something else than the log, and makes it anew', async () => {
    await fill();
    store = await ShardStore.open({ directory, stamp: STAMP, flushIntervalMs: 0 });
    // Simulate a lost update: the index contains the state before the delete.
    store.index.forgetGhost(Buffer.concat([shard(2).contentId, Buffer.from([2])]), 1);
    await store.close();
    expect(await verifyStore({ directory })).toMatchObject({
      sound: false,
      indexDifferences: [{ index: 2 }],
    });
    expect((await reindexStore({ directory })).replay).toMatchObject({ rebuilt: true, records: 13 });
    expect(await verifyStore({ directory })).toMatchObject({ sound: true });
  });

  it('lists every record', async () => {
    await fill();
    const items: DumpedItem[] = [];
    for await (const item of dumpStore({ directory })) items.push(item);
    expect(items.map(({ kind }) => kind).join(' ')).toBe(`${'block block block close '.repeat(3)}tombstone`);
    expect(items[3]).toMatchObject({
      shard: { index: 1 },
      details: { sizeBytes: 2500, blocks: 3, epoch: '1' },
    });
  });

  it('leaves other directories alone', async () => {
    const other = await mkdtemp(path.join(tmpdir(), 's3d-other-'));
    await expect(verifyStore({ directory: other })).rejects.toMatchObject({ code: 'stamp_missing' });
    await expect(dumpStore({ directory: other }).next()).rejects.toMatchObject({ code: 'stamp_missing' });
    await rm(other, { recursive: true });
  });
});
