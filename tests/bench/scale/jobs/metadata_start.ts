/** Starts of a database replica and of the filesystem backend: as processes, and the opening of their metadata alone. */
import { access, mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { currentKey } from '../../../../backend/engine/rows/row_keys.ts';
import { openAuditedBackend } from '../../../../backend/filesystem/filesystem_backend.ts';
import type { GlobalState } from '../../../../backend/state/global_state.ts';
import { checkLevel } from '../../../../base/level/level_check.ts';
import { quietLogger } from '../../../../base/testing/quiet_logger.ts';
import { DistributedState } from '../../../../backend/distributed/distributed_state.ts';
import { TestCluster } from '../../../../s3db/testing/test_cluster.ts';
import { s3dOutput } from '../../../harness/run_s3d.ts';
import { ServerProcess } from '../../../harness/server_process.ts';
import { writeTestConfig } from '../../../harness/test_config.ts';
import { cpuSeconds } from '../../process_cpu.ts';
import { cpuMsOf, type Figure, type JobBenchmark } from '../figures.ts';
import { fillLevel, objectName, sortedObjects } from '../sorted_objects.ts';

const bucket = { id: new Uint8Array(16), name: 'bench', owner: { id: 'bench', displayName: 'bench' } };
const starts = 5;

interface Cost {
  readonly cpuMs: number;
  readonly wallMs: number;
}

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
      const replica = await measureOpening(objects, async () => {
        const server = await cluster.startServer(1);
        return { state: new DistributedState(server.database()), close: () => cluster.stopServer(1) };
      });
      const checkMs = await cpuMsOf(() => checkLevel(level));
      // Both keep their rows in the same format.
      const basePath = join(directory, 'filesystem');
      await mkdir(basePath);
      await rename(level, join(basePath, 'state'));
      const filesystem = await measureOpening(objects, async () => {
        const { engine, state } = await openAuditedBackend({
          basePath,
          region: 'bench',
          logger: quietLogger,
        });
        return { state, close: () => engine.close() };
      });
      return [
        { name: 'start of a database process', ...(await measureProcess('database', objects)) },
        {
          name: 'start of a process with the filesystem backend',
          ...(await measureProcess('filesystem', objects)),
        },
        // These grow slowly, because each table file gets a link until it is checked.
        { name: 'opening of a replica', ...replica },
        { name: 'opening of the filesystem backend', ...filesystem },
        { name: "check of the metadata's files, in the background", growth: 'linear', cpuMs: checkMs },
      ];
    } finally {
      await cluster.close();
    }
  },
};

/**
 * Measures the CPU time until the store is open, and the time until it has read and written.
 * A replica waits for its election in between, and the background check uses that time.
 */
async function measureOpening(objects: number, start: () => Promise<Started>): Promise<Omit<Figure, 'name'>> {
  const key = currentKey(bucket.name, objectName(Math.floor(objects / 2)));
  const costs: Cost[] = [];
  for (let i = 0; i < starts; i++) {
    const startMs = performance.now();
    let starting: Promise<Started> | undefined;
    const cpuMs = await cpuMsOf(() => (starting = start()));
    const { state, close } = await starting!;
    if (!(await state.exists('objects', key))) throw new Error('an object is missing');
    await state.set('state', Buffer.from('job/request/bench'), Uint8Array.of(i));
    costs.push({ cpuMs, wallMs: performance.now() - startMs });
    await close();
  }
  const { cpuMs, wallMs } = medians(costs);
  return { growth: 'linear', cpuMs, note: `first read and write after ${Math.round(wallMs)} ms` };
}

/** Measures a real process until its ready line. Its CPU time isn't judged, because the background check fills all waits. */
async function measureProcess(
  role: 'database' | 'filesystem',
  objects: number,
): Promise<Omit<Figure, 'name'>> {
  const isDatabase = role === 'database';
  const config = await writeTestConfig(isDatabase ? { nodes: 5, databases: 1 } : { nodes: 0, databases: 0 });
  const args = [...(isDatabase ? ['-db', '-db-node', '1'] : ['-backend', role]), '-config', config.file];
  const start = async (): Promise<Cost> => {
    const startMs = performance.now();
    const server = await ServerProcess.start({ name: role, args, logFile: join(config.directory, 'log') });
    const cost = { wallMs: performance.now() - startMs, cpuMs: 1000 * (await cpuSeconds([server.pid])) };
    await server.kill('SIGTERM');
    return cost;
  };
  try {
    await s3dOutput(['certs', '-config', config.file]);
    await start();
    const level = join(config.basePath, isDatabase ? 'db/node-1/state-000001' : 'state');
    await access(level);
    await fillLevel(level, sortedObjects(bucket, objects));
    const costs: Cost[] = [];
    for (let i = 0; i < starts; i++) costs.push(await start());
    const { cpuMs, wallMs } = medians(costs);
    const note = `ready after ${Math.round(wallMs)} ms, with ${Math.round(cpuMs)} ms of CPU time`;
    return { growth: 'flat', wallMs, note };
  } finally {
    await config.remove();
  }
}

function medians(costs: readonly Cost[]): Cost {
  const median = (kind: keyof Cost): number =>
    costs.map((cost) => cost[kind]).sort((a, b) => a - b)[costs.length >> 1] ?? 0;
  return { cpuMs: median('cpuMs'), wallMs: median('wallMs') };
}
