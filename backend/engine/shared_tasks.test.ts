import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { Job } from '../../base/async/job.ts';
import type { Batch, Operation } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { alice, anyone, put, region, startUpload } from '../../tests/contract/requests.ts';
import { recordBackup } from '../state/backup_rows.ts';
import type { GlobalState, Table } from '../state/global_state.ts';
import { encodeLifecycle } from '../lifecycle/rules.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import type { Engine, EngineOptions } from './engine.ts';
import { deletedKey, deletedPrefix } from './rows/row_keys.ts';
import { stateKey } from '../state/keys.ts';
import { decodeDeleted, encodeDeleted } from './rows/deleted_row.ts';
import { openFixture, type Fixture } from './testing/fixture.ts';
import { countLifecyclePasses } from './garbage/backlogs.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
let nowMs: number;
let fixture: Fixture;
afterEach(() => fixture.close());

async function open(options: Partial<EngineOptions> = {}): Promise<void> {
  nowMs = Date.UTC(2026, 0, 1, 12);
  const clocks = { clock: () => nowMs, monotonicClock: () => nowMs };
  fixture = await openFixture({ ...clocks, gcDelayMs: hourMs, runsBackgroundJobs: false, ...options });
}

/** Returns the shared metadata for one gateway. `before` sees each of its batches, and may wait or throw. */
function watched(before: (batch: Batch) => Promise<void> | void): GlobalState {
  const { state } = fixture;
  const batch: GlobalState['batch'] = async (one) => {
    await before(one);
    return state.batch(one);
  };
  return Object.assign(Object.create(state) as GlobalState, { batch });
}

const hasKey = ({ operations }: Batch, text: string): boolean =>
  operations.some(({ key }) => Buffer.from(key).includes(text));
const deletes = ({ operations }: Batch): boolean =>
  operations.some(({ type, table }) => type === 'delete' && table !== 'state');

/** Opens a gateway that takes no task before `released`, and takes over a silent one's soon. */
function openLeader(
  released: (batch: Batch) => Promise<unknown>,
  options: Partial<EngineOptions> = {},
): Promise<Engine> {
  const state = watched(async (batch) => {
    if (hasKey(batch, 'partition-lease')) await released(batch);
  });
  return fixture.another({ state, garbageLeaseMs: 100, ...options });
}

/** Opens a gateway that helps. After some deletions, it writes nothing more, as if it were killed. Resolves then. */
async function helpAndDie(deletions: number, options: Partial<EngineOptions> = {}): Promise<void> {
  const death = Promise.withResolvers<undefined>();
  let left = deletions;
  const state = watched((batch) => {
    if (deletes(batch)) left--;
    if (left >= 0) return;
    death.resolve(undefined);
    throw new UnavailableError('killed');
  });
  await fixture.another({ state, runsBackgroundJobs: true, garbageLeaseMs: hourMs, ...options });
  await death.promise;
}

/** Returns a function that runs `start` at its first call, and always returns that result. */
function once(start: () => Promise<unknown>): () => Promise<unknown> {
  let started: Promise<unknown> | undefined;
  return () => (started ??= start());
}

async function valuesUnder(table: Table, prefix: Uint8Array): Promise<Uint8Array[]> {
  return (await fixture.state.scan({ table, prefix, limit: 10_000 })).items.map(({ value }) => value);
}

const taskRows = (job: string): Promise<unknown[]> =>
  valuesUnder('state', stateKey('engine:task:', job, ':'));

/** Adds rows of deleted content of one byte each. */
async function addGarbage(count: number, ageMs: number, firstByteMask = 0): Promise<void> {
  const value = encodeDeleted({
    deletedMs: nowMs - ageMs,
    storedMs: nowMs - ageMs,
    sizeBytes: 1,
    isInline: false,
  });
  const operations = Array.from({ length: count }, (_, at): Operation => {
    const id = createHash('sha256').update(`${ageMs}/${at}`).digest();
    id[0]! |= firstByteMask;
    return { type: 'put', table: 'objects', key: deletedKey(id), value };
  });
  await fixture.state.batch({ conditions: [], operations });
}

/** Returns how many rows of garbage are left, by their age in hours. */
async function garbageByAge(): Promise<Record<number, number>> {
  const counts: Record<number, number> = {};
  for (const value of await valuesUnder('objects', deletedPrefix())) {
    const hours = (nowMs - decodeDeleted(value).deletedMs) / hourMs;
    counts[hours] = (counts[hours] ?? 0) + 1;
  }
  return counts;
}

const backUp = (ageMs: number): Promise<void> =>
  fixture.state.batch({
    conditions: [],
    operations: recordBackup({ createdMs: nowMs - ageMs, index: 1 }, []),
  });

it('gateways share much garbage within the guards of the leader, who takes over from a killed one', async () => {
  await open();
  await backUp(3 * hourMs);
  await addGarbage(3300, 4 * hourMs);
  await addGarbage(100, 2 * hourMs);
  await addGarbage(100, 0);
  // By its own settings, the helper would free everything.
  const leader = await openLeader(
    once(() => helpAndDie(1, { gcDelayMs: 0 })),
    { keepForBackupBytes: async () => 1000 },
  );
  expect(await leader.collectGarbage()).toBe(true);
  expect(await garbageByAge()).toEqual({ 0: 100, 2: 100 });
  expect(await taskRows('gc')).toEqual([]);
  expect(await valuesUnder('state', Buffer.from('partition-lease/'))).toEqual([]);
});

it('the limit of what is kept for a backup applies to all partitions together', async () => {
  await open({ keepForBackupBytes: async () => 2500 });
  await backUp(9 * hourMs);
  await addGarbage(2600, 4 * hourMs);
  await addGarbage(300, 2 * hourMs);
  const leader = await openLeader(once(() => helpAndDie(1)));
  expect(await leader.collectGarbage()).toBe(true);
  expect(await garbageByAge()).toEqual({ 2: 300 });
});

it('no task frees garbage once deletion is halted', async () => {
  await open();
  await addGarbage(2500, 2 * hourMs);
  const leader = await openLeader(() => fixture.state.set('state', auditHaltedKey, Buffer.of(1)));
  await leader.collectGarbage();
  expect(await garbageByAge()).toEqual({ 2: 1500 });
});

it('the leader frees a small backlog without tasks, however much garbage is kept', async () => {
  await open();
  await addGarbage(500, 2 * hourMs);
  await addGarbage(2500, 0);
  const leader = await openLeader(() => Promise.reject(new Error('a task was taken')));
  expect(await leader.collectGarbage()).toBe(true);
  expect(await garbageByAge()).toEqual({ 0: 2500 });
});

it.each([0, 2200])(
  'shares the half of a backlog that an interrupted pass has left, beside %i kept contents',
  async (kept) => {
    await open();
    await addGarbage(4500, 2 * hourMs, 0x80);
    if (kept > 0) await addGarbage(kept, 0);
    let hasShared = false;
    const leader = await openLeader(async () => (hasShared = true));
    expect(await leader.collectGarbage()).toBe(true);
    expect(hasShared).toBe(true);
    expect(await garbageByAge()).toEqual(kept > 0 ? { 0: kept } : {});
  },
);

describe('a slow pass', () => {
  let delayMs: number;
  let isScarce: boolean;
  async function openChangeable(): Promise<void> {
    [delayMs, isScarce] = [hourMs, false];
    await open({
      readGcDelayMs: async () => delayMs,
      keepForBackupBytes: async () => Infinity,
      isSpaceScarce: async (kind) => isScarce && kind === 'content',
    });
  }

  it.each<[string, () => unknown]>([
    ['the delay is raised', () => (delayMs = dayMs)],
    ['the first backup is made', () => backUp(0)],
    ['deletion is halted', () => fixture.state.set('state', auditHaltedKey, Buffer.of(1))],
    ['space gets scarce', () => (isScarce = true)],
  ])('ends when %s', async (_, change) => {
    await openChangeable();
    await addGarbage(1100, 2 * hourMs);
    let pages = 0;
    fixture.state.onScan = async ({ prefix }) => {
      if (Buffer.compare(prefix, deletedPrefix()) !== 0 || ++pages !== 2) return;
      await change();
      await addGarbage(10, 0, 0xff);
      nowMs += 2 * hourMs;
    };
    await fixture.engine.collectGarbage();
    expect(await garbageByAge()).toEqual({ 2: 10, 4: 100 });
  });

  it('notices a halt within a page while its steps are small', async () => {
    await openChangeable();
    await addGarbage(100, 2 * hourMs);
    using atOnce = vi.spyOn(Job.prototype, 'atOnce');
    atOnce.mockImplementation((most) => {
      if (most < 1000) return most;
      void fixture.state.set('state', auditHaltedKey, Buffer.of(1));
      nowMs += hourMs;
      return 16;
    });
    await fixture.engine.collectGarbage();
    expect(await garbageByAge()).toEqual({ 3: 84 });
  });

  it('is not slow while space is scarce, also in its shared parts', async () => {
    await openChangeable();
    using admitted = vi.spyOn(Job.prototype, 'map');
    await addGarbage(3300, 2 * hourMs);
    isScarce = true;
    await fixture.engine.collectGarbage();
    expect([await garbageByAge(), admitted.mock.calls.length]).toEqual([{}, 0]);
  });
});

const buckets = ['large', 'small'];
const lifecycle = { rowsPerPage: 2, tickMs: hourMs };

/** Fills the buckets with keys of three versions, of which the rules delete the oldest. Returns all that must stay. */
async function addVersions(): Promise<string[]> {
  const { engine } = fixture;
  const rules = ['a', 'c'].map((prefix) => ({
    ...{ id: prefix, enabled: true, filter: { form: 'filter', prefix } as const },
    ...{ noncurrentExpiration: { days: 1, newer: 1 }, abortDays: 1 },
  }));
  const settings = new Map([
    ['lifecycle', encodeLifecycle(rules)],
    ['versioning', 'Enabled'],
  ] as const);
  const staying: string[] = [];
  for (const bucket of buckets) {
    await engine.createBucket({ bucket, owner: alice, region, settings });
    const keys = Array.from({ length: bucket === 'large' ? 30 : 3 }, (_, at) => `${'abc'[at % 3]}${at}`);
    for (const round of [0, 1, 2]) {
      const written = await Promise.all(keys.map((key) => put(engine, { bucket, key }, '')));
      staying.push(
        ...written.filter((_, at) => round > 0 || at % 3 === 1).map(({ versionId }) => versionId!),
      );
    }
    await startUpload(engine, { bucket, key: 'c' });
  }
  nowMs += 3 * dayMs;
  return staying.sort();
}

async function expectDone(staying: readonly string[]): Promise<void> {
  const ids: string[] = [];
  for (const bucket of buckets) {
    const { versions } = await fixture.engine.listObjectVersions({
      bucket,
      prefix: '',
      maxKeys: 1000,
      authorize: anyone,
    });
    ids.push(...versions.map(({ versionId }) => versionId));
  }
  expect(ids.sort()).toEqual(staying);
  expect(await valuesUnder('multipart', new Uint8Array())).toEqual([]);
  expect(await countLifecyclePasses(fixture.state, nowMs)).toEqual({ buckets: 2, pending: 0 });
  expect(await taskRows('lifecycle')).toEqual([]);
}

it('gateways share the rules of one bucket, and the leader takes over from a killed one', async () => {
  await open({ lifecycle });
  const staying = await addVersions();
  const leader = await openLeader(once(() => helpAndDie(3)));
  expect(await leader.runLifecycle()).toBe(true);
  await expectDone(staying);
});

it('a gateway whose clock is before the midnight of the round takes no range of it', async () => {
  await open({ lifecycle });
  const staying = await addVersions();
  const helpLate = async (): Promise<void> => {
    const lookedAgain = Promise.withResolvers<undefined>();
    const tasks = stateKey('engine:task:', 'lifecycle:');
    let looks = 0;
    const onScan: Fixture['state']['onScan'] = ({ prefix }) => {
      if (tasks.equals(prefix) && ++looks === 2) lookedAgain.resolve(undefined);
    };
    await fixture.another({
      state: Object.assign(Object.create(fixture.state) as GlobalState, { onScan }),
      clock: () => nowMs - 3 * dayMs,
      runsBackgroundJobs: true,
      garbageLeaseMs: hourMs,
    });
    await lookedAgain.promise;
  };
  const leader = await openLeader(once(helpLate));
  expect(await leader.runLifecycle()).toBe(true);
  await expectDone(staying);
});

it('another leader continues shared rules behind the ranges that have ended', async () => {
  await open({ lifecycle });
  const staying = await addVersions();
  // The leader does four keys alone and two in each task, so its first two tasks end with key a3.
  const leader = await openLeader(async (batch) => {
    if (hasKey(batch, 'lifecycle/2')) throw new UnavailableError('killed');
  });
  await expect(leader.runLifecycle()).rejects.toThrow('killed');
  await leader.close();
  expect(await taskRows('lifecycle')).not.toEqual([]);
  const starts: string[] = [];
  fixture.state.onScan = ({ table, startAfter = [] }) =>
    table === 'versions' && starts.push(Buffer.from(startAfter).toString());
  const next = await fixture.another({ garbageLeaseMs: 100 });
  expect(await next.runLifecycle()).toBe(true);
  expect(starts[0]).toMatch(/^large\0a3\D/);
  await expectDone(staying);
});

it('a range in which an action fails makes its bucket due again', async () => {
  await open({ lifecycle });
  const staying = await addVersions();
  fixture.state.onBatch = (batch, apply) =>
    deletes(batch) && hasKey(batch, 'c11') ? Promise.reject(new UnavailableError('away')) : apply();
  await fixture.engine.runLifecycle();
  expect(await countLifecyclePasses(fixture.state, nowMs)).toEqual({ buckets: 2, pending: 1 });
  fixture.state.onBatch = (_batch, apply) => apply();
  await fixture.engine.runLifecycle();
  await expectDone(staying);
});

it('a gateway that stops begins no further action of its page, each of which may wait for the database', async () => {
  await open({ lifecycle: { tickMs: hourMs } });
  await addVersions();
  for (let i = 0; i < 20; i++) await put(fixture.engine, { bucket: 'large', key: 'a0' }, '');
  nowMs += 3 * dayMs;
  let closing: Promise<void> | undefined;
  let reads = 0;
  fixture.state.onGet = async (table, key) => {
    if (table !== 'objects' || !Buffer.from(key).includes('a0')) return;
    reads++;
    closing ??= fixture.engine.close();
    await setImmediate();
    throw new UnavailableError('away');
  };
  expect(await fixture.engine.runLifecycle()).toBe(false);
  await closing;
  expect(reads).toBe(1);
});
