import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DistributedDataStore } from '../../backend/distributed/data_store.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import { openEngine } from '../../backend/engine/engine.ts';
import { LocalState } from '../../backend/filesystem/local_state.ts';
import { systemClock } from '../../base/time/clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { ShardStore } from '../../shards/store/shard_store.ts';
import { alice, anyone, patternOf, put, region } from '../contract/requests.ts';

/**
 * `make bench-garbage`: measures how many deleted objects a second garbage collection removes, with all shard nodes up
 * and with one down. The metadata and five shard nodes are in this process, on the disk of the temporary directory.
 * BENCH_OBJECTS changes the number of objects.
 */
const objects = Number(process.env['BENCH_OBJECTS'] ?? 10_000);
const atOnce = 64;

const directory = await mkdtemp(join(tmpdir(), 's3d-garbage-'));
const state = await LocalState.open(join(directory, 'state'));
const stores = await Promise.all(
  [0, 1, 2, 3, 4].map((id) =>
    ShardStore.open({ directory: join(directory, `node-${id}`), stamp: { clusterId: 'bench', nodeId: id } }),
  ),
);
let down: number | undefined;
const data = await DistributedDataStore.open({
  rs: { data: 3, parity: 2 },
  nodes: () =>
    stores.map((storage, id): ShardNode => ({
      id,
      host: `host-${id}`,
      storage,
      state: () => (id === down ? 'down' : 'up'),
    })),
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
  gcDelayMs: 1,
  garbageIntervalMs: 3_600_000,
});
await engine.createBucket({ bucket: 'bench', owner: alice, region });

for (const node of [undefined, 4]) {
  down = undefined;
  const content = patternOf(4096);
  await inParallel((i) => put(engine, { bucket: 'bench', key: `${i}` }, content));
  await inParallel((i) => engine.deleteObject({ authorize: anyone, bucket: 'bench', key: `${i}` }));
  down = node;
  const startMs = performance.now();
  await engine.collectGarbage();
  const seconds = (performance.now() - startMs) / 1000;
  const left = (await state.scan({ table: 'objects', prefix: Buffer.alloc(0), limit: 10 })).items.length;
  const name = node === undefined ? 'all nodes up' : 'one node down';
  const rate = Math.round(objects / seconds);
  process.stdout.write(`${name}: ${rate} objects a second, ${left === 0 ? 'none' : 'some'} left\n`);
}

await engine.close();
await data.close();
for (const store of stores) await store.close();
await state.close();
await rm(directory, { recursive: true });

async function inParallel(run: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const lanes = Array.from({ length: atOnce }, async () => {
    while (next < objects) {
      next += 1;
      await run(next);
    }
  });
  await Promise.all(lanes);
}
