import { randomBytes } from 'node:crypto';
import { cp, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { DiskArchive } from '../../backend/distributed/archive/disk_archive.ts';
import { findArchives } from '../../backend/distributed/archive/find_archives.ts';
import { HistoryStore } from '../../backend/distributed/archive/history_store.ts';
import type { DistributedDataStore } from '../../backend/distributed/data_store.ts';
import { DistributedState } from '../../backend/distributed/distributed_state.ts';
import { secret } from '../../backend/distributed/testing/archive_cluster.ts';
import { openCluster } from '../../backend/distributed/testing/cluster.ts';
import { MemoryNode } from '../../backend/distributed/testing/memory_node.ts';
import { BackendError } from '../../backend/errors.ts';
import { diskBuckets, freeOrder } from '../../backend/migration/disks/rows.ts';
import * as hold from '../../backend/state/archive_hold.ts';
import { diskArchiveRow, type DiskArchiveReport } from '../../backend/state/archive_rows.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { systemClock } from '../../base/time/clock.ts';
import { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import { ArchiveRefusedError } from '../../s3db/backup/archive/archive_store.ts';
import { replayInto } from '../../s3db/backup/archive/replay.ts';
import { planRestore } from '../../s3db/backup/archive/restore_plan.ts';
import { auditHalted } from '../../s3db/backup/restore.ts';
import { StateMachine } from '../../s3db/state/state_machine.ts';
import { quietMoment } from '../../s3db/testing/quiet_moment.ts';
import { TestCluster } from '../../s3db/testing/test_cluster.ts';
import type { Config } from '../config/config.ts';
import { Settings } from '../config/settings.ts';
import { valuesRow } from '../config/stored_values.ts';
import { ArchiveWorker } from './archive_worker.ts';
import { Histories } from './histories.ts';
import { LeaderSource } from './leader_source.ts';
import type { ArchiverPorts } from './ports.ts';
import { Session } from './session.ts';

const key = Buffer.from('key');
const { signal } = new AbortController();

let cluster: TestCluster;
let nodes: MemoryNode[];
let data: DistributedDataStore;
let ports: ArchiverPorts;
let session: Session;
let world: {
  code: { data: number; parity: number };
  windowMs: number;
  isScarce: boolean;
  isFull?: boolean;
  nowMs: number;
};

beforeEach(async () => {
  cluster = await TestCluster.start({ size: 1 });
  nodes = Array.from({ length: 4 }, (_, id) => new MemoryNode(id));
  world = { code: { data: 2, parity: 2 }, windowMs: 3_600_000, isScarce: false, nowMs: 0 };
  await connect();
});

afterEach(async () => {
  vi.restoreAllMocks();
  await data.close();
  await cluster.close();
});

async function connect(): Promise<void> {
  const server = cluster.servers.get(1)!;
  const base = { state: new DistributedState(server.database()), nodes: () => nodes, logger };
  data = (await openCluster(world.code, { ...base, rs: () => world.code })).store;
  ports = {
    ...base,
    disks: new DiskArchive({ ...base, data, secret, randomBytes, clock: systemClock }),
    source: new LeaderSource({ endpoints: async () => [], localFeed: (ms) => server.logFeed(ms) }),
    clusterId: 'ours',
    code: () => world.code,
    windowMs: async () => world.windowMs,
    isSpaceScarce: async (options) =>
      options?.isAtReserve === true ? world.isFull === true : world.isScarce,
    requireFormat: async () => undefined,
    clock: { nowMs: Date.now, monotonicMs: () => world.nowMs },
  };
  await takeOver();
}

async function takeOver(): Promise<void> {
  session = new Session(ports, new Histories(ports), await diskArchiveRow.read(ports.state));
}

async function restart(meanwhile: (directory: string) => Promise<void>): Promise<void> {
  await data.close();
  await cluster.stopServer(1);
  await meanwhile(cluster.directoryOf(1));
  await (await cluster.startServer(1)).ready(60_000);
  await connect();
}

/** Lets all steps become due and run. Returns the last report. */
async function rounds(count = 2): Promise<DiskArchiveReport> {
  for (let round = 0; round < count; round++) {
    world.nowMs += 20_000;
    await quietMoment();
    await session.copy();
    await session.maintain(signal);
    await session.report();
  }
  return (await diskArchiveRow.read(ports.state))!;
}

async function put(value: string): Promise<number> {
  await ports.state.set('buckets', key, Buffer.from(value));
  return quietMoment();
}

/** Writes so many MiB to the log, of which `keptMiB` stay in the state. */
async function fill(logMiB: number, keptMiB: number): Promise<void> {
  const value = Buffer.alloc(512 * 1024);
  for (let at = 0; at < 2 * logMiB; at++)
    await ports.state.set('buckets', Buffer.from(`big${at % (2 * keptMiB)}`), value);
}

async function names(ending = ''): Promise<string[]> {
  const { history } = (await diskArchiveRow.read(ports.state))!;
  return (await ports.disks.history(history!).list()).filter((name) => name.endsWith(ending));
}

/** Returns the value that a history restores without the database. Default: the end of the newest one. */
async function restored(which: { history?: string | undefined; to?: number } = {}): Promise<string> {
  const { histories } = await findArchives({ nodes: nodes.slice(-world.code.data), secret });
  const { store } = histories.find(({ history }) => history === (which.history ?? history))!;
  const state = await StateMachine.open(await mkdtemp(join(cluster.directory, 'replay-')));
  try {
    const plan = await planRestore(store, { to: which.to ?? 'latest' });
    await replayInto(state, { files: new ArchiveFiles(store, 'ours'), plan });
    return Buffer.from((await state.get('buckets', key)) ?? []).toString();
  } finally {
    await state.close();
  }
}

describe('work and space', () => {
  test('an idle store gets no file, and its next change gets one at once', async () => {
    const first = await rounds(3);
    const { puts } = nodes[0]!;
    await ports.state.set('state', Buffer.from('repair-lease'), key);
    const idle = await rounds(3);
    expect(nodes[0]!.puts).toBe(puts);
    expect(idle).toMatchObject({ state: 'running', isIdle: true, lagMs: 0, spare: 2 });
    expect(idle.untilMs).toBeGreaterThan(first.untilMs);
    await put('new');
    await session.copy();
    expect(await restored()).toBe('new');
  });

  test('small segments are merged, also after an interruption, and all their times stay', async () => {
    await rounds();
    const times: number[] = [];
    for (let at = 0; at < 34; at++) {
      times.push(await put(String(at)));
      await session.copy();
    }
    vi.spyOn(HistoryStore.prototype, 'delete').mockRejectedValueOnce(new Error('killed'));
    await expect(rounds(1)).rejects.toThrow('killed');
    await takeOver();
    await rounds();
    expect((await names('.log')).length).toBeLessThan(8);
    expect([await restored({ to: times[5]! }), await restored()]).toEqual(['5', '33']);
  });

  test('the archive goes on after a kill between its first base and the next segment', async () => {
    await put('before');
    expect((await rounds(1)).state).toBe('starting');
    expect(await names('.base')).toHaveLength(1);
    await takeOver();
    await put('after');
    expect((await rounds()).state).toBe('running');
    expect(await restored()).toBe('after');
  });

  test('a base follows the size of the log, and the old one stays for the window', async () => {
    await rounds();
    const early = await put('early');
    await fill(17, 1);
    await put('late');
    await rounds(3);
    expect(await names('.base')).toHaveLength(2);
    expect(await restored({ to: early })).toBe('early');
    world.windowMs = 0;
    expect((await rounds()).bytes).toBeLessThan(2 * 1024 ** 2);
    expect(await restored()).toBe('late');
  });

  test.each(['segment', 'base'])('whole files outlast a new %s that a disk has refused', async (kind) => {
    world.windowMs = 0;
    await rounds();
    await put('whole');
    await session.copy();
    nodes[3]!.onPut = { kind: 'fail', afterBytes: 0 };
    for (let at = 0; at < 18; at++) {
      await put('weak');
      await session.copy();
    }
    if (kind === 'base') await fill(17, 1);
    await rounds(3);
    expect((await names('.log')).length).toBeLessThan(12);
    expect(await restored()).toBe('whole');
    if (kind === 'segment') return;
    nodes[3]!.onPut = undefined;
    await fill(17, 1);
    await rounds(3);
    expect(await names('.base')).toHaveLength(1);
  });

  test('it yields when a large base is due on scarce disks, and goes on by itself', async () => {
    await put('before');
    world.isScarce = true;
    expect((await rounds()).state).toBe('running');
    await fill(17, 10);
    await expect(rounds(1)).rejects.toThrow('no room');
    await put('after');
    expect((await rounds()).state).toBe('yielded');
    expect(await names('.rows')).toHaveLength(1);
    expect(await restored()).toBe('before');
    world.isScarce = false;
    expect((await rounds(3)).state).toBe('running');
    expect(await restored()).toBe('after');
  });

  test("it yields only on full disks while the freeing of MinIO's files needs it", async () => {
    await freeOrder.write(ports.state, { sinceMs: 1 });
    await diskBuckets
      .at('old')
      .write(ports.state, { bucket: 'old', stage: 'freeing', reason: undefined, usedMs: 0 });
    Object.assign(world, { isScarce: true, isFull: true });
    await rounds();
    await fill(17, 10);
    await expect(rounds(1)).rejects.toThrow('no room');
    await put('after');
    expect((await rounds()).state).toBe('yielded');
    world.isFull = false;
    expect((await rounds(3)).state).toBe('running');
    expect(await restored()).toBe('after');
  });

  test('another code gets a new base, for which the old one goes only if it can be read', async () => {
    await put('value');
    const store = ports.disks.history((await rounds()).history!);
    const [old] = await names('.base');
    Object.assign(world, { code: { data: 3, parity: 1 }, windowMs: 0 });
    await rounds(1);
    await store.delete((await names('.rows')).sort().at(-1)!);
    await rounds(1);
    expect(await names('.base')).toContain(old);
    await rounds();
    expect(new Set((await store.files()).map(({ parity }) => parity))).toEqual(new Set([1]));
    expect(await restored()).toBe('value');
  });

  test('a lost segment is replaced by a new base', async () => {
    await rounds();
    await put('lost');
    await session.copy();
    for (const { shards } of nodes) shards.delete([...shards.keys()].at(-1)!);
    expect(await rounds(4)).toMatchObject({ state: 'running', spare: 2 });
    expect(await restored()).toBe('lost');
  });
});

test('the hold is answered only once a base and its log exist', async () => {
  await session.copy();
  const confirm = vi.fn(async () => undefined);
  vi.spyOn(hold, 'beforeCopy').mockResolvedValue(confirm);
  await session.copy();
  expect(confirm).not.toHaveBeenCalled();
  await rounds();
  expect(confirm).toHaveBeenCalled();
});

describe('histories', () => {
  test('a crash between the shards of a segment and its row ends nothing', async () => {
    const { history } = await rounds();
    await put('value');
    vi.spyOn(ports.state, 'batch').mockRejectedValueOnce(new Error('killed'));
    await expect(session.copy()).rejects.toThrow('killed');
    await takeOver();
    expect((await rounds()).history).toBe(history);
    expect(await names('.base')).toHaveLength(1);
    expect(await restored()).toBe('value');
  });

  test('a database from an older copy begins its own history', async () => {
    const { history } = await rounds();
    await restart((directory) => cp(directory, `${directory}.old`, { recursive: true }));
    await put('newest');
    await rounds();
    await restart(async (directory) => {
      await rm(directory, { recursive: true });
      await rename(`${directory}.old`, directory);
    });
    await put('fork');
    expect((await rounds()).history).not.toBe(history);
    expect([await restored({ history }), await restored()]).toEqual(['newest', 'fork']);
  });

  test('an empty database leaves the disks alone, but a restored one begins a history', async () => {
    await put('good');
    const { history } = await rounds();
    for (const node of nodes) node.lineage = { lineage: 'a'.repeat(32), point: 1n };
    await restart((directory) => rm(directory, { recursive: true }));
    expect((await rounds()).problem).toContain('s3d recover');
    expect(await restored()).toBe('good');
    await ports.state.batch({ conditions: [], operations: [auditHalted] });
    await put('restored');
    expect((await rounds(3)).state).toBe('running');
    expect([await restored({ history }), await restored()]).toEqual(['good', 'restored']);
  });

  test('none begins while an older process runs', async () => {
    vi.spyOn(ports, 'requireFormat').mockRejectedValue(new BackendError('ServiceUnavailable', 'Upgrade'));
    expect(await rounds()).toMatchObject({ state: 'waiting', problem: 'Upgrade' });
    expect(nodes[0]!.puts).toBe(0);
  });

  test("a former holder doesn't take the row back from a new history", async () => {
    await diskArchiveRow.write(ports.state, { ...(await rounds()), history: 'next' });
    await expect(rounds()).rejects.toThrow(ArchiveRefusedError);
  });
});

describe('the worker', () => {
  function start(disks: boolean, hasLog = true): ArchiveWorker {
    const settings = new Settings({ archive: { disks } } as Config);
    const worker = new ArchiveWorker({
      ...ports,
      settings,
      holder: 'test',
      place: 'here',
      isAlone: true,
      hasLog,
    });
    worker.start();
    return worker;
  }

  test('copies the last changes when it stops', async () => {
    await rounds();
    const worker = start(true);
    await expect.poll(() => worker.job.status().lastRunMs, { timeout: 30_000 }).toBeDefined();
    await put('last');
    await worker.close();
    expect(await restored()).toBe('last');
  });

  test('ends the hold after the metadata has moved to PostgreSQL', async () => {
    await rounds();
    const worker = start(true, false);
    await expect.poll(() => diskArchiveRow.read(ports.state), { timeout: 30_000 }).toBeUndefined();
    await worker.close();
  });

  test.each([
    { by: 'a config file', isCommand: false, isHalted: false, stays: true },
    { by: 'the command while deletion is halted', isCommand: true, isHalted: true, stays: true },
    { by: 'the command', isCommand: true, isHalted: false, stays: false },
  ])('turned off by $by, keeps the files: $stays', async ({ isCommand, isHalted, stays }) => {
    await rounds();
    if (isCommand) await ports.state.set('state', valuesRow.key, Buffer.from('{"archive.disks":false}'));
    if (isHalted) await ports.state.batch({ conditions: [], operations: [auditHalted] });
    const reads = vi.spyOn(diskArchiveRow, 'find');
    const worker = start(false);
    // The second turn begins when the first one is over.
    worker.job.runNow();
    await expect.poll(() => reads.mock.calls.length, { timeout: 30_000 }).toBeGreaterThan(1);
    await worker.close();
    expect(nodes[0]!.shards.size > 0).toBe(stays);
  });
});
