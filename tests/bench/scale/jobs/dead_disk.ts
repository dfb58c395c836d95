/** Finding what a dead disk held. The mover only counts, so these figures are those of the metadata and the plans. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { EngineContentIndex } from '../../../../backend/distributed/content_index.ts';
import { seedMembers } from '../../../../backend/distributed/members/members.ts';
import { Rebalancer, type RebalancerOptions } from '../../../../backend/distributed/rebalance/rebalancer.ts';
import { MemoryNode } from '../../../../backend/distributed/testing/memory_node.ts';
import { LocalState } from '../../../../backend/filesystem/local_state.ts';
import { systemClock } from '../../../../base/time/clock.ts';
import { Pace } from '../../../../base/async/pace.ts';
import { quietLogger } from '../../../../base/testing/quiet_logger.ts';
import { alice, region } from '../../../contract/requests.ts';
import { BulkObjects } from '../../million/bulk_objects.ts';
import { countedState } from '../counted_state.ts';
import { cpuMsOf, type Figure, type JobBenchmark, type Scale } from '../figures.ts';

const disks = 12;
const rs = { data: 4, parity: 2 };

export const benchmark: JobBenchmark = { needsOnlyMetadata: true, measure };

async function measure({ objects, directory }: Scale): Promise<readonly Figure[]> {
  const nodes = Array.from({ length: disks }, (_, id) => new MemoryNode(id));
  const members = seedMembers(nodes.map(({ id, host }) => ({ id, host, port: 1 })));
  const stored = await LocalState.open(join(directory, 'state'));
  const bulk = new BulkObjects({ objects, deleted: 0, sizeBytes: 20_000, rs }, nodes);
  const bucket = { id: randomBytes(16), name: 'bench', owner: alice, region, createdMs: 0, public: false };
  await bulk.write(stored, { ...bucket, settingPlaces: new Map() });
  const { state, counts } = countedState(stored);
  const seen = { objects: 0, firstMs: Infinity };
  const mover: RebalancerOptions['mover'] = {
    placeMany: async (requests) => {
      seen.objects += requests.length;
      seen.firstMs = Math.min(seen.firstMs, performance.now());
      return requests.map(() => ({ status: 'fulfilled', value: { state: 'placed', movedBytes: 1 } }));
    },
  };
  const rebalancer = new Rebalancer({
    mover,
    state,
    contents: new EngineContentIndex(state),
    nodes: () => nodes,
    members: () => members,
    onEmptied: () => Promise.resolve(),
    clock: systemClock,
    logger: quietLogger,
    pace: new Pace({ perSecond: 2000 }),
    downMs: 0,
    holder: 'bench',
    randomBytes,
  });
  for (const node of nodes.slice(0, 1)) node.current = 'down';
  // The lease ends with the lap that rebuilds. The next one would find the same objects, because none has moved.
  const run = {
    signal: new AbortController().signal,
    keep: () => Promise.resolve(rebalancer.isRebuilding),
    turnMs: 5000,
  };
  const delays = monitorEventLoopDelay({ resolution: 1 });
  delays.enable();
  const startMs = performance.now();
  const cpuMs = await cpuMsOf(async () => {
    while ((await rebalancer.turn(run)) === 'more');
  });
  const seconds = (performance.now() - startMs) / 1000;
  delays.disable();
  await stored.close();
  let held = 0;
  for (let i = 0; i < bulk.count; i += 1) if (bulk.shardOn(0, i) !== -1) held += 1;
  if (seen.objects !== held) throw new Error(`the disk held ${held} objects, but ${seen.objects} were found`);
  const notes = [
    `${held} found`,
    `${Math.round(counts.rowsRead / seconds)} rows/s`,
    `${counts.writes} writes`,
    `first move after ${Math.round(seen.firstMs - startMs)} ms (target 5000)`,
    `p99 delay of the event loop ${Math.round(delays.percentile(99) / 1e6)} ms`,
  ];
  const name = `finding what one dead disk of ${disks} held`;
  return [{ name, growth: 'linear', rowsRead: counts.rowsRead, cpuMs, note: notes.join(', ') }];
}
