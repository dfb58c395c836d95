import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { randomBytes } from 'node:crypto';

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';

import { UnavailableError } from '../../../s3db/errors.ts';
import { auditApprovedKey, auditReportRow, type AuditReport } from '../../state/audit_report.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { encodeContent } from '../../engine/rows/content_row.ts';
import { auditHaltedKey, Lineage } from '../../state/lineage.ts';
import { EngineContentIndex } from '../content_index.ts';
import { epochKey, epochPrefix, Epochs } from '../epochs.ts';
import { decodeLocator, encodeLocator } from '../locator.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { auditProgressRow } from './audit_progress.ts';
import { NodeLineage } from './node_lineage.ts';
import { OrphanAudit, type OrphanAuditOptions } from './orphan_audit.ts';
import { retireOperation } from '../transfer/retired_rows.ts';
import { defaultTiming } from '../ports.ts';
import { chunks, openCluster, quickTiming, shardCount, type TestCluster } from '../testing/cluster.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';

const { signal } = new AbortController();
const keep = (): Promise<boolean> => Promise.resolve(true);
const minute = 60_000;
const day = 24 * 60 * minute;

let cluster: TestCluster;
let contents: EngineContentIndex;
let clock: ManualClock;
let lineage: NodeLineage;

beforeEach(async () => {
  clock = new ManualClock();
  cluster = await openCluster({ data: 3, parity: 2 }, { clock });
  contents = new EngineContentIndex(cluster.state);
  const timing = { ...defaultTiming, ...quickTiming };
  lineage = new NodeLineage({
    lineage: new Lineage({ state: cluster.state, clock, randomBytes, logger: quietLogger }),
    nodes: () => cluster.nodes,
    clock: systemClock,
    timing,
    logger: quietLogger,
    everyMs: 0,
  });
  // Mark the nodes while they are empty, as the worker does at its start.
  await lineage.follow();
});

afterEach(async () => {
  await cluster.store.close();
});

function openAudit(options: Partial<OrphanAuditOptions> = {}): OrphanAudit {
  return new OrphanAudit({
    contents,
    state: cluster.state,
    nodes: () => cluster.nodes,
    clock,
    timing: { ...defaultTiming, ...quickTiming },
    logger: quietLogger,
    lineage,
    shardsPerSecond: Infinity,
    everyMs: day,
    ...options,
  });
}

async function write(
  bytes: Uint8Array,
): Promise<{ readonly id: Buffer; readonly name: () => Promise<void> }> {
  const id = randomBytes(32);
  const written = await cluster.store.write(id, chunks(bytes), { sizeBytes: bytes.byteLength });
  return {
    id,
    name: () =>
      cluster.state.batch({
        conditions: written.conditions,
        operations: [
          {
            type: 'put',
            table: 'objects',
            key: id,
            value: encodeContent({ sizeBytes: bytes.byteLength, locator: written.locator }),
          },
        ],
      }),
  };
}

/** Stores 100 referenced objects, so that one orphan is at most 1% of a node's shards. */
async function nameHundred(): Promise<void> {
  await Promise.all(Array.from({ length: 100 }, async () => (await write(randomBytes(1))).name()));
}

/** Copies the current metadata, to restore it later. */
function copyOfMetadata(): () => void {
  const rows = new Map(cluster.state.rows);
  return () => {
    cluster.state.rows.clear();
    for (const [key, value] of rows) cluster.state.rows.set(key, value);
  };
}

/** Approves the deletion, as an operator would after checking the orphans. */
async function approve(): Promise<void> {
  await cluster.state.set('state', auditApprovedKey, Buffer.of(1));
}

/** Ends all epochs by deleting their rows. */
async function endEpochs(): Promise<void> {
  for await (const key of cluster.state.listKeys('state', epochPrefix))
    await cluster.state.delete('state', key);
}

async function report(): Promise<AuditReport> {
  return (await auditReportRow.read(cluster.state))!;
}

/** Returns a run that ends after so many steps. */
function turnOf(steps: number): LeasedRun {
  let left = steps;
  return { signal, keep: () => Promise.resolve(left-- > 0) };
}

describe('OrphanAudit', () => {
  it('checks only what was written since the last audit, until all shards are due again', async () => {
    await nameHundred();
    await endEpochs();
    const audit = openAudit({ everyMs: 7 * day });
    await audit.auditIfDue({ signal, keep });
    expect((await report()).shards).toBe(500);
    for (let i = 0; i < 2; i++) {
      await clock.advance(2 * 60 * minute);
      await write(randomBytes(1000));
      // The first audit notices this epoch, the second one that it has ended.
      await audit.auditIfDue({ signal, keep });
      await endEpochs();
      await audit.auditIfDue({ signal, keep });
    }
    expect(await report()).toMatchObject({ shards: 5, orphans: 5, deleted: 5 });
    expect(shardCount(cluster)).toBe(500);
    await clock.advance(7 * day);
    await audit.auditIfDue({ signal, keep });
    expect(await report()).toMatchObject({ shards: 500, orphans: 0 });
  });

  it('deletes what a gateway left that died between shards and metadata, once its epoch has run out', async () => {
    const named = await write(randomBytes(1000));
    await named.name();
    await write(randomBytes(1000));
    await nameHundred();
    const audit = openAudit();
    // The gateway is dead, so nobody renews its row.
    await cluster.store.close();
    const [row] = await cluster.state
      .scan({ table: 'state', prefix: epochPrefix, limit: 1 })
      .then((page) => page.items);
    if (row !== undefined) await cluster.state.set('state', row.key, row.value);
    const other = Epochs.open({
      state: cluster.state,
      clock,
      logger: quietLogger,
      holder: 'dead',
      randomBytes,
    });
    const use = await other.acquire();
    await cluster.nodes[0]?.put(
      { contentId: randomBytes(32), index: 0 },
      { epoch: use.epoch, blockSizeBytes: 10 },
      chunks(randomBytes(5)),
    );
    cluster.state.failure = new UnavailableError('cut off');
    await clock.advance(1);
    cluster.state.failure = undefined;
    await audit.auditIfDue({ signal, keep });
    // The shard of the gateway that was closed cleanly is found at once. For the dead one, the lease must expire first.
    expect(shardCount(cluster)).toBe(506);
    use.release();
    await other.close();
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(505);
    expect((await report()).deleted).toBe(1);
    await named.name().catch(() => undefined);
  });

  it('ends the epoch of a process that is gone by its own clock, and no other', async () => {
    const dead = Epochs.open({
      state: cluster.state,
      clock: new ManualClock(),
      logger: quietLogger,
      holder: 'dead',
      randomBytes,
    });
    await dead.acquire();
    const alive = Epochs.open({
      state: cluster.state,
      clock,
      logger: quietLogger,
      holder: 'alive',
      randomBytes,
    });
    const use = await alive.acquire();
    const audit = openAudit();
    for (let i = 0; i < 5; i += 1) {
      await audit.auditIfDue({ signal, keep });
      expect((await cluster.state.scan({ table: 'state', prefix: epochPrefix, limit: 9 })).items.length).toBe(
        2,
      );
      await clock.advance(10 * minute);
    }
    await audit.auditIfDue({ signal, keep });
    const left = await cluster.state.scan({ table: 'state', prefix: epochPrefix, limit: 9 });
    expect(left.items.map((item) => item.key)).toEqual([(use.condition as { key: Uint8Array }).key]);
    use.release();
    await alive.close();
  });

  it('never touches an upload under way, however slow, over rolls of epochs', async () => {
    const gate = Promise.withResolvers<undefined>();
    const id = randomBytes(32);
    const slow = cluster.store.write(
      id,
      (async function* () {
        yield randomBytes(3 * 262_144);
        await gate.promise;
        yield randomBytes(3 * 262_144);
      })(),
    );
    await expect.poll(() => cluster.nodes.filter((node) => node.active > 0).length).toBe(5);
    const audit = openAudit();
    for (let hour = 0; hour < 3; hour += 1) {
      for (let i = 0; i < 6; i += 1) {
        await clock.advance(10 * minute);
        await audit.auditIfDue({ signal, keep });
      }
      // Other writers start and stop, so that new epochs begin.
      const quick = await write(randomBytes(10));
      await quick.name();
    }
    gate.resolve(undefined);
    const written = await slow;
    await audit.audit({ signal, keep, approved: false });
    await cluster.state.batch({
      conditions: written.conditions,
      operations: [
        {
          type: 'put',
          table: 'objects',
          key: id,
          value: encodeContent({ sizeBytes: 6 * 262_144, locator: written.locator }),
        },
      ],
    });
    await endEpochs();
    await audit.audit({ signal, keep, approved: false });
    for (const [index, node] of decodeLocator(written.locator).placement.entries()) {
      expect(await cluster.nodes[node!]?.stat({ contentId: id, index })).toBeDefined();
    }
  });

  it('loses no content when the metadata is written while it looks', async () => {
    const late = await write(randomBytes(100));
    const audit = openAudit();
    const scan = cluster.nodes[0]!.scan.bind(cluster.nodes[0]);
    let batch: Promise<void> | undefined;
    cluster.nodes[0]!.scan = async (options) => {
      const found = await scan(options);
      // The latest possible moment: just after the scan and just before the epoch ends.
      batch ??= late.name().then(endEpochs);
      await batch;
      return found;
    };
    await audit.audit({ signal, keep, approved: false });
    expect(shardCount(cluster)).toBe(5);
  });

  it('keeps a shard that was put anew under another epoch', async () => {
    const stray = await write(randomBytes(100));
    await endEpochs();
    const node = cluster.nodes[0]!;
    const [name] = [...node.shards.keys()];
    const original = node.delete.bind(node);
    node.delete = async (shard, options) => {
      await node.put(shard, { epoch: 77n, blockSizeBytes: 100 }, chunks(randomBytes(34)));
      return original(shard, options);
    };
    await openAudit().audit({ signal, keep, approved: true });
    expect([...node.shards.keys()]).toEqual([name]);
    expect(shardCount(cluster)).toBe(1);
    await expect(stray.name()).rejects.toThrow('condition');
  });

  it('keeps the only copy of a shard that lies where no metadata has it', async () => {
    const { id, name } = await write(randomBytes(100));
    await name();
    const written = decodeLocator((await contents.locate(id))!);
    const nodeOf = (index: number) => cluster.nodes.find((node) => node.id === written.placement[index])!;
    // Situation after a restore: the shard was moved after the backup, which references its old place.
    const [named, found] = [nodeOf(0), nodeOf(1)];
    const shard = { contentId: id, index: 0 };
    const { epoch, blockSizeBytes } = (await named.stat(shard))!;
    const copy = (): AsyncIterable<Uint8Array> => chunks(randomBytes(34));
    await found.put(shard, { epoch, blockSizeBytes }, copy());
    await named.delete(shard);
    await endEpochs();
    await openAudit().audit({ signal, keep, approved: true });
    expect(await found.stat(shard)).toBeDefined();
    await named.put(shard, { epoch, blockSizeBytes }, copy());
    await openAudit().audit({ signal, keep, approved: true });
    expect(await found.stat(shard)).toBeUndefined();
    expect(await named.stat(shard)).toBeDefined();
  });

  it('keeps a shard that the metadata names by the time it would be deleted', async () => {
    const id = randomBytes(32);
    const { locator } = await cluster.store.write(id, chunks(randomBytes(100)));
    await endEpochs();
    const list = contents.list.bind(contents);
    contents.list = async (options) => {
      const page = await list(options);
      // A restore of the metadata brings the row back after the audit has searched for it.
      await cluster.state.set('objects', id, encodeContent({ sizeBytes: 100, locator }));
      return page;
    };
    await openAudit().audit({ signal, keep, approved: true });
    expect(shardCount(cluster)).toBe(5);
  });

  it('leaves the old copy of a moved shard to running reads, and does not call it an orphan', async () => {
    const { id, name } = await write(randomBytes(100));
    await name();
    const { placement } = decodeLocator((await contents.locate(id))!);
    const node = cluster.nodes.find((candidate) => candidate.id === placement[1])!;
    const shard = { contentId: id, index: 0 };
    await node.put(shard, { epoch: 1n, blockSizeBytes: 100 }, chunks(randomBytes(34)));
    const retired = retireOperation(
      { contentId: id, index: 0, node: node.id },
      { retiredMs: clock.nowMs(), epoch: 1n },
    );
    await cluster.state.batch({ conditions: [], operations: [retired] });
    await endEpochs();
    expect(await openAudit().audit({ signal, keep, approved: false })).toMatchObject({
      orphans: 0,
      awaitingApproval: [],
    });
    await openAudit().audit({ signal, keep, approved: true });
    expect(await node.stat(shard)).toBeDefined();
  });

  it('deletes nothing while it is halted', async () => {
    await write(randomBytes(100));
    await endEpochs();
    await approve();
    await cluster.state.set('state', auditHaltedKey, Buffer.of(1));
    const audit = openAudit();
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(5);
    await cluster.state.delete('state', auditHaltedKey);
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(0);
  });

  it('asks before it deletes more than a hundredth of what a node has', async () => {
    for (let i = 0; i < 101; i += 1) await write(randomBytes(1));
    await endEpochs();
    const audit = openAudit();
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(505);
    expect((await report()).awaitingApproval.map((entry) => entry.orphans)).toEqual([
      101, 101, 101, 101, 101,
    ]);
    await cluster.state.set('state', auditApprovedKey, Buffer.of(1));
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(0);
    expect(await cluster.state.exists('state', auditApprovedKey)).toBe(false);
    expect((await report()).awaitingApproval).toEqual([]);
  });

  it('leaves out nodes that do not answer', async () => {
    await write(randomBytes(100));
    await endEpochs();
    cluster.nodes[1]!.current = 'down';
    cluster.nodes[2]!.scan = () => Promise.reject(new Error('busy'));
    await openAudit().audit({ signal, keep, approved: true });
    expect(shardCount(cluster)).toBe(2);
  });

  it('deletes all that was approved, in several turns where there is much of it', async () => {
    for (let i = 0; i < 2500; i += 1) {
      const shard = { contentId: randomBytes(32), index: 0 };
      await cluster.nodes[0]!.put(shard, { epoch: 1n, blockSizeBytes: 10 }, chunks(randomBytes(1)));
    }
    const audit = openAudit({ maxOrphans: 100 });
    await approve();
    await audit.auditIfDue(turnOf(21));
    expect(shardCount(cluster)).toBe(500);
    expect(await cluster.state.exists('state', auditApprovedKey)).toBe(true);
    await openAudit().auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(0);
    expect(await cluster.state.exists('state', auditApprovedKey)).toBe(false);
  });

  it.each([
    { isMarked: true, questions: 0 },
    { isMarked: false, questions: 5 },
  ])('keeps the few orphans of a crash, and asks only without marks: %o', async ({ isMarked, questions }) => {
    await nameHundred();
    for (let i = 0; i < 9; i += 1) await write(randomBytes(10));
    await endEpochs();
    if (!isMarked) for (const node of cluster.nodes) node.lineage = undefined;
    const audit = openAudit();
    for (let pass = 0; pass < 2; pass += 1) {
      expect(await audit.audit({ signal, keep, approved: false })).toMatchObject({ orphans: 45, deleted: 0 });
      expect((await report()).awaitingApproval).toHaveLength(questions);
    }
    await approve();
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(500);
  });

  it('asks also where a small node has a single orphan', async () => {
    await (await write(randomBytes(10))).name();
    await write(randomBytes(10));
    await endEpochs();
    const audit = openAudit();
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(10);
    expect((await report()).awaitingApproval).toHaveLength(5);
    await approve();
    await audit.auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(5);
  });
});

describe('an audit that takes many turns', () => {
  const count = 3000;
  const run = { signal, keep };
  const idOf = (number: number): Buffer => {
    const id = Buffer.alloc(32, 1);
    id.writeUInt32BE(Math.floor((number / count) * 2 ** 32));
    return id;
  };
  const store = (node: number, contentId: Uint8Array, epoch = 1n): Promise<unknown> =>
    cluster.nodes[node]!.put({ contentId, index: node }, { epoch, blockSizeBytes: 1 }, chunks(Buffer.of(1)));
  const name = (contentId: Uint8Array): Promise<void> => {
    const layout = { sizeBytes: 1, data: 1, parity: 1, blockSizeBytes: 1, layout: 0, placement: [0, 1] };
    const locator = encodeLocator({ ...layout, contentId });
    return cluster.state.set('objects', contentId, encodeContent({ sizeBytes: 1, locator }));
  };
  /** Gives node 0 orphans that are spread evenly over the IDs from this share on. */
  const addOrphans = async (orphans: number, from = 0): Promise<void> => {
    for (let i = 0; i < orphans; i += 1) {
      await store(0, idOf(count * (from + ((1 - from) * i) / orphans)).fill(2 + from * 10, 4));
    }
  };
  const audits = async () => (await auditProgressRow.read(cluster.state))!.audits;
  /** Has each step done by a new process. */
  const finishByOthers = async (): Promise<void> => {
    for (let turns = 0; turns === 0 || (await audits()).length > 0; turns += 1) {
      expect(turns).toBeLessThan(50);
      await openAudit().auditIfDue(turnOf(3));
    }
  };

  beforeEach(async () => {
    for (let i = 0; i < count; i += 1)
      await Promise.all([store(0, idOf(i)), store(1, idOf(i)), name(idOf(i))]);
  });

  it('reads each row once for all nodes, also when another process continues', async () => {
    const list = vi.spyOn(contents, 'list');
    await openAudit().auditIfDue(turnOf(2));
    expect(await cluster.state.exists('state', auditReportRow.key)).toBe(false);
    await openAudit().auditIfDue(run);
    expect(await report()).toMatchObject({ shards: 2 * count, orphans: 0 });
    expect(list).toHaveBeenCalledTimes(count / 1000);
  });

  it('judges by the orphans of all turns, and deletes none before', async () => {
    await addOrphans(31);
    await finishByOthers();
    expect(await report()).toMatchObject({ orphans: 31, deleted: 0 });
    expect(shardCount(cluster)).toBe(2 * count + 31);
  });

  it('judges by all orphans, also where they are more than it keeps in memory', async () => {
    await addOrphans(31);
    expect(await openAudit({ maxOrphans: 5 }).audit({ ...run, approved: false })).toMatchObject({
      deleted: 0,
      orphans: 31,
    });
  });

  it('leaves the orphans that another process has counted to the next audit', async () => {
    await addOrphans(30);
    await finishByOthers();
    expect(await report()).toMatchObject({ shards: 2 * count + 30, orphans: 30 });
    await clock.advance(day);
    await openAudit().auditIfDue(run);
    expect(shardCount(cluster)).toBe(2 * count);
  });

  it('deletes more orphans than it keeps in memory in several audits', async () => {
    await addOrphans(8);
    const audit = openAudit({ maxOrphans: 5 });
    await audit.auditIfDue(run);
    expect(await report()).toMatchObject({ orphans: 8, deleted: 5 });
    await clock.advance(day);
    await audit.auditIfDue(run);
    expect(shardCount(cluster)).toBe(2 * count);
  });

  it.each([
    ['the same process', true],
    ['another process', false],
  ])('keeps shards whose rows are lost after the count, if %s goes on', async (_, isSame) => {
    await addOrphans(20, 0.5);
    const audit = openAudit({ maxOrphans: 5 });
    do await audit.auditIfDue(turnOf(1));
    while ((await audits())[0]?.stage !== 'deleting');
    const lost = Array.from({ length: 100 }, (_, i) => idOf(i * 30));
    for (const contentId of lost) await cluster.state.delete('objects', contentId);
    await (isSame ? audit : openAudit()).auditIfDue(run);
    const stats = await Promise.all(lost.map((contentId) => cluster.nodes[0]!.stat({ contentId, index: 0 })));
    expect(stats).not.toContain(undefined);
    await clock.advance(day);
    await audit.auditIfDue(run);
    expect((await report()).awaitingApproval).toMatchObject([{ node: 0 }, { node: 1 }]);
  });

  it.each([
    ['by a clock that is behind', -1000, false],
    ['and ends during it', 1000, true],
  ])('checks an epoch later that begins during an audit of recent ones, %s', async (_, aheadMs, endsSoon) => {
    const audit = openAudit();
    await audit.auditIfDue(run);
    const epoch = BigInt(clock.nowMs() + aheadMs) << 22n;
    const node = cluster.nodes[0]!;
    const scanRecent = node.scanRecent.bind(node);
    node.scanRecent = async (scan) => {
      node.scanRecent = scanRecent;
      await cluster.state.set('state', epochKey(epoch), Buffer.of());
      await store(0, Buffer.alloc(32, 0xfe), epoch);
      await name(Buffer.alloc(32, 0xfe));
      const page = await scanRecent(scan);
      await store(0, Buffer.alloc(32, 0xfd), epoch);
      if (endsSoon) await endEpochs();
      return page;
    };
    await audit.audit({ ...run, approved: false });
    await endEpochs();
    expect(await audit.audit({ ...run, approved: false })).toMatchObject({ orphans: 1, deleted: 1 });
  });

  it('counts again after an operator has resumed with other metadata', async () => {
    await addOrphans(5, 0.9);
    const audit = openAudit();
    await audit.auditIfDue(turnOf(5));
    // The restored metadata lacks rows in the range that was passed.
    for (let i = 0; i < 100; i += 1) await cluster.state.delete('objects', idOf(i));
    await cluster.state.set('state', auditHaltedKey, Buffer.from('restored'));
    await new Lineage({ state: cluster.state, clock, randomBytes, logger: quietLogger }).resume(
      lineage.stores(),
    );
    await audit.auditIfDue(run);
    expect((await report()).awaitingApproval.map(({ orphans }) => orphans)).toEqual([105, 100]);
    expect(shardCount(cluster)).toBe(2 * count + 5);
  });

  it('stops deleting when the approval is gone, and begins again when an earlier version has audited', async () => {
    await addOrphans(300);
    await approve();
    const audit = openAudit();
    await audit.auditIfDue(turnOf(5));
    const left = shardCount(cluster);
    expect(left).toBeLessThan(2 * count + 300);
    await cluster.state.delete('state', auditApprovedKey);
    await audit.auditIfDue(turnOf(5));
    await auditProgressRow.write(cluster.state, { nodes: [], audits: [] });
    await openAudit().auditIfDue(run);
    expect((await report()).awaitingApproval).toMatchObject([{ node: 0, orphans: left - 2 * count }]);
    expect(shardCount(cluster)).toBe(left);
  });

  it('lets a node catch up that was away for some turns', async () => {
    await addOrphans(10);
    const audit = openAudit();
    await audit.auditIfDue(turnOf(4));
    cluster.nodes[0]!.current = 'down';
    await audit.auditIfDue(turnOf(1));
    cluster.nodes[0]!.current = 'up';
    await audit.auditIfDue(run);
    expect(await report()).toMatchObject({ shards: 2 * count + 10, orphans: 10, deleted: 10 });
  });

  it('looks up each new content once, while the audit of all shards is under way', async () => {
    const audit = openAudit();
    await audit.auditIfDue(run);
    await clock.advance(24 * 60 * minute);
    await audit.auditIfDue(turnOf(4));
    const epoch = BigInt(clock.nowMs()) << 22n;
    const ids = [0xfe, 0xfd, 0xfc].map((byte) => Buffer.alloc(32, byte));
    for (const id of ids) await Promise.all([store(0, id, epoch), store(1, id, epoch), name(id)]);
    const locate = vi.spyOn(contents, 'locate');
    // Only the audit of recent epochs can go on.
    vi.spyOn(contents, 'list').mockRejectedValue(new UnavailableError('slow'));
    const auditRecent = async (): Promise<void> => {
      await cluster.state.set('state', epochKey(1n), Buffer.of());
      await expect(audit.auditIfDue(run)).rejects.toThrow('slow');
      await endEpochs();
      await expect(audit.auditIfDue(run)).rejects.toThrow('slow');
    };
    await auditRecent();
    expect(await report()).toMatchObject({ shards: 6, orphans: 0 });
    expect(locate).toHaveBeenCalledTimes(3);
    await store(0, Buffer.alloc(32, 0xfb), epoch + 1n);
    await auditRecent();
    expect(await report()).toMatchObject({ shards: 7, deleted: 1 });
    // The orphan is looked up a second time before it is deleted.
    expect(locate).toHaveBeenCalledTimes(5);
    expect(await audits()).toHaveLength(5);
  });

  it('keeps the warning about one node while it audits the others', async () => {
    await addOrphans(100);
    const audit = openAudit();
    await audit.auditIfDue(run);
    cluster.nodes[0]!.scan = () => Promise.reject(new Error('busy'));
    expect(await audit.audit({ ...run, approved: false })).toMatchObject({ awaitingApproval: [{ node: 0 }] });
  });

  it('does not count shards that were deleted with their rows after they were listed', async () => {
    const audit = openAudit();
    await audit.auditIfDue(turnOf(1));
    for (let i = 1500; i < 1600; i += 1) {
      for (const index of [0, 1]) await cluster.nodes[index]!.delete({ contentId: idOf(i), index });
      await cluster.state.delete('objects', idOf(i));
    }
    await audit.auditIfDue(run);
    expect(await report()).toMatchObject({ orphans: 0, awaitingApproval: [] });
  });

  it('goes faster than its lowest rate where that would miss the interval', async () => {
    // At that rate, the 6,000 shards would take 50 minutes.
    const auditing = openAudit({ shardsPerSecond: 2, everyMs: 40 * minute }).auditIfDue(run);
    for (let minutes = 0; minutes < 30; minutes += 1) await clock.advance(minute);
    expect((await report()).finishedMs - clock.startMs).toBeGreaterThan(10 * minute);
    await auditing;
  });
});

describe('an audit with metadata that is not what the nodes served last', () => {
  const auditAll = async (approved = true): Promise<AuditReport | undefined> =>
    openAudit().audit({ signal, keep, approved });
  const reason = async (): Promise<string> =>
    Buffer.from((await cluster.state.get('state', auditHaltedKey)) ?? []).toString();

  it('deletes nothing when the metadata is empty, whatever was approved, and goes on when it is back', async () => {
    await nameHundred();
    await write(randomBytes(10));
    await endEpochs();
    await lineage.follow();
    const putBack = copyOfMetadata();
    cluster.state.rows.clear();
    expect(await auditAll()).toBeUndefined();
    expect(await reason()).toContain('node 0 served other metadata than this');
    await openAudit().auditIfDue({ signal, keep });
    expect(shardCount(cluster)).toBe(505);
    putBack();
    await auditAll(false);
    expect(shardCount(cluster)).toBe(500);
  });

  it('deletes nothing when the metadata is an older copy, not even behind a node that has less', async () => {
    await nameHundred();
    cluster.nodes[4]!.current = 'down';
    await lineage.follow();
    const putBack = copyOfMetadata();
    await (await write(randomBytes(10))).name();
    await lineage.follow();
    const newest = copyOfMetadata();
    putBack();
    await endEpochs();
    // The only node that is up was down when the lost rows were written, so its mark shows nothing.
    for (const node of cluster.nodes) node.current = node.id === 4 ? 'up' : 'down';
    await auditAll();
    await clock.advance(minute);
    await lineage.follow();
    for (const node of cluster.nodes) node.current = 'up';
    const before = shardCount(cluster);
    expect(await auditAll()).toBeUndefined();
    expect(await reason()).toMatch(/node 0 served newer metadata than this, up to 2023-11-14T22:13:20/);
    expect(shardCount(cluster)).toBe(before);
    // Now each copy of the metadata may reference content that the other lacks: the older one has marked node 4.
    newest();
    expect(await auditAll()).toBeUndefined();
    expect(await reason()).toMatch(/^outdated: node 4 served newer metadata/);
    expect(shardCount(cluster)).toBe(before);
  });

  it('takes the nodes over when an operator says so, also one that was away then', async () => {
    await nameHundred();
    await lineage.follow();
    const putBack = copyOfMetadata();
    cluster.state.rows.clear();
    expect(await auditAll()).toBeUndefined();
    cluster.nodes[4]!.current = 'down';
    await approve();
    const operator = new Lineage({ state: cluster.state, clock, randomBytes, logger: quietLogger });
    await operator.resume(lineage.stores());
    // Approve before anybody could see what would be deleted.
    expect(await cluster.state.exists('state', auditApprovedKey)).toBe(false);
    cluster.nodes[4]!.current = 'up';
    expect((await auditAll(false))?.awaitingApproval).toHaveLength(5);
    expect(shardCount(cluster)).toBe(500);
    // From now on the old metadata counts as foreign.
    const taken = copyOfMetadata();
    putBack();
    expect(await auditAll()).toBeUndefined();
    taken();
    expect((await auditAll())?.deleted).toBe(500);
  });

  it('marks nodes of an older version only once the metadata names what they have', async () => {
    await nameHundred();
    await write(randomBytes(10));
    await endEpochs();
    cluster.state.rows.delete(`state:${Buffer.from('cluster:lineage').toString('hex')}`);
    for (const node of cluster.nodes) node.lineage = undefined;
    const putBack = copyOfMetadata();
    cluster.state.rows.clear();
    await lineage.follow();
    expect((await auditAll(false))?.awaitingApproval).toHaveLength(5);
    expect(cluster.nodes.map((node) => node.lineage)).toEqual(cluster.nodes.map(() => undefined));
    putBack();
    // The orphans stay for a later audit, because it isn't certain yet that this is the newest metadata.
    expect(await auditAll(false)).toMatchObject({ orphans: 5, deleted: 0, awaitingApproval: [] });
    expect(cluster.nodes.every((node) => node.lineage !== undefined)).toBe(true);
    expect(await auditAll(false)).toMatchObject({ orphans: 5, deleted: 5 });
  });

  it('notices metadata that is replaced while it looks', async () => {
    await nameHundred();
    const original = contents.list.bind(contents);
    contents.list = async (options) => {
      contents.list = original;
      cluster.state.rows.clear();
      return original(options);
    };
    await endEpochs();
    await auditAll();
    expect(shardCount(cluster)).toBe(500);
  });

  it('deletes nothing if the metadata has failed its check', async () => {
    await write(randomBytes(10));
    await endEpochs();
    Object.assign(cluster.state, { isChecked: () => Promise.resolve(false) });
    expect(await auditAll()).toMatchObject({ orphans: 5, deleted: 0 });
  });

  it('leaves a node alone whose program knows no marks', async () => {
    await write(randomBytes(10));
    await endEpochs();
    cluster.nodes[0]!.mark = () => Promise.reject(new Error('nobody serves shard.mark'));
    expect(await auditAll()).toMatchObject({ orphans: 5, deleted: 4 });
    expect(cluster.nodes[0]!.shards.size).toBe(1);
  });
});
