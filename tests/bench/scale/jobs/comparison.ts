import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EngineContentIndex } from '../../../../backend/distributed/content_index.ts';
import { DistributedDataStore } from '../../../../backend/distributed/data_store.ts';
import { defaultTiming } from '../../../../backend/distributed/ports.ts';
import { decodePosition, positionKey } from '../../../../backend/distributed/repair/node_position.ts';
import { PositionKeeper } from '../../../../backend/distributed/repair/position_keeper.ts';
import { RepairQueue } from '../../../../backend/distributed/repair/repair_queue.ts';
import { hasRepairs } from '../../../../backend/distributed/transfer/repair_rows.ts';
import { RepairScanner } from '../../../../backend/distributed/repair/repair_scanner.ts';
import { RepairWorker } from '../../../../backend/distributed/repair_worker.ts';
import { scanWanted } from '../../../../backend/distributed/repair/scan_cursor.ts';
import { chunks } from '../../../../backend/distributed/testing/cluster.ts';
import { MemoryNode } from '../../../../backend/distributed/testing/memory_node.ts';
import { encodeContent } from '../../../../backend/engine/rows/content_row.ts';
import { LocalState } from '../../../../backend/filesystem/local_state.ts';
import { systemClock } from '../../../../base/time/clock.ts';
import { Pace } from '../../../../base/async/pace.ts';
import { quietLogger } from '../../../../base/testing/quiet_logger.ts';
import { diskOf, doubtOfRecovery } from '../../../../server/shard_host/node_positions.ts';
import { openStampedStore } from '../../../../server/shard_host/shard_nodes.ts';
import type { ShardStorage } from '../../../../shards/shard_storage.ts';
import { alice, region } from '../../../contract/requests.ts';
import { BulkNode } from '../../million/bulk_node.ts';
import { BulkObjects } from '../../million/bulk_objects.ts';
import { countedState } from '../counted_state.ts';
import { cpuMsOf, type Figure, type JobBenchmark, type Scale } from '../figures.ts';

const rs = { data: 3, parity: 2 };
const nodeCount = 12;
const missedWrites = 100;
const { signal } = new AbortController();
const run = { signal, outdated: signal, keep: () => Promise.resolve(true) };

/** Comparisons of the metadata with twelve nodes. Node 0, which returns, has a real disk; the others make up their shards. */
export const benchmark: JobBenchmark = { needsOnlyMetadata: true, measure };

async function measure({ objects, directory }: Scale): Promise<Figure[]> {
  const { state, counts } = countedState(await LocalState.open(join(directory, 'state')));
  const nodes = Array.from({ length: nodeCount }, (_, id) => new BulkNode(id, new MemoryNode(id)));
  const bulk = new BulkObjects({ objects, deleted: Math.round(objects / 100), sizeBytes: 30_000, rs }, nodes);
  const bucket = { id: randomBytes(16), name: 'bench', owner: alice, region, createdMs: 0, public: false };
  await bulk.write(state, { ...bucket, settingPlaces: new Map() });
  const base = { state, clock: systemClock, logger: quietLogger, randomBytes, holder: 'bench' };
  const contents = new EngineContentIndex(state);
  const ports = { ...base, contents, nodes: () => nodes, timing: defaultTiming };
  const data = await DistributedDataStore.open({ ...ports, rs });
  const { repairer } = data.repairTools({ contents, pace: new Pace({ perSecond: Infinity }) });
  const scanner = new RepairScanner({ ...ports, floorPerSecond: Infinity });

  function install(id: number, store: ShardStorage): BulkNode {
    const node = new BulkNode(id, store);
    const scan = node.scan.bind(node);
    node.scan = async (options) => {
      const stats = await scan(options);
      counts.rowsRead += stats.length;
      return stats;
    };
    node.hold(bulk);
    return (nodes[id] = node);
  }

  async function cost(work: () => Promise<unknown>): Promise<Pick<Figure, 'rowsRead' | 'cpuMs'>> {
    counts.rowsRead = 0;
    const cpuMs = await cpuMsOf(work);
    return { cpuMs, rowsRead: counts.rowsRead };
  }

  /** Starts node 0 as its process does. Resolves with a function that ends it. */
  async function start(starts: number): Promise<(how: 'restart' | 'crash') => Promise<void>> {
    const place = join(directory, 'node');
    const store = await openStampedStore(place, { clusterId: 'bench', nodeId: 0 });
    const node = install(0, store);
    const keeper = PositionKeeper.open({
      ...base,
      node: 0,
      opened: diskOf(store),
      disk: () => diskOf(store),
      found: doubtOfRecovery(store.recovery, diskOf(store)),
    });
    for (let tries = 0; ; tries += 1) {
      const row = await state.get('state', positionKey(0));
      if (row !== undefined && decodePosition(row).starts === starts) break;
      assert(tries < 1000, 'the node did not record its position');
      await sleep(10);
    }
    return async (how) => {
      node.current = 'down';
      await keeper.close();
      await store.close();
      if (how === 'restart') await keeper.noteStop();
    };
  }

  /** Writes objects while there are only as many members as shards, so that node 0 misses each. */
  async function missWrites(): Promise<void> {
    const others = nodes.splice(rs.data + rs.parity);
    for (let i = 0; i < missedWrites; i += 1) {
      const key = randomBytes(32);
      const { locator, conditions, operations } = await data.write(key, chunks(randomBytes(3000)));
      const value = encodeContent({ sizeBytes: 3000, locator });
      await state.batch({
        conditions,
        operations: [{ type: 'put', table: 'objects', key, value }, ...operations],
      });
    }
    nodes.push(...others);
  }

  for (const { id } of nodes) install(id, new MemoryNode(id));
  const figures: Figure[] = [];
  let end = await start(1);
  // The first start has requested a scan of this node alone.
  await state.delete('state', Buffer.from('scan-wanted/0'));
  figures.push({
    name: 'regular scan of all nodes',
    growth: 'linear',
    ...(await cost(() => scanner.scanIfDue(run))),
  });
  assert.equal(scanner.queued, 0);

  for (const [i, how] of (['restart', 'crash'] as const).entries()) {
    await end(how);
    await missWrites();
    end = await start(i + 2);
    const queue = new RepairQueue({ ...ports, repairer });
    const costs = await cost(() => scanner.scanIfDue(run).then(() => queue.pass(run)));
    assert.deepEqual([queue.progress.repaired, await hasRepairs(state)], [missedWrites, false]);
    figures.push({
      name: `a node catches up on ${missedWrites} writes after a ${how}`,
      growth: how === 'restart' ? 'flat' : 'linear',
      ...costs,
    });
  }

  const emptied = install(nodeCount - 1, new MemoryNode(nodeCount - 1));
  emptied.hold(undefined);
  const reportLoss = (): Promise<unknown> => {
    const request = scanWanted({ node: emptied.id, why: 'empty', isLoss: true, nonce: randomBytes(8) });
    return state.batch({ conditions: [], operations: [request] });
  };
  await reportLoss();
  const firstShard = Promise.withResolvers<number>();
  emptied.onPut = () => firstShard.resolve(performance.now());
  const startMs = performance.now();
  const worker = RepairWorker.open({ ...ports, repairer, scanner });
  const firstMs = Math.round((await firstShard.promise) - startMs);
  await worker.close();
  await reportLoss();
  const before = scanner.queued;
  const costs = await cost(() => scanner.scanIfDue(run));
  figures.push({
    name: 'finding what an emptied disk held',
    growth: 'linear',
    ...costs,
    note: `${scanner.queued - before} repairs queued, the first shard after ${firstMs} ms (target: under 5000)`,
  });
  await end('restart');
  await data.close();
  await state.close();
  return figures;
}
