import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EngineContentIndex } from '../../backend/distributed/content_index.ts';
import { DistributedDataStore } from '../../backend/distributed/data_store.ts';
import { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import { defaultTiming } from '../../backend/distributed/ports.ts';
import { rebalanceRow } from '../../backend/distributed/rebalance/rebalance_row.ts';
import { RepairScanner } from '../../backend/distributed/repair/repair_scanner.ts';
import { cursorRow, notBegun } from '../../backend/distributed/repair/scan_cursor.ts';
import { openEngine } from '../../backend/engine/engine.ts';
import { bucketKey } from '../../backend/engine/rows/row_keys.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { LocalState } from '../../backend/filesystem/local_state.ts';
import { encodeLifecycle } from '../../backend/lifecycle/rules.ts';
import { QuotaObserver } from '../../backend/quotas/quota_observer.ts';
import { UsageWorker } from '../../backend/quotas/usage_worker.ts';
import { systemClock } from '../../base/time/clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { startRepair } from '../../server/cluster/repair.ts';
import { Shutdown } from '../../server/process/shutdown.ts';
import { ShardStore } from '../../shards/store/shard_store.ts';
import { alice, anyone, patternOf, put, region } from '../contract/requests.ts';
import { BulkNode } from './million/bulk_node.ts';
import { BulkObjects } from './million/bulk_objects.ts';
import { auditReportRow } from '../../backend/state/audit_report.ts';

/**
 * `make bench-million`: measures background work beside a million objects and 100,000 deleted ones, with the metadata and
 * seven shard nodes in this process: the CPU time of all background jobs while nothing happens, PUT with a node that takes
 * three seconds for each call, and how soon the most endangered objects are repaired when a node is lost. BENCH_OBJECTS
 * changes the number of objects.
 */
const objects = Number(process.env['BENCH_OBJECTS'] ?? 1_000_000);
const rs = { data: 3, parity: 2 };
const day = 86_400_000;
const hour = 3_600_000;
/** The defaults of the config file. */
const config = {
  repair: { rate: 50 * 1024 ** 2, down_after: hour / 2 },
  gc: { delay: hour, epoch: hour, ratio: 0.5, keep_for_backup: { share: 0.1 } },
};
const idleMs = 35_000;
/** Longer than the pause between two passes over a queue of this length. */
const waitingMs = 80_000;
const settleMs = 120_000;
const slowCallMs = 3000;
const slowPutsMs = 15_000;
const firstPuts = 10;
const putsAtOnce = 8;
const endangeredObjects = 10;
/** Share of the content that is compared with the nodes after one of them lost shards: the part with the highest IDs. */
const scannedShare = 0.15;

const directory = await mkdtemp(join(tmpdir(), 's3d-million-'));
const state = await LocalState.open(join(directory, 'state'));
const stores = await Promise.all(
  [0, 1, 2, 3, 4, 5, 6].map((id) =>
    ShardStore.open({ directory: join(directory, `node-${id}`), stamp: { clusterId: 'bench', nodeId: id } }),
  ),
);
const nodes = stores.map((store, id) => new BulkNode(id, store));
const [damaged, lost, slow] = nodes as [BulkNode, BulkNode, BulkNode];
const registry = await MemberRegistry.open({
  state,
  clock: systemClock,
  logger: quietLogger,
  seeds: {
    version: 1,
    members: nodes.map(({ id, host }) => ({
      id,
      host,
      port: 1,
      weight: 1,
      state: 'active',
      sinceVersion: 1,
    })),
  },
});
const data = await DistributedDataStore.open({
  rs,
  nodes: () => nodes,
  state,
  clock: systemClock,
  logger: quietLogger,
  randomBytes,
  holder: 'bench',
});
const engine = await openEngine({
  type: 'distributed',
  state,
  data,
  region,
  logger: quietLogger,
  gcDelayMs: config.gc.delay,
  observers: [(ports) => new QuotaObserver({ ...ports, randomBytes }).observe],
  workers: [(ports) => new UsageWorker({ ...ports, holder: 'bench' })],
});
await engine.createBucket({ bucket: 'bench', owner: alice, region });

// The jobs make their first passes over all content while there is none. Later ones are due in hours.
let jobs = startJobs();
await until(hasSettled, 'the first passes of the background jobs');
const bulk = await writeObjects();
await addLifecycleRule();
await idle('all nodes up', idleMs);
await putWithSlowNode();
const queued = await loseShards();
await loseNode();
lost.current = 'up';
damaged.current = 'down';
jobs = startJobs();
await sleep(5000);
await idle(`a node down for which ${queued} repairs wait`, waitingMs);

await jobs.close(10_000);
await registry.close();
await engine.close();
for (const store of stores) await store.close();
await rm(directory, { recursive: true });

function startJobs(): Shutdown {
  const shutdown = new Shutdown(quietLogger);
  startRepair(
    { settings: { current: config }, shutdown, logger: quietLogger },
    { data, state, nodes: { members: nodes }, registry, holder: 'bench' },
  );
  return shutdown;
}

async function hasSettled(): Promise<boolean> {
  const [scan, rebalance, audit] = await Promise.all(
    [cursorRow.key, rebalanceRow.key, auditReportRow.key].map((key) => state.get('state', key)),
  );
  if (scan === undefined || rebalance === undefined || audit === undefined) return false;
  const { at, finishedMs } = cursorRow.decode(scan);
  return at === undefined && finishedMs > 0 && rebalanceRow.decode(rebalance).at === undefined;
}

async function writeObjects(): Promise<BulkObjects> {
  const startMs = performance.now();
  const row = await state.get('buckets', bucketKey('bench'));
  if (row === undefined) throw new Error('the bucket has no row');
  const all = new BulkObjects({ objects, deleted: Math.round(objects / 10), sizeBytes: 1 << 20, rs }, nodes);
  await all.write(state, decodeBucket(row));
  for (const node of nodes) node.hold(all);
  print(`${objects} objects and ${all.count - objects} deleted ones, written in ${seconds(startMs)} s`);
  return all;
}

/** Adds a rule under which nothing is due yet. Resolves when all objects were checked. */
async function addLifecycleRule(): Promise<void> {
  const lifecycle = encodeLifecycle([
    { id: 'old', enabled: true, filter: { form: 'filter', prefix: '' }, expiration: { days: 365 } },
  ]);
  await engine.updateBucketSettings({ bucket: 'bench', authorize: anyone, change: () => ({ lifecycle }) });
  await engine.runLifecycle();
}

/** Measures the CPU time of this process while nobody uses it. */
async function idle(name: string, durationMs: number): Promise<void> {
  const before = process.cpuUsage();
  const startMs = performance.now();
  await sleep(durationMs);
  const used = process.cpuUsage(before);
  const share = (used.user + used.system) / 1000 / (performance.now() - startMs);
  print(`idle, ${name}: ${(100 * share).toFixed(2)}% of a core (target: under 1%)`);
}

async function putWithSlowNode(): Promise<void> {
  slow.delayMs = slowCallMs;
  const content = patternOf(64 * 1024);
  let next = 0;
  const timed = async (): Promise<number> => {
    const startMs = performance.now();
    await put(engine, { bucket: 'bench', key: `put-${(next += 1)}` }, content);
    return performance.now() - startMs;
  };
  const first: number[] = [];
  while (first.length < firstPuts) first.push(await timed());
  const later: number[] = [];
  const endMs = performance.now() + slowPutsMs;
  const lanes = Array.from({ length: putsAtOnce }, async () => {
    while (performance.now() < endMs) later.push(await timed());
  });
  await Promise.all(lanes);
  slow.delayMs = 0;
  later.sort((a, b) => a - b);
  const p99 = later[Math.floor(later.length * 0.99)] ?? NaN;
  print(
    `PUT with a slow node: p99 ${Math.round(p99)} ms of ${later.length}, longest ${Math.round(later.at(-1) ?? NaN)} ms, ` +
      `longest of the first ${firstPuts} ${Math.round(Math.max(...first))} ms (target: p99 under 1000 ms)`,
  );
}

/**
 * A node loses many shards, and the end of a scan queues them for repair. A few of these contents also have a shard on the
 * node that is lost next. They are the last ones by ID, and until then nothing distinguishes them from the others.
 */
async function loseShards(): Promise<number> {
  await jobs.close(10_000);
  const gone = new Set<number>();
  for (let i = bulk.count - 1; gone.size < endangeredObjects; i -= 1) {
    if (!bulk.isDeleted(i) && isOn(damaged, i) && isOn(lost, i)) gone.add(i);
  }
  const first = Math.ceil(bulk.count * (1 - scannedShare));
  for (let i = first; i < bulk.count; i += 1) {
    if (!bulk.isDeleted(i) && isOn(damaged, i) && !isOn(lost, i)) gone.add(i);
  }
  damaged.isLost = (i) => gone.has(i);
  const scanner = new RepairScanner({
    contents: new EngineContentIndex(state),
    state,
    nodes: () => nodes,
    clock: systemClock,
    timing: defaultTiming,
    logger: quietLogger,
    floorPerSecond: Infinity,
  });
  await cursorRow.write(state, { ...notBegun, at: bulk.id(first) });
  const before = process.cpuUsage();
  await scanner.scanIfDue({ signal: new AbortController().signal, keep: async () => true });
  const { user, system } = process.cpuUsage(before);
  const cpuMs = (user + system) / 1000 / scannedShare;
  print(
    `a scan of all content: about ${(cpuMs / 1000).toFixed(1)} s of CPU time, ${((100 * cpuMs) / (day / 2)).toFixed(2)}% of a core ` +
      `at one scan in 12 hours; found ${scanner.queued} contents with lost shards`,
  );
  return scanner.queued;
}

/** Measures how soon the contents with the fewest shards left are repaired, while others are being repaired. */
async function loseNode(): Promise<void> {
  let others = 0;
  const startedMs = new Map<number, number>();
  damaged.onPut = ({ contentId }) => {
    const i = bulk.find(contentId);
    if (i === undefined) return;
    if (isOn(lost, i)) startedMs.set(i, performance.now());
    else others += 1;
  };
  jobs = startJobs();
  await until(async () => others >= 100, 'the first repairs');
  if (startedMs.size > 0) throw new Error('the endangered objects were repaired before the node was lost');
  const lostMs = performance.now();
  others = 0;
  lost.current = 'down';
  await until(async () => startedMs.size > 0, 'the repair of the most endangered object');
  const before = others;
  await until(async () => startedMs.size === endangeredObjects, 'the repair of all endangered objects');
  const times = [...startedMs.values()].map((ms) => Math.round(ms - lostMs)).sort((a, b) => a - b);
  print(
    `a node is lost: the first of the ${endangeredObjects} most endangered objects is being repaired after ${times[0]} ms, ` +
      `the last after ${times.at(-1)} ms, ${before} others before them (target: under 1000 ms)`,
  );
  await jobs.close(10_000);
}

function isOn(node: BulkNode, i: number): boolean {
  return bulk.shardOn(node.id, i) >= 0;
}

async function until(isTrue: () => Promise<boolean>, what: string): Promise<void> {
  const endMs = performance.now() + settleMs;
  while (!(await isTrue())) {
    if (performance.now() >= endMs) throw new Error(`waited ${settleMs / 1000} s in vain for ${what}`);
    await sleep(5);
  }
}

function seconds(sinceMs: number): string {
  return ((performance.now() - sinceMs) / 1000).toFixed(1);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
