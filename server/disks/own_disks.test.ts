import { expect, onTestFinished, test, vi } from 'vitest';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import type { ProcessContext } from '../process/context.ts';
import { Shutdown } from '../process/shutdown.ts';
import { OwnDisks } from './own_disks.ts';
import { probe } from './probe.ts';

vi.mock('./probe.ts');
vi.mock('../../base/time/patient_clock.ts', async () => {
  const { systemClock } = await import('../../base/time/clock.ts');
  return { patientClock: systemClock, patientForegroundClock: systemClock };
});

/** Seconds that a node takes to open, or what is wrong with its disk. */
type Disk = number | 'hangs' | 'dead';

/** Opens a replica, and begins to open the nodes of a store with the code 2+2. */
async function start(all: readonly Disk[], isWholeStore = true) {
  vi.useFakeTimers();
  const shutdown = new Shutdown(logger);
  onTestFinished(async () => {
    await shutdown.close(1000);
    vi.useRealTimers();
  });
  vi.mocked(probe).mockImplementation(async ({ id }) => {
    if (all[id] === 'hangs') return Promise.withResolvers<never>().promise;
    return all[id] === 'dead' ? { state: 'failing', reason: '' } : { volume: '' };
  });
  const context = {
    config: {
      nodes: [],
      db: [{ id: 9 }],
      discovery: { seeds: [] },
      rs: { data: 2, parity: 2 },
      storage_classes: [],
    },
    roles: { nodes: all.map((_, id) => ({ id })), dbs: [{ id: 9 }], isWholeStore },
    shutdown,
    logger,
  } as unknown as ProcessContext;
  const disks = await OwnDisks.check(context.config, context.roles);
  await disks.run(context, { role: 'db', members: context.roles.dbs, open: async () => ({}) });
  const beganMs = Date.now();
  const running = disks.run(context, {
    role: 'node',
    members: context.roles.nodes,
    open: (_, { id }) => new Promise((resolve) => void setTimeout(resolve, 1000 * Number(all[id]))),
  });
  const passed = (): number => Math.round((Date.now() - beganMs) / 1000);
  const untilReady = (): Promise<number> => running.then(() => disks.untilReadable(context)).then(passed);
  return { shutdown, seconds: running.then(passed), untilReady };
}

test.each<[Disk[], boolean, number]>([
  [[19, 19, 20, 21], true, 21],
  [['dead', 'dead', 1, 40], true, 40],
  [[0, 0, 30, 30], false, 30],
  [[0, 0, 900, 900], true, 10],
  [[0, 0, 0, 900], false, 10],
  [[0, 0, 0, 'hangs'], true, 10],
  [['hangs', 'hangs', 'hangs', 'hangs'], true, 10],
  [[900, 900, 900, 900], true, 310],
])('with the disks %j, and the whole store %s, the start takes %i s', async (all, isWholeStore, expected) => {
  const { seconds } = await start(all, isWholeStore);
  await vi.advanceTimersByTimeAsync(320_000);
  expect(await seconds).toBe(expected);
});

test('the process is ready only when the nodes that reads need are open, however long that takes', async () => {
  const ready = (await start([0, 900, 2000, 2000])).untilReady();
  await vi.advanceTimersByTimeAsync(910_000);
  expect(await ready).toBe(900);
});

test('a stop ends the wait for shard nodes', async () => {
  const { seconds, shutdown } = await start([900, 900, 900, 900]);
  await Promise.all([
    expect(seconds).rejects.toThrow('aborted'),
    vi.advanceTimersByTimeAsync(20_000).then(() => shutdown.close(1000)),
  ]);
});
