import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { currentKey, keyOfCurrent } from '../../engine/rows/row_keys.ts';
import { freedKeysFolder } from '../../minio_disks/disk.ts';
import { DisksServer } from '../../minio_disks/disks_server.ts';
import { damaged } from '../../minio_disks/errors.ts';
import type { SendToHost } from '../../minio_disks/host_calls.ts';
import { formatDisks, writeFile, writeKey, type Written } from '../../minio_disks/testing/written_disks.ts';
import { disksRemote } from '../../remotes/remote.ts';
import { findLocal } from '../../replication/local_versions.ts';
import { diskArchiveRow } from '../../state/archive_rows.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { sourceOn } from '../testing/disk_source.ts';
import { bucket, inBucket, listKeys, openStores, put, read, write } from '../testing/stores.ts';
import { readExposure, shortageLine } from './exposure.ts';
import { freeBucket } from './free.ts';
import { orderFreeing } from './order.ts';
import { neededBytes, Room } from './room.ts';
import { diskBuckets, diskStore, freedKeys, nothingFreed } from './rows.ts';
import type { DiskSource } from './source.ts';
import { diskFunctions } from './source_disk.ts';

const { signal } = new AbortController();
const delayMs = 3_600_000;
const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `k${100 + at}`);

/** Two disks that mirror each other. The second is on another host. The copies have room for `roomKeys` more keys than were freed. */
async function open(keys: readonly string[], { roomKeys = Infinity } = {}) {
  const paths = formatDisks(2);
  const [near = '', far = ''] = paths;
  for (const path of paths) renameSync(join(path, 'old'), join(path, bucket));
  const store = (key: string, versions: Written[] = [{ body: key }], on = [0, 1]): void => {
    for (const at of on) {
      const fields = { EcN: 1, EcDist: [1, 2], EcIndex: at + 1 };
      writeKey(
        join(paths[at]!, bucket),
        key,
        versions.map((one) => ({ fields, ...one })),
      );
    }
  };
  for (const key of keys) store(key);
  const left = (path = near): string[] => readdirSync(join(path, bucket)).sort();

  const server = new DisksServer([far]);
  const world = { aheadMs: 0, roomKeys, failsAt: '', isHostUp: true };
  const send: SendToHost = async (_, request) => {
    if (!world.isHostUp) throw new Error('down');
    const failing = world.failsAt === '' ? {} : { [world.failsAt]: () => Promise.reject(damaged('cut off')) };
    return server.answer(request, (path) => ({ ...diskFunctions(path, signal), ...failing }));
  };
  let source!: DiskSource;
  const copied = async (): Promise<string[]> =>
    Array.fromAsync(stores.context.state.listKeys('objects', currentKey(bucket, '')), (key) =>
      keyOfCurrent(bucket, key),
    );
  const stores: Awaited<ReturnType<typeof openStores>> = await openStores(
    {},
    {
      clock: () => Date.now() + world.aheadMs,
      monotonicClock: () => performance.now() + world.aheadMs,
      disks: ({ state }) => {
        source = sourceOn([near, { host: 'far', path: far }], state, send);
        const room = new Room(async () => {
          const twice = (await copied()).filter((key) => left().includes(key));
          return () => (world.roomKeys - twice.length) * neededBytes({ versions: 1, bytes: 8 });
        });
        return { source, room, delayMs: () => delayMs };
      },
    },
  );
  const { context, worker, remotes } = stores;
  remotes.bucket = (place, use) =>
    Object.assign(source.afresh(), { onDamage: source.onDamage }).bucket(place.bucket, use);
  await diskStore.write(context.state, { usedMs: 0, notes: [], isFreed: false });
  await worker.control.start({ ...write, remote: disksRemote, settings: new Map() });
  const work = {
    context,
    source,
    signal,
    users: context.state,
    userLosses: async () => [],
    say: () => undefined,
  };
  return {
    ...{ ...stores, near, far, world, store, left, copied, work },
    order: (options = {}) => orderFreeing(work, options),
    exposure: () => readExposure(context.state, source),
    /** Gives the worker more turns than it needs, and ends each rest. */
    settle: async () => {
      for (let turn = 0; turn < 8; turn++) {
        await worker.runNow();
        world.aheadMs += 20_000;
      }
      return (await worker.control.status(bucket))!;
    },
  };
}

describe('freeing key by key', () => {
  test('moves a bucket that is many times larger than the room, but only after the order', async () => {
    const keys = names(90);
    const move = await open(keys, { roomKeys: 7 });
    expect((await move.settle()).error).toContain('free -as-copied');
    expect(await move.copied()).toEqual([]);
    expect([move.left(), await read(move.here, 'k100')]).toEqual([keys, 'k100']);
    await move.order();
    expect(await move.settle()).toMatchObject({
      state: 'verified',
      versions: 90,
      total: { versions: 90 },
      error: undefined,
    });
    expect([move.left(), move.left(move.far)]).toEqual([[], []]);
    for (const key of keys) expect(await read(move.here, key)).toBe(key);
    await move.worker.control.finish(bucket);
    await freeBucket(move.work, bucket);
    expect(existsSync(join(move.far, bucket))).toBe(false);
  });

  test('copies the rest without the order once clients have deleted enough', async () => {
    const keys = names(20);
    const move = await open(keys, { roomKeys: 3 });
    await move.settle();
    for (const key of keys.slice(2)) await move.here.deleteObject({ ...inBucket, key });
    expect(await move.settle()).toMatchObject({ state: 'verified' });
    expect(move.left()).toEqual(keys);
  });

  test('keeps what clients have deleted or replaced for the delay, also after the verification', async () => {
    const move = await open(['deleted', 'kept', 'replaced']);
    await move.here.deleteObject({ ...inBucket, key: 'deleted' });
    await put(move.here, 'replaced', { content: 'new' });
    await move.order();
    expect(await move.settle()).toMatchObject({ state: 'verified' });
    expect(move.left()).toEqual(['deleted', 'replaced']);
    move.world.aheadMs += delayMs;
    expect(await move.settle()).toMatchObject({ state: 'verified' });
    expect([move.left(), await read(move.here, 'replaced')]).toEqual([[], 'new']);
    await move.worker.control.finish(bucket);
    await freeBucket(move.work, bucket);
  });

  test('passes a key that has no room, and keeps one with a version that it could not read', async () => {
    const move = await open(['z'], { roomKeys: 2 });
    move.store('large', [{ body: 'x'.repeat(20_000) }]);
    const tiered = { 'x-minio-internal-transition-status': 'complete' };
    move.store('mixed', [
      { id: 2, time: 2, body: 'new' },
      { id: 1, metadata: tiered },
    ]);
    move.store('mixed/below', [{ body: 'b' }]);
    move.world.roomKeys = 4;
    await move.order();
    expect((await move.settle()).error).toContain('the key "large"');
    expect([move.left(), readdirSync(join(move.near, bucket, 'mixed'))]).toEqual([
      ['large', 'mixed'],
      ['xl.meta'],
    ]);
    move.world.roomKeys = Infinity;
    expect(await move.settle()).toMatchObject({ state: 'different' });
    expect(move.left()).toEqual(['mixed']);
  });

  type Move = Awaited<ReturnType<typeof open>>;
  const report = { index: 0, untilMs: 0, isIdle: true, atMs: 0, lagMs: 0, bytes: 0 };
  test.each<[string, (move: Move) => unknown, (move: Move) => unknown]>([
    [
      'Deletion is halted',
      ({ context }) => context.state.set('state', auditHaltedKey, Buffer.of(1)),
      ({ context }) => context.state.delete('state', auditHaltedKey),
    ],
    [
      'archive on the disks is not being written',
      ({ context }) => diskArchiveRow.write(context.state, { ...report, state: 'yielded' }),
      ({ context }) => context.state.delete('state', diskArchiveRow.key),
    ],
    [
      'lacks shards',
      ({ context }) => Object.assign(context.data, { isWhole: async () => false }),
      ({ context }) => Object.assign(context.data, { isWhole: async () => true }),
    ],
    ['does not answer', ({ world }) => (world.isHostUp = false), ({ world }) => (world.isHostUp = true)],
    [
      'MinIO has just used its disks',
      ({ far }) => {
        const soon = new Date(Date.now() + 600_000);
        mkdirSync(join(far, '.minio.sys/tmp'));
        utimesSync(join(far, '.minio.sys/tmp'), soon, soon);
      },
      ({ world }) => (world.aheadMs += 900_000),
    ],
  ])('frees nothing while it says: %s', async (reason, begin, end) => {
    const keys = names(6);
    const move = await open(keys, { roomKeys: 2 });
    await move.order();
    await begin(move);
    expect((await move.settle()).error).toContain(reason);
    expect([move.left(), move.left(move.far)]).toEqual([keys, keys]);
    await end(move);
    expect(await move.settle()).toMatchObject({ state: 'verified' });
    expect([move.left(), move.left(move.far)]).toEqual([[], []]);
  });

  test("keeps the files of a key whose copy can't be read", async () => {
    const move = await open(['a']);
    move.context.data.read = () => Promise.reject(new Error('bad sector'));
    await move.order();
    expect((await move.settle()).left?.obstacle).toContain("can't be read");
    expect(move.left()).toEqual(['a']);
  });

  test('ends a batch that was cut off between two disks before it verifies', async () => {
    const move = await open(['a', 'b']);
    await move.order();
    move.world.failsAt = 'removeKeys';
    expect(await move.settle()).toMatchObject({ state: 'copying', versions: 2 });
    expect([move.left(), move.left(move.far)]).toEqual([[], ['a', 'b']]);
    // Somebody has put another version there since the check.
    move.store('b', [{ time: 5, body: 'later' }], [1]);
    move.world.failsAt = '';
    await move.settle();
    expect([
      move.left(move.far).includes('a'),
      await read(move.here, 'a'),
      await read(move.here, 'b'),
    ]).toEqual([false, 'a', 'later']);
  });

  test("goes on copying while a disk can't delete", async () => {
    const keys = names(70);
    const move = await open(keys);
    await move.order();
    move.world.failsAt = 'mark';
    expect((await move.settle()).left?.obstacle).toContain("Files can't be deleted on far:");
    expect([await move.copied(), move.left()]).toEqual([keys, keys]);
  });

  test('takes no key for absent while most disks that could tell of a freeing are unreadable', async () => {
    const move = await open(['a']);
    const serve = () => move.work.source.afresh().bucket(bucket);
    const spoilMark = (disk: string) => mkdirSync(join(disk, freedKeysFolder, bucket), { recursive: true });
    const outage = { code: 'NoAnswer', isTransient: true };
    spoilMark(move.near);
    await expect(serve()).resolves.toBeDefined();
    move.world.isHostUp = false;
    await expect(serve()).rejects.toMatchObject(outage);
    move.world.isHostUp = true;
    spoilMark(move.far);
    await expect(serve()).rejects.toMatchObject(outage);
    // A new disk has no mark, and knows nothing.
    rmSync(join(move.far, '.minio.sys'), { recursive: true });
    await expect(serve()).rejects.toMatchObject(outage);
  });

  test('lets no later migration begin afresh, or delete what the last one has checked', async () => {
    const move = await open(['a']);
    await move.order();
    move.world.failsAt = 'mark';
    await move.settle();
    await move.worker.control.cancel(bucket);
    await move.settle();
    const start = { ...write, remote: disksRemote, settings: new Map() };
    await expect(move.worker.control.start(start)).rejects.toThrow('their only copy is here');
    await move.here.deleteObject({ ...inBucket, key: 'a' });
    move.world.failsAt = '';
    await move.worker.control.start({ ...start, continues: true });
    expect(await move.settle()).toMatchObject({ state: 'verified' });
    expect([await read(move.here, 'a'), move.left()]).toEqual(['a', []]);
  });

  test('reports and keeps a key that MinIO has written after a client did here', async () => {
    const move = await open(['a']);
    await put(move.here, 'a', { content: 'trial' });
    move.store('a', [{ time: Math.ceil(Date.now() / 1000) + 5, body: 'later' }]);
    move.world.aheadMs += 2 * delayMs;
    await move.order();
    expect(await move.settle()).toMatchObject({ state: 'different' });
    expect(move.left()).toEqual(['a']);
    await put(move.here, 'a', { content: 'chosen' });
    await move.worker.control.verify(bucket);
    expect(await move.settle()).toMatchObject({ state: 'verified' });
  });

  test("leaves the keys of another erasure set alone that are named like MinIO's files", async () => {
    const move = await open(['a/xl.meta', 'b']);
    const keys = ['a', 'b/xl.meta', 'b/xl.meta/c'].map((key) => ({ key, stamps: [] }));
    await diskFunctions(move.near, signal).removeKeys(bucket, keys);
    expect([await read(move.here, 'a/xl.meta'), await read(move.here, 'b')]).toEqual(['a/xl.meta', 'b']);
    expect(move.left()).toEqual(['a', 'b']);
  });

  test('deletes only what MinIO has written for the key, and follows no link', async () => {
    const move = await open(['a']);
    const [parts, other] = ['09090909-0909-0909-0909-090909090909', '11111111-1111-1111-1111-111111111111'];
    const folder = join(move.near, bucket, 'a');
    writeFile(join(folder, parts, 'part.2'), '');
    writeFile(join(folder, 'notes'), '');
    writeFile(join(move.near, '.elsewhere/part.1'), '');
    symlinkSync(join(move.near, '.elsewhere'), join(folder, other));
    await move.order();
    await move.settle();
    expect([readdirSync(folder).sort(), readdirSync(join(move.near, '.elsewhere'))]).toEqual([
      [other, 'notes'],
      ['part.1'],
    ]);
  });

  test('does not take keys for absent that were freed after the time of restored metadata', async () => {
    const move = await open(['a']);
    await move.order();
    await move.settle();
    await freedKeys.at(bucket).write(move.context.state, nothingFreed);
    await expect(read(move.here, 'unknown')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await expect(move.order()).rejects.toThrow('-accept-losses');
    await move.order({ acceptsLosses: true });
    await expect(read(move.here, 'unknown')).rejects.toMatchObject({ code: 'NoSuchKey' });
    expect((await move.settle()).notes.join()).toContain('objects of these keys are missing');
  });
});

describe("what is only in MinIO's files", () => {
  const spares = async ({ exposure }: Awaited<ReturnType<typeof open>>): Promise<number[][] | undefined> =>
    (await exposure())?.groups.map(({ spare, versions }) => [spare, versions]).sort();

  test('is unknown until it is counted, also during a pause, and counts each disk that goes', async () => {
    const move = await open(['a', 'b']);
    move.store('c', [{ body: 'c' }], [0]);
    await move.worker.control.pause(bucket);
    expect(await move.exposure()).toMatchObject({ isKnown: false });
    await move.settle();
    expect(await spares(move)).toEqual([
      [0, 1],
      [1, 2],
    ]);
    rmSync(join(move.far, '.minio.sys'), { recursive: true });
    expect((await spares(move))?.at(-1)).toEqual([0, 2]);
    expect(shortageLine((await move.exposure())!)).toMatch(/^up to 3 versions .* 's3d admin migrate resume'/);
    await move.worker.control.resume(bucket);
    expect(await move.settle()).toMatchObject({ state: 'verified' });
    expect(await move.exposure()).toBeUndefined();
  });

  test('is unknown while disks are missing and the verification, which needs the others, has not ended', async () => {
    const move = await open(['a']);
    await move.settle();
    await move.worker.control.verify(bucket);
    expect(await move.exposure()).toBeUndefined();
    rmSync(join(move.far, '.minio.sys'), { recursive: true });
    expect(await move.exposure()).toMatchObject({ isKnown: false, awaitsVerification: true });
    expect(await move.settle()).toMatchObject({ state: 'verified' });
    expect(await move.exposure()).toBeUndefined();
  });

  test.each([true, false])('is all that clients need the disks for (verified: %s)', async (isVerified) => {
    const move = await open(['a']);
    if (isVerified) await move.settle();
    for (const path of [move.near, move.far]) rmSync(join(path, '.minio.sys'), { recursive: true });
    const outcomes = await Promise.allSettled([put(move.here, 'new'), listKeys(move.here)]);
    const status = isVerified ? 'fulfilled' : 'rejected';
    expect(outcomes).toMatchObject([{ status }, { status }]);
  });

  test('is copied at once when a read meets a damaged shard, also during a pause', async () => {
    const move = await open(['rotten', 'sound']);
    await move.worker.control.pause(bucket);
    const path = join(move.near, bucket, 'rotten/xl.meta');
    writeFile(path, Buffer.from(readFileSync(path, 'latin1').replace(/rotten$/, 'rotted'), 'latin1'));
    expect([await read(move.here, 'sound'), await read(move.here, 'rotten')]).toEqual(['sound', 'rotten']);
    const isLink = async (key: string): Promise<unknown> =>
      (await findLocal(move.context, { bucket, key, versionId: 'null' }))?.version.row.isAtSource;
    await expect.poll(() => isLink('rotten')).toBeUndefined();
    expect(await isLink('sound')).toBe(true);
  });

  test('is not reported when a read meets it just freed', async () => {
    const move = await open([]);
    move.store('freed', [{ time: 5.5, body: 'freed' }]);
    // This reader still answers for the key when its files are gone.
    const reader = await move.work.source.afresh().bucket(bucket);
    await reader.head({ key: 'freed' });
    await move.order();
    move.world.failsAt = 'removeKeys';
    await move.settle();
    move.store('lost');
    for (const disk of [move.near, move.far]) writeFile(join(disk, bucket, 'lost/xl.meta'), 'rot');
    rmSync(join(move.far, bucket, 'freed'), { recursive: true });
    move.remotes.bucket = async () => reader;
    const reported = async () => (await move.worker.control.report(bucket)).problems.map(({ key }) => key);
    for (const key of ['freed', 'lost']) move.work.source.onDamage?.(bucket, key);
    await expect.poll(reported).toContain('lost');
    expect(await reported()).toEqual(['lost']);
  });

  test('can be replaced by a client when its content is lost', async () => {
    const move = await open(['rotten']);
    await move.worker.control.pause(bucket);
    for (const disk of [move.near, move.far]) {
      const path = join(disk, bucket, 'rotten/xl.meta');
      writeFile(path, Buffer.from(readFileSync(path, 'latin1').replace(/rotten$/, 'rotted'), 'latin1'));
    }
    await expect(read(move.here, 'rotten')).rejects.toThrow("can't be read");
    await move.here.deleteObject({ ...inBucket, key: 'rotten' });
    await put(move.here, 'rotten', { content: 'anew' });
    expect(await read(move.here, 'rotten')).toBe('anew');
  });

  test('is reported when a read finds it lost', async () => {
    const move = await open(['lost']);
    await move.worker.control.pause(bucket);
    await move.settle();
    for (const disk of [move.near, move.far]) writeFile(join(disk, bucket, 'lost/xl.meta'), 'rot');
    await expect(read(move.here, 'lost')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await expect
      .poll(async () => (await move.worker.control.report(bucket)).problems)
      .toMatchObject([{ key: 'lost' }]);
  });

  test('is unknown while a bucket could not move in', async () => {
    const move = await open([]);
    await move.settle();
    const row = { bucket: 'other', stage: 'waiting', reason: 'r', usedMs: undefined } as const;
    await diskBuckets.at('other').write(move.context.state, row);
    expect(await move.exposure()).toMatchObject({ isKnown: false });
  });

  test('is copied first if it lacks shards, although the bucket has no room', async () => {
    const move = await open(names(10), { roomKeys: 2 });
    move.store('weak', [{ body: 'weak' }], [1]);
    await move.settle();
    expect([await move.copied(), await spares(move)]).toEqual([['weak'], [[1, 10]]]);
  });
});
