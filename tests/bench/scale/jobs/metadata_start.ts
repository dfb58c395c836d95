/** Starts of a database replica and of the filesystem backend, up to their first read and write. */
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { currentKey } from '../../../../backend/engine/rows/row_keys.ts';
import { openAuditedBackend } from '../../../../backend/filesystem/filesystem_backend.ts';
import type { GlobalState } from '../../../../backend/global_state.ts';
import { checkLevel } from '../../../../base/level/level_check.ts';
import { quietLogger } from '../../../../base/testing/quiet_logger.ts';
import { DistributedState } from '../../../../backend/distributed/distributed_state.ts';
import { TestCluster } from '../../../../s3db/testing/test_cluster.ts';
import { cpuMsOf, type Figure, type JobBenchmark } from '../figures.ts';
import { fillLevel, objectName, sortedObjects } from '../sorted_objects.ts';

const bucket = { id: new Uint8Array(16), name: 'bench', owner: { id: 'bench', displayName: 'bench' } };
const starts = 5;

interface Started {
  readonly state: GlobalState;
  readonly close: () => Promise<void>;
}

export const benchmark: JobBenchmark = {
  needsOnlyMetadata: true,
  async measure({ objects, directory }) {
    const cluster = await TestCluster.start({ size: 1 });
    try {
      await cluster.stopServer(1);
      const level = join(cluster.directoryOf(1), 'state-000001');
      await fillLevel(level, sortedObjects(bucket, objects));
      const replica = await measureStart(objects, async () => {
        const server = await cluster.startServer(1);
        return { state: new DistributedState(server.database()), close: () => cluster.stopServer(1) };
      });
      const checkMs = await cpuMsOf(() => checkLevel(level));
      // Both keep their rows in the same format.
      const basePath = join(directory, 'filesystem');
      await mkdir(basePath);
      await rename(level, join(basePath, 'state'));
      const filesystem = await measureStart(objects, async () => {
        const { engine, state } = await openAuditedBackend({
          basePath,
          region: 'bench',
          logger: quietLogger,
        });
        return { state, close: () => engine.close() };
      });
      return [
        { name: 'start of a database replica', ...replica },
        { name: 'start of the filesystem backend', ...filesystem },
        { name: "check of the metadata's files, in the background", growth: 'linear', cpuMs: checkMs },
      ];
    } finally {
      await cluster.close();
    }
  },
};

/**
 * Returns the medians of several starts: the CPU time until the store is open, and the time until it has read and written.
 * A replica waits for its election in between, and the background check uses that time.
 */
async function measureStart(objects: number, start: () => Promise<Started>): Promise<Omit<Figure, 'name'>> {
  const key = currentKey(bucket.name, objectName(Math.floor(objects / 2)));
  const costs: { readonly cpuMs: number; readonly wallMs: number }[] = [];
  for (let i = 0; i < starts; i++) {
    const startMs = performance.now();
    let starting: Promise<Started> | undefined;
    const cpuMs = await cpuMsOf(() => (starting = start()));
    const { state, close } = await starting!;
    if (!(await state.exists('objects', key))) throw new Error('an object is missing');
    await state.set('state', Buffer.from('bench'), Uint8Array.of(i));
    costs.push({ cpuMs, wallMs: performance.now() - startMs });
    await close();
  }
  const median = (cost: 'cpuMs' | 'wallMs'): number =>
    costs.map((each) => each[cost]).sort((a, b) => a - b)[starts >> 1] ?? 0;
  const wallMs = median('wallMs');
  const note = `first read and write after ${Math.round(wallMs)} ms`;
  return { growth: 'flat', cpuMs: median('cpuMs'), wallMs, note };
}
