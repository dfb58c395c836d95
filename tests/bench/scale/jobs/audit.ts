/** The orphan audit on twelve disks. One has a real index of all its shards, and the others make the old ones up. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { EngineContentIndex } from '../../../../backend/distributed/content_index.ts';
import { encodeLocator, type ContentLayout } from '../../../../backend/distributed/locator.ts';
import { defaultTiming } from '../../../../backend/distributed/ports.ts';
import { NodeLineage } from '../../../../backend/distributed/audit/node_lineage.ts';
import { OrphanAudit } from '../../../../backend/distributed/audit/orphan_audit.ts';
import type { RepairPorts } from '../../../../backend/distributed/transfer/repair_ports.ts';
import { retireOperation } from '../../../../backend/distributed/transfer/retired_rows.ts';
import { RetiredSweep } from '../../../../backend/distributed/audit/retired_sweep.ts';
import { encodeContent } from '../../../../backend/engine/rows/content_row.ts';
import { LocalState } from '../../../../backend/filesystem/local_state.ts';
import type { GlobalState } from '../../../../backend/state/global_state.ts';
import { Lineage } from '../../../../backend/state/lineage.ts';
import { systemClock } from '../../../../base/time/clock.ts';
import type { IndexOperation, IndexStorage } from '../../../../base/level/index_storage.ts';
import { passRate } from '../../../../base/async/pass_pace.ts';
import { quietLogger } from '../../../../base/testing/quiet_logger.ts';
import { LevelIndex } from '../../../../shards/store/level_index.ts';
import { encodeEntry, encodeShardKey, sealValue } from '../../../../shards/store/shard_format.ts';
import { ShardStore } from '../../../../shards/store/shard_store.ts';
import { bodyOf } from '../../../../shards/store/testing/simulated_files.ts';
import { BulkNode } from '../../million/bulk_node.ts';
import { BulkObjects } from '../../million/bulk_objects.ts';
import { countedState } from '../counted_state.ts';
import { cpuMsOf, type Figure, type JobBenchmark, type Scale } from '../figures.ts';

const disks = 12;
const rs = { data: 4, parity: 2 };
const newObjects = 100;
const movedPerDisk = 250;
const rounds = 5;
const rowsPerBatch = 10_000;
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const run = { signal: new AbortController().signal, keep: () => Promise.resolve(true), approved: false };

export const benchmark: JobBenchmark = { needsOnlyMetadata: false, measure };

async function measure({ objects, directory }: Scale): Promise<readonly Figure[]> {
  const local = await LocalState.open(join(directory, 'state'));
  const { state, counts } = countedState(local);
  const indexes: IndexStorage[] = [];
  const stores: ShardStore[] = [];
  for (let nodeId = 0; nodeId < disks; nodeId += 1) {
    const store = await ShardStore.open({
      directory: join(directory, `node-${nodeId}`),
      stamp: { clusterId: 'bench', nodeId },
      openIndex: async (place) => (indexes[nodeId] = countedIndex(await LevelIndex.open(place), counts)),
    });
    stores.push(store);
  }
  const nodes = stores.map((store, id) => new BulkNode(id, store));
  let aheadMs = 0;
  const clock = { ...systemClock, nowMs: () => Date.now() + aheadMs };
  const ports = { state, clock, nodes: () => nodes, timing: defaultTiming, logger: quietLogger };
  const lineage = new NodeLineage({ ...ports, lineage: new Lineage({ ...ports, randomBytes }) });
  await lineage.follow();
  const contents = new EngineContentIndex(state);
  const audit = new OrphanAudit({ ...ports, contents, lineage, shardsPerSecond: Infinity, everyMs: dayMs });

  const bulk = new BulkObjects({ objects, deleted: 0, sizeBytes: rs.data, rs }, nodes);
  for (const node of nodes.slice(1)) node.hold(bulk);
  for (let first = 0; first < objects; first += rowsPerBatch) {
    const layouts = Array.from({ length: Math.min(rowsPerBatch, objects - first) }, (_, i) =>
      bulk.layout(first + i),
    );
    await Promise.all([writeRows(local, layouts), indexes[0]?.write(layouts.flatMap(entryOnFirstDisk))]);
  }

  const costOf = async (shards: number): Promise<{ readonly rowsRead: number; readonly cpuMs: number }> => {
    globalThis.gc?.();
    counts.rowsRead = 0;
    const cpuMs = await cpuMsOf(async () => {
      const report = await audit.audit(run);
      if (report?.shards !== shards || report.orphans > 0)
        throw new Error(`audit: ${JSON.stringify(report)}`);
    });
    return { rowsRead: counts.rowsRead, cpuMs };
  };
  const daily = await costOf(objects * bulk.shards);
  const recent = [];
  for (let round = 0; round <= rounds; round += 1) {
    const epoch = BigInt(clock.nowMs()) << 22n;
    const added = new BulkObjects({ objects: newObjects, deleted: 0, sizeBytes: rs.data, rs }, nodes);
    const layouts = Array.from({ length: newObjects }, (_, i) => added.layout(i));
    const puts = layouts.flatMap(({ contentId, placement }) =>
      placement.map(async (id, index) =>
        stores[id ?? -1]?.put({ contentId, index }, { epoch, blockSizeBytes: 1 }, bodyOf('x')),
      ),
    );
    await Promise.all([...puts, writeRows(local, layouts)]);
    for (const store of stores) await store.checkpoint();
    aheadMs += 2 * hourMs;
    recent.push(await costOf(newObjects * bulk.shards));
  }
  const sweep = await measureSweep({ ...ports, contents, lineage });
  for (const store of stores) await store.close();
  await local.close();

  const [first, ...later] = recent;
  const shards = 1e8 * bulk.shards;
  const hours = shards / passRate(shards, { intervalMs: dayMs, floorPerSecond: 0 }) / 3600;
  const cpuHours = ((daily.cpuMs / objects) * 1e8) / hourMs;
  return [
    {
      name: `recent audit of ${newObjects} new objects, median of ${rounds}`,
      growth: 'flat',
      ...later.sort((a, b) => a.cpuMs - b.cpuMs)[Math.floor(rounds / 2)],
    },
    { name: 'first recent audit after an upgrade, with one real index', growth: 'linear', ...first },
    {
      name: 'daily audit, with one real index',
      growth: 'linear',
      ...daily,
      note: `10^8 objects: ${cpuHours.toFixed(1)} hours of CPU, paced to ${hours.toFixed(0)} hours (target: under 24)`,
    },
    sweep,
  ];
}

async function measureSweep(ports: RepairPorts & { readonly lineage: NodeLineage }): Promise<Figure> {
  const { state, nodes } = ports;
  const moved = nodes().flatMap((node) =>
    Array.from({ length: movedPerDisk }, () => ({ node, shard: { contentId: randomBytes(32), index: 0 } })),
  );
  const options = { epoch: 1n, blockSizeBytes: 1 };
  await Promise.all(moved.map(({ node, shard }) => node.storage.put(shard, options, bodyOf('x'))));
  const operations = moved.map(({ node, shard }) =>
    retireOperation({ ...shard, node: node.id }, { retiredMs: 0, epoch: options.epoch }),
  );
  await state.batch({ conditions: [], operations });
  const counted = countedState(state);
  const contents = new EngineContentIndex(counted.state);
  const sweep = new RetiredSweep({ ...ports, state: counted.state, contents, delayMs: 0 });
  const cpuMs = await cpuMsOf(() => sweep.sweep(run));
  if (sweep.job.status().done !== moved.length) throw new Error('the sweep has left shards');
  const { rowsRead, writes } = counted.counts;
  const minutes = ((cpuMs / moved.length) * 1e7) / 60_000;
  const note = `${writes} database writes; 10^7 shards: ${minutes.toFixed(0)} minutes of CPU`;
  return { name: `sweep of ${moved.length} moved shards`, rowsRead, cpuMs, note };
}

/** Writes only the content rows, because the audit reads no other row of an object. */
function writeRows(state: GlobalState, layouts: readonly ContentLayout[]): Promise<void> {
  return state.batch({
    conditions: [],
    operations: layouts.map((layout) => ({
      type: 'put',
      table: 'objects',
      key: layout.contentId,
      value: encodeContent({ sizeBytes: layout.sizeBytes, locator: encodeLocator(layout) }),
    })),
  });
}

/** Returns the index entry of the content's shard on the first disk, if it has one there. The log has no such shard. */
function entryOnFirstDisk({ contentId, placement }: ContentLayout): IndexOperation[] {
  const index = placement.indexOf(0);
  if (index < 0) return [];
  const key = Buffer.concat([Buffer.from('e'), encodeShardKey({ contentId, index })]);
  const position = { segment: 1, offset: 0, lengthBytes: 1 };
  const close = { putId: 0, order: 0, revision: 0, epoch: 1n, sizeBytes: 1, blockSizeBytes: 1, checksum: 0 };
  const entry = encodeEntry({ kind: 'live', ...close, blocks: [position], position, ghosts: [] });
  return [{ key, value: sealValue(key, entry) }];
}

function countedIndex(index: IndexStorage, counts: { rowsRead: number }): IndexStorage {
  const [get, entries] = [index.get.bind(index), index.entries.bind(index)];
  index.get = (key) => {
    counts.rowsRead += 1;
    return get(key);
  };
  index.entries = async function* (range) {
    for await (const entry of entries(range)) {
      counts.rowsRead += 1;
      yield entry;
    }
  };
  return index;
}
