import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { cp, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { DatabaseClient } from '../../client/client.ts';
import type { Batch } from '../../database.ts';
import { ConditionFailedError } from '../../errors.ts';
import { formatRequestId, mintRequestId } from '../../request_id.ts';
import { decodeBackup } from '../../state/backup_file.ts';
import { quietMoment } from '../../testing/quiet_moment.ts';
import { TestCluster } from '../../testing/test_cluster.ts';
import { ArchiveFiles } from './archive_files.ts';
import { Archiver, type ArchiverOptions, type ArchiveSource } from './archiver.ts';
import { catalogOf, segmentName } from './catalog.ts';
import { DirectoryStore } from './directory_store.ts';
import type { LogPosition } from './feed_messages.ts';
import { replayToBackup } from './replay.ts';
import { planRestore, type RestoreRequest } from './restore_plan.ts';
import { archiveContinuously, archiveOnce } from './schedule.ts';

const realNow = Date.now.bind(Date);

let cluster: TestCluster;
let client: DatabaseClient;
let store: DirectoryStore;
let reports: string[];

beforeEach(async () => {
  cluster = await TestCluster.start({ size: 1, logSegmentBytes: 64 * 1024 });
  client = await cluster.client();
  store = new DirectoryStore(join(cluster.directory, 'archive'), 0);
  reports = [];
});

afterEach(async () => {
  vi.restoreAllMocks();
  await client.close();
  await cluster.close();
});

async function* ask(method: 'GET' | 'POST', path: string): AsyncGenerator<Uint8Array> {
  const { status, body } = await cluster.send(1, { method, path });
  if (status !== 200) throw new Error(Buffer.from(body).toString());
  yield body;
}

const source: ArchiveSource = {
  begin: async () => JSON.parse((await buffer(ask('POST', '/v1/archive/begin'))).toString()) as LogPosition,
  page: (after) => ask('GET', `/v1/archive/log?after=${after}`),
  base: () => ask('GET', '/v1/archive/base'),
};

function report(line: string): void {
  reports.push(line);
}

function open(options: Partial<ArchiverOptions> = {}): Promise<Archiver> {
  const files = new ArchiveFiles(store, 'ours');
  return Archiver.open({ files, source, windowMs: 3_600_000, baseIntervalMs: 3_600_000, report, ...options });
}

/** Runs a new archiver, which knows only what is in the files. */
async function archive(options: Partial<ArchiverOptions> = {}): Promise<void> {
  await archiveOnce(await open(options));
}

function putting(key: string, value: string): Batch {
  return {
    conditions: [],
    operations: [{ type: 'put', table: 'rows', key: Buffer.from(key), value: Buffer.from(value) }],
  };
}

/** Resolves with a time after this write and before the next. */
async function put(key: string, value: string): Promise<number> {
  await client.batch(putting(key, value));
  return quietMoment();
}

async function replayed(request: RestoreRequest, owner = 'ours'): Promise<string> {
  const plan = await planRestore(store, request);
  const directory = await mkdtemp(join(cluster.directory, 'replay-'));
  return replayToBackup(new ArchiveFiles(store, owner), { plan, directory });
}

async function rowsAt(to: RestoreRequest['to'], chain?: number): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  await decodeBackup(createReadStream(await replayed({ to, chain })), {
    rows: async (rows) => {
      for (const [key, value] of rows)
        found[Buffer.from(key).toString().slice('rows\0'.length)] = Buffer.from(value).toString();
    },
  });
  return found;
}

async function restart(meanwhile: (directory: string) => Promise<void> | void): Promise<void> {
  await client.close();
  await cluster.stopServer(1);
  await meanwhile(cluster.directoryOf(1));
  await (await cluster.startServer(1)).ready(60_000);
  client = await cluster.client();
}

function shiftClock(offsetMs: number): void {
  vi.spyOn(Date, 'now').mockImplementation(() => realNow() + offsetMs);
}

async function newestSegment(): Promise<string> {
  return segmentName(catalogOf(await store.list()).segments.at(-1)!);
}

describe('replay', () => {
  test('repeats failed conditions, and the outcomes of requests that were first sent before the base', async () => {
    const [applied, failed] = [1, 2].map(() => ({ requestId: formatRequestId(mintRequestId(Date.now())) }));
    const ifOpen = {
      ...putting('b', 'wrong'),
      conditions: [{ table: 'rows', key: Buffer.from('open'), exists: true }],
    };
    await client.batch(putting('a', 'first'), applied);
    await expect(client.batch(ifOpen, failed)).rejects.toThrow(ConditionFailedError);
    await archive();
    await expect(client.batch(ifOpen)).rejects.toThrow(ConditionFailedError);
    await put('a', 'second');
    await put('open', 'yes');
    await client.batch(putting('a', 'first'), applied);
    await expect(client.batch(ifOpen, failed)).rejects.toThrow(ConditionFailedError);
    await quietMoment();
    await archive();
    expect(await rowsAt('latest')).toEqual({ a: 'second', open: 'yes' });
  });

  test('goes by the wall clock while log time lags, also for writes that no archiver watched', async () => {
    await archive();
    const before = await put('a', 'before');
    await restart(() => shiftClock(300_000));
    const first = await put('a', 'first');
    const second = await put('a', 'second');
    expect(client.timeMs()).toBeLessThan(second - 200_000);
    await restart(() => shiftClock(600_000));
    await put('a', 'third');
    await archive();
    expect(await rowsAt(before + 100_000)).toEqual({ a: 'before' });
    expect(await rowsAt(first)).toEqual({ a: 'first' });
    expect(await rowsAt(second)).toEqual({ a: 'second' });
  });

  test('under concurrent writes, has all that was acknowledged and nothing that began later', async () => {
    await archive();
    const writes: { key: string; begunMs: number; doneMs: number }[] = [];
    const writers = ['a', 'b', 'c'].map(async (name) => {
      for (let i = 0; i < 30; i++) {
        const begunMs = Date.now();
        await client.batch(putting(`${name}${i}`, ''));
        writes.push({ key: `${name}${i}`, begunMs, doneMs: Date.now() });
        if (name === 'a' && i % 10 === 0) await archive({ baseIntervalMs: 0 });
      }
    });
    await Promise.all(writers);
    await quietMoment();
    await archive();
    for (const { doneMs: timeMs } of writes.filter((_, at) => at % 9 === 0)) {
      const rows = await rowsAt(timeMs);
      const wrong = writes.filter(({ key, begunMs, doneMs }) =>
        key in rows ? begunMs > timeMs + 1 : doneMs <= timeMs,
      );
      expect(wrong).toEqual([]);
    }
  });

  test('gives the contents of a backup from a base of several parts and a log of several pages', async () => {
    const large = (): string => randomBytes(450_000).toString('hex');
    for (let i = 0; i < 11; i++) await put(`base-${i}`, large());
    await archive();
    for (let i = 0; i < 6; i++) await put(`log-${i}`, large());
    await archive();
    expect(catalogOf(await store.list()).parts).toHaveLength(2);
    const { contents } = await decodeBackup(ask('GET', '/v1/backup'));
    expect(await decodeBackup(createReadStream(await replayed({ to: 'latest' })))).toMatchObject({
      contents,
    });
  });

  test('refuses times outside the archive, another cluster, damaged files and gaps', async () => {
    await expect(rowsAt('latest')).rejects.toThrow('there is no archive in');
    const early = await put('a', '0');
    await archive();
    await put('a', '1');
    await archive();
    const middle = await newestSegment();
    const late = await put('a', '2');
    await archive();
    for (const timeMs of [early, Date.now() + 1])
      await expect(rowsAt(timeMs)).rejects.toThrow(/can't be restored\ncan be restored: /);
    await expect(replayed({ to: late }, 'theirs')).rejects.toThrow('belongs to another cluster: ours');
    for (const name of [middle, ...(await store.list()).filter((one) => !one.endsWith('.log'))]) {
      const bytes = (await store.get(name))!;
      for (const damaged of [bytes.with(-33, bytes.at(-33)! ^ 1), bytes.subarray(0, 5)]) {
        await store.put(name, damaged);
        await expect(rowsAt(late)).rejects.toThrow(`${name} is damaged`);
      }
      await store.put(name, bytes);
    }
    expect(await rowsAt(late)).toEqual({ a: '2' });
    await store.put(middle, (await store.get(await newestSegment()))!);
    await expect(rowsAt(late)).rejects.toThrow(`${middle} was written as`);
    await store.delete(middle);
    for (const to of [late, 'latest'] as const)
      await expect(rowsAt(to)).rejects.toThrow('the log has a gap after entry');
    await archive();
    expect(await rowsAt('latest')).toEqual({ a: '2' });
  });
});

describe('the archiver', () => {
  test('reads compacted entries from the disk; when they are gone, takes a new base and reports the gap', async () => {
    await archive();
    const kept = await put('a', 'kept');
    await buffer(ask('POST', '/v1/snapshot'));
    await archive();
    const lost = await put('a', 'lost');
    for (let i = 0; i < 5; i++) await put('a', 'x'.repeat(50_000));
    await put('a', 'last');
    await buffer(ask('POST', '/v1/snapshot'));
    await archive();
    expect(reports.join('\n')).toMatch(
      /compacted past entry.*\n.*chain 2.*\n.*times between .* can't be restored/,
    );
    await expect(rowsAt(lost)).rejects.toThrow("can't be restored: between");
    expect(await rowsAt(kept)).toEqual({ a: 'kept' });
    expect(await rowsAt('latest')).toEqual({ a: 'last' });
  });

  test('asks which chain is meant if the clock went back', async () => {
    await archive();
    await put('a', 'old');
    shiftClock(600_000);
    await archive();
    shiftClock(0);
    await archive();
    const timeMs = await put('a', 'new');
    await archive();
    await expect(rowsAt(timeMs)).rejects.toThrow('choose one with -chain');
    expect(await rowsAt(timeMs, 2)).toEqual({ a: 'new' });
  });

  test('offers no times for which the clock was wrong while it was not running', async () => {
    await archive();
    shiftClock(600_000);
    await put('a', 'ahead');
    shiftClock(0);
    const timeMs = await put('a', 'corrected');
    await archive();
    expect(reports.join()).toContain("the leader's clock went back");
    await expect(rowsAt(timeMs)).rejects.toThrow("can't be restored: between");
  });

  test('continues after an upload that failed but arrived, and after a damaged last file', async () => {
    const archiver = await open();
    await archiveOnce(archiver);
    const first = await put('a', '1');
    const realPut = store.put.bind(store);
    vi.spyOn(store, 'put').mockImplementationOnce(async (name, bytes) => {
      await realPut(name, bytes);
      throw new Error('the answer was lost');
    });
    await expect(archiver.copyLog()).rejects.toThrow('the answer was lost');
    await put('b', '2');
    await archiver.copyLog();
    expect(await rowsAt('latest')).toEqual({ a: '1', b: '2' });
    await store.put(await newestSegment(), Buffer.from('damaged'));
    await archive();
    expect(reports.join()).toContain('is damaged');
    expect(await rowsAt(first)).toEqual({ a: '1' });
    expect(await rowsAt('latest')).toEqual({ a: '1', b: '2' });
  });

  test('keeps nothing of a base that ends early', async () => {
    async function* base(): AsyncGenerator<Uint8Array> {
      const endFrameBytes = 37;
      yield (await buffer(source.base())).subarray(0, -endFrameBytes);
    }
    await expect(archive({ source: { ...source, base } })).rejects.toThrow('the snapshot ends early');
    expect(catalogOf(await store.list())).toMatchObject({ bases: [], parts: [] });
    await expect(rowsAt('latest')).rejects.toThrow('has no complete base');
  });

  test('changes nothing in the archive of another cluster or another history', async () => {
    const copy = join(cluster.directory, 'copy');
    await archive();
    await restart((directory) => cp(directory, copy, { recursive: true }));
    await put('a', 'original');
    await archive();
    const names = await store.list();
    await expect(archive({ files: new ArchiveFiles(store, 'theirs') })).rejects.toThrow('another cluster');
    await restart(async (directory) => {
      await rm(directory, { recursive: true });
      await rename(copy, directory);
    });
    await expect(archive()).rejects.toThrow('an older copy of its disks');
    for (let i = 0; i < 5; i++) await put('a', 'other');
    await expect(archive()).rejects.toThrow('an older copy of its disks');
    await restart((directory) => rm(directory, { recursive: true }));
    const schedule = { intervalMs: 10, signal: new AbortController().signal, report };
    const archiver = await open({ windowMs: 0, baseIntervalMs: 0 });
    await expect(archiveContinuously(archiver, schedule)).rejects.toThrow('restored, recovered or emptied');
    expect(await store.list()).toEqual(names);
  });

  test('makes no pause after a few large entries, because replicas keep only so many bytes', async () => {
    await archive();
    for (let i = 0; i < 40; i++) await client.batch(putting(`key ${i}`, 'x'.repeat(50_000)));
    const archiver = await open();
    const copyLog = vi.spyOn(archiver, 'copyLog');
    const stopped = new AbortController();
    const running = archiveContinuously(archiver, { intervalMs: 3_600_000, signal: stopped.signal, report });
    try {
      await expect.poll(() => copyLog.mock.settledResults[1]?.type).toBe('fulfilled');
    } finally {
      stopped.abort();
      await running;
    }
    expect(copyLog).toHaveBeenCalledTimes(2);
  });

  test('prunes what lies before its window', async () => {
    await archive();
    const old = await put('a', 'old');
    await archive({ baseIntervalMs: 0 });
    shiftClock(600_000);
    const recent = await put('b', 'recent');
    await archive({ windowMs: 300_000, baseIntervalMs: 0 });
    await expect(rowsAt(old)).rejects.toThrow("can't be restored");
    expect(await rowsAt(recent - 100_000)).toEqual({ a: 'old' });
  });

  test('leaves a reserve on its disk, and deletes the temporary file of a killed process', async () => {
    await store.put('nightly.backup', Buffer.from('kept'));
    await writeFile(join(store.location, 'archive-0123456789abcdef.tmp'), 'half');
    store = new DirectoryStore(store.location, 2 ** 60);
    await expect(archive()).rejects.toThrow('MiB free: add space');
    expect(await store.list()).toEqual(['nightly.backup']);
  });
});

test('the routes need a signature and a valid index', async () => {
  for (const [method, path] of [
    ['POST', 'begin'],
    ['GET', 'base'],
    ['GET', 'log?after=1'],
  ] as const) {
    const answer = await cluster.send(1, { method, path: `/v1/archive/${path}` }, { signed: false });
    expect(answer.status).toBe(403);
  }
  await expect(buffer(source.page(-1))).rejects.toThrow('after must be the index of a log entry');
});
