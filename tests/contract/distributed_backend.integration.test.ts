import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { backendContract } from './backend.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { region } from './requests.ts';
import { ShardStore } from '../../shards/store/shard_store.ts';
import { systemClock } from '../../base/time/clock.ts';
import { openEngine } from '../../backend/engine/engine.ts';
import { LocalState } from '../../backend/filesystem/local_state.ts';
import { DistributedDataStore } from '../../backend/distributed/data_store.ts';
import { DistributedState } from '../../backend/distributed/distributed_state.ts';
import { newPort } from '../../base/threads/calls.ts';
import { serveDatabase, ThreadDatabase } from '../../s3db/client/thread_database.ts';
import { serveStorage, ThreadStorage } from '../../shards/thread_storage.ts';

backendContract('the engine over shards', () => open({ usesPorts: false }));
backendContract('the engine over the ports to storage threads', () => open({ usesPorts: true }));

/** The object engine over erasure-coded content on five real shard stores. */
async function open({ usesPorts }: { usesPorts: boolean }) {
  const directory = await mkdtemp(join(tmpdir(), 's3d-distributed-'));
  const local = await LocalState.open(join(directory, 'state'));
  const state = usesPorts
    ? new DistributedState(new ThreadDatabase(newPort((port) => serveDatabase(port, local))))
    : local;
  const stores = await Promise.all(
    [0, 1, 2, 3, 4].map((nodeId) =>
      ShardStore.open({
        directory: join(directory, `node-${nodeId}`),
        stamp: { clusterId: 'test', nodeId },
        // Five nodes in one process: together they hold about what one usually may.
        maxUnwrittenBytes: 1024 * 1024,
        offersCachedBlocks: usesPorts,
      }),
    ),
  );
  const storages = stores.map((store) =>
    usesPorts ? new ThreadStorage(newPort((port) => serveStorage(port, store))) : store,
  );
  const data = await DistributedDataStore.open({
    rs: { data: 3, parity: 2 },
    nodes: () =>
      storages.map((storage, id) => ({
        id,
        host: `host-${id}`,
        storage,
        state: () => 'up' as const,
        cachedBlocks: () => storage.cachedBlocks,
      })),
    state,
    clock: systemClock,
    logger: quietLogger,
    randomBytes,
    holder: 'test',
  });
  const backend = await openEngine({
    type: 'distributed',
    state,
    data,
    region,
    logger: quietLogger,
    gcDelayMs: 0,
  });
  return {
    backend,
    close: async () => {
      await backend.close();
      if (usesPorts) await local.close();
      await Promise.all(stores.map((store) => store.close()));
      await rm(directory, { recursive: true });
    },
  };
}
