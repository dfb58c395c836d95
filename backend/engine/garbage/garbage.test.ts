import { afterEach, describe, expect, it, vi } from 'vitest';
import { endStream } from '../../../base/async/owned_stream.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { isEssential, type Batch } from '../../../s3db/database.ts';
import { anyone, bytesOf, newBucket, put } from '../../../tests/contract/requests.ts';
import { recordBackup } from '../../state/backup_rows.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import type { Engine, EngineOptions } from '../engine.ts';
import { stallArchive, whileArchiving } from '../../testing/fake_archiver.ts';
import { encodeDeleted } from '../rows/deleted_row.ts';
import { deletedPrefix } from '../rows/row_keys.ts';
import { stateKey } from '../../state/keys.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';
import type { SpaceKind } from './scarce_space.ts';

const minuteMs = 60_000;
const hourMs = 3_600_000;

let fixture: Fixture;
let bucket: string;
let nowMs: number;
let scarce: SpaceKind[];
let warnings: Record<string, unknown>[];
/** Keys of the objects by the locators of their content, in hex. Those that begin with "inline" count as inline. */
let names: Map<string, string>;

async function open(options: Partial<EngineOptions> = {}): Promise<void> {
  nowMs = 2_000_000_000_000;
  scarce = [];
  warnings = [];
  names = new Map();
  fixture = await openFixture({
    gcDelayMs: hourMs,
    clock: () => nowMs,
    monotonicClock: () => nowMs,
    isSpaceScarce: async (kind) => scarce.includes(kind),
    logger: { ...quietLogger, warn: (fields: object) => void warnings.push({ ...fields }) },
    ...options,
  });
  const isInline = (locator: Uint8Array): boolean =>
    names.get(Buffer.from(locator).toString('hex'))?.startsWith('inline') === true;
  Object.assign(fixture.data, { isInline });
  bucket = await newBucket(fixture.engine);
  await fixture.engine.collectGarbage();
}

afterEach(async () => {
  await fixture.close();
  vi.useRealTimers();
});

async function store(key: string): Promise<void> {
  await put(fixture.engine, { bucket, key }, 'x'.repeat(1000));
  names.set([...fixture.data.live].at(-1)!, key);
}

/** Stores and deletes the objects, one each minute. */
async function discard(...keys: string[]): Promise<void> {
  for (const key of keys) {
    await store(key);
    await fixture.engine.deleteObject({ bucket, key, authorize: anyone });
    nowMs += minuteMs;
  }
}

/** Collects garbage, and returns the keys whose content is left in the data store. */
async function collect(): Promise<(string | undefined)[]> {
  await fixture.engine.collectGarbage();
  return [...fixture.data.live]
    .map((locator) => names.get(locator))
    .filter((key) => !key?.startsWith('inline'));
}

async function rowsUnder(table: 'objects' | 'state', prefix: Uint8Array): Promise<number> {
  return (await fixture.state.inner.scan({ table, prefix, limit: 100 })).items.length;
}

const garbageRows = (): Promise<number> => rowsUnder('objects', deletedPrefix());

function backUp(): Promise<void> {
  return fixture.state.inner.batch({
    conditions: [],
    operations: recordBackup({ createdMs: nowMs, index: 1 }, []),
  });
}

/** Lets the timers of the engine run, in seconds, until the condition holds. Returns how much of their time has passed. */
async function timeUntil(condition: () => boolean | Promise<boolean>): Promise<number> {
  const startMs = nowMs;
  while (!(await condition())) {
    nowMs += 1000;
    vi.advanceTimersByTime(1000);
    // The reads and writes of a pass take real time.
    for (let i = 0; i < 20; i++) await fixture.state.inner.set('users', Buffer.from('tick'), Buffer.of(i));
  }
  return nowMs - startMs;
}

describe('while space is scarce', () => {
  it('the oldest garbage goes first, in growing steps, and the log says how far back a restore reaches', async () => {
    await open();
    const startMs = nowMs;
    await discard('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h');
    expect(await collect()).toHaveLength(8);
    scarce = ['content'];
    expect(await collect()).toEqual(['b', 'c', 'd', 'e', 'f', 'g', 'h']);
    expect(await collect()).toEqual(['d', 'e', 'f', 'g', 'h']);
    expect(warnings.at(-1)).toEqual({ restoreFrom: new Date(startMs + 2 * minuteMs + 1).toISOString() });
    scarce = [];
    expect(await collect()).toEqual(['d', 'e', 'f', 'g', 'h']);
    scarce = ['content'];
    expect(await collect()).toEqual(['e', 'f', 'g', 'h']);
  });

  it('what was just deleted stays, and everything while deletion is halted', async () => {
    await open();
    scarce = ['content'];
    await discard('a');
    nowMs -= minuteMs - 9000;
    expect(await collect()).toEqual(['a']);
    nowMs += minuteMs;
    await fixture.state.set('state', auditHaltedKey, Buffer.of(1));
    expect(await collect()).toEqual(['a']);
    await fixture.state.delete('state', auditHaltedKey);
    expect(await collect()).toEqual([]);
  });

  it('what the last backup names stays, within its limit', async () => {
    let limitBytes = 3000;
    await open({ keepForBackupBytes: async () => limitBytes });
    await discard('before');
    nowMs += 20 * minuteMs;
    await backUp();
    await discard('a', 'b', 'c');
    scarce = ['content'];
    for (let i = 0; i < 5; i++) expect(await collect()).toEqual(['a', 'b', 'c']);
    limitBytes = 2500;
    for (let i = 0; i < 5; i++) expect(await collect()).toEqual(['b', 'c']);
  });

  it('only garbage on the disk that lacks space goes', async () => {
    await open();
    await discard('a', 'inline 1', 'b');
    scarce = ['inline'];
    for (let i = 0; i < 3; i++) expect(await collect()).toEqual(['a', 'b']);
    expect(await garbageRows()).toBe(2);
    await discard('inline 2');
    scarce = ['inline', 'metadata'];
    expect(await collect()).toEqual(['a', 'b']);
    // Without inline garbage, the rows of other content are all that can make room.
    expect(await collect()).toEqual(['b']);
    await discard('inline 3');
    scarce = ['content'];
    for (let i = 0; i < 3; i++) expect(await collect()).toEqual([]);
    expect(await garbageRows()).toBe(1);
  });

  it('a download through another gateway keeps its content, and nothing else', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await open();
    const other = await fixture.another({ type: 'distributed', runsBackgroundJobs: false });
    await store('read');
    const reading = await other.getObject({ bucket, key: 'read', authorize: anyone });
    await fixture.engine.deleteObject({ bucket, key: 'read', authorize: anyone });
    await discard('unread');
    await timeUntil(async () => (await rowsUnder('state', stateKey('engine:reads:'))) === 1);
    nowMs += 10_000;
    scarce = ['content'];
    for (let i = 0; i < 4; i++) expect(await collect()).toEqual(['read']);
    expect(await bytesOf(reading)).toHaveLength(1000);
    await timeUntil(async () => (await rowsUnder('state', stateKey('engine:reads:'))) === 0);
    expect(await collect()).toEqual([]);
  });

  it('the pause between two passes ends', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await open();
    await discard('a');
    scarce = ['content'];
    expect(await timeUntil(() => fixture.data.live.size === 0)).toBeLessThan(minuteMs);
  });
});

describe('a read that outlasts the delay', () => {
  const read = (engine: Engine, key: string) => engine.getObject({ bucket, key, authorize: anyone });
  const listed = (): Promise<number> => rowsUnder('state', stateKey('engine:reads:'));

  it('keeps its content until it ends, and nothing else', async () => {
    await open({ gcDelayMs: 1 });
    await store('read');
    const readings = [await read(fixture.engine, 'read'), await read(fixture.engine, 'read')];
    await fixture.engine.deleteObject({ bucket, key: 'read', authorize: anyone });
    await discard('unread');
    for (const reading of readings) {
      expect(await collect()).toEqual(['read']);
      expect(await bytesOf(reading)).toHaveLength(1000);
    }
    expect(await collect()).toEqual([]);
  });

  it('keeps it as long as it takes bytes, but not once it has stalled', async () => {
    await open({ gcDelayMs: 1 });
    await store('read');
    const pieces = (await read(fixture.engine, 'read')).body[Symbol.asyncIterator]();
    await fixture.engine.deleteObject({ bucket, key: 'read', authorize: anyone });
    for (let step = 0; step < 4; step++) {
      nowMs += 14 * minuteMs;
      if (step === 2) await pieces.next();
      expect(await collect()).toEqual(['read']);
    }
    nowMs += 2 * minuteMs;
    expect(await collect()).toEqual([]);
    await pieces.return?.();
  });

  it('keeps it through another gateway, also before that has told of it, but not once that is gone', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await open({ gcDelayMs: 1, hasOtherGateways: true });
    const other = await fixture.another({ runsBackgroundJobs: false });
    await store('read');
    const reading = await read(other, 'read');
    await fixture.engine.deleteObject({ bucket, key: 'read', authorize: anyone });
    nowMs += 1000;
    expect([await collect(), await listed()]).toEqual([['read'], 0]);
    await timeUntil(async () => (await listed()) === 1);
    const untilMs = nowMs + 2 * minuteMs;
    await timeUntil(() => nowMs >= untilMs);
    expect(await collect()).toEqual(['read']);
    await other.close();
    nowMs += minuteMs;
    expect([await collect(), await listed()]).toEqual([[], 0]);
    await endStream(reading.body);
  });

  it('is not what many short ones make, however they overlap', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await open({ hasOtherGateways: true });
    await store('hot');
    let reading = await read(fixture.engine, 'hot');
    let seconds = 0;
    await timeUntil(async () => {
      const next = await read(fixture.engine, 'hot');
      await bytesOf(reading);
      reading = next;
      expect(await listed()).toBe(0);
      return ++seconds > 10;
    });
    await bytesOf(reading);
  });
});

it('inline content is not kept for a backup, and does not count against its limit', async () => {
  await open({ keepForBackupBytes: async () => 1000 });
  await backUp();
  await discard('a', 'inline 1', 'inline 2');
  nowMs += hourMs;
  const batches: Batch[] = [];
  fixture.state.onBatch = (batch, apply) => (batches.push(batch), apply());
  expect(await collect()).toEqual(['a']);
  expect(await garbageRows()).toBe(1);
  // A nearly full database must not get the content a second time, in a condition.
  const conditions = batches.flatMap((batch) => batch.conditions);
  expect(conditions.filter((one) => 'key' in one && one.key.length === 32)).toEqual([]);
  expect(batches.every(isEssential)).toBe(true);
});

it('the delay that is in effect is read before anything is freed', async () => {
  let delayMs = hourMs;
  await open({ gcDelayMs: 1, readGcDelayMs: async () => delayMs });
  await discard('a', 'b');
  expect(await collect()).toEqual(['a', 'b']);
  delayMs = 1.5 * minuteMs;
  expect(await collect()).toEqual(['b']);
});

describe('the pause after a long pass', () => {
  /** Makes the removal of "a" take a minute, and returns the time from then until the next pass frees "b". */
  async function pauseAfterRemoval(outcome: () => Promise<void>): Promise<number> {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    await open({ gcDelayMs: 1, garbageIntervalMs: 5000 });
    await discard('a');
    fixture.data.onRemove = async () => {
      fixture.data.onRemove = () => Promise.resolve();
      await discard('b');
      vi.advanceTimersByTime(minuteMs);
      await outcome();
    };
    await timeUntil(() => names.size === 2);
    let seconds = 0;
    return timeUntil(() => fixture.data.live.size === 0 || ++seconds > 60);
  }

  it('is the usual one if the pass freed something', async () => {
    expect(await pauseAfterRemoval(() => Promise.resolve())).toBeLessThan(minuteMs);
  });

  it('is long if it was in vain', async () => {
    expect(await pauseAfterRemoval(() => Promise.reject(new Error('the disk fails')))).toBe(minuteMs);
  });
});

describe('the archive on the disks', () => {
  it('holds content until it has the deletion, whatever the delay is', async () => {
    await open({ gcDelayMs: 1 });
    await stallArchive(fixture.state);
    await discard('a');
    expect(await collect()).toEqual(['a']);
    expect(await whileArchiving(fixture.state, collect)).toEqual([]);
  });

  it.each([1, hourMs])('holds scarce space only briefly, with a delay of %i ms', async (gcDelayMs) => {
    await open({ gcDelayMs });
    await discard('a');
    await stallArchive(fixture.state);
    scarce = ['content'];
    nowMs += 20_000;
    expect(await collect()).toEqual(['a']);
    nowMs += 20_000;
    expect(await collect()).toEqual([]);
    expect(warnings).toContainEqual({ stuckMs: 40_000 });
  });

  it('holds only the old copies of moved objects once it has been stuck for an hour', async () => {
    await open({ gcDelayMs: 1 });
    await stallArchive(fixture.state);
    await discard('moved');
    for await (const key of fixture.state.listKeys('objects', deletedPrefix()))
      await fixture.state.set('objects', key, encodeDeleted({ deletedMs: nowMs, isMoved: true }));
    await discard('deleted');
    nowMs += hourMs;
    expect(await collect()).toEqual(['moved']);
  });
});
