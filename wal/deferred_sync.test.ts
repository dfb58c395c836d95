import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { Random, SimulatedDisk } from '../base/files/testing/simulated_disk.ts';
import { observedFileSystem, type DiskObserver } from '../base/files/disk_observer.ts';
import { LogFullError } from './errors.ts';
import { segmentFileName } from './format.ts';
import { Log } from './log.ts';
import type { LogOptions } from './log_options.ts';

const record = { type: 1, key: Buffer.from('k'), payload: Buffer.alloc(1000, 7) };
const deferred = { defersSync: true };
const segment = `/log/${segmentFileName(1)}`;

function open(fileSystem: LogOptions['fileSystem'] & {}, options: Partial<LogOptions> = {}): Promise<Log> {
  return Log.open({ directory: '/log', fileSystem, reserveBytes: 0, ...options });
}

describe('appends that defer their sync', () => {
  it('share the sync of the next ordinary append', async () => {
    await using log = await open(new SimulatedDisk(new Random(1)));
    const start = log.end;
    for (let count = 0; count < 10; count++) await log.append([record], deferred);
    expect([log.syncs, log.end]).toEqual([0, start]);
    const [last] = await log.append([record]);
    expect([log.syncs, log.end.offset]).toEqual([1, last!.offset + last!.lengthBytes]);
  });

  it('are synced at the limit, and when the log is quiet', async () => {
    await using log = await open(new SimulatedDisk(new Random(1)), { maxUnsyncedBytes: 3000 });
    for (let count = 0; count < 4; count++) await log.append([record], deferred);
    await log.syncIfQuiet();
    expect(log.syncs).toBe(1);
    await log.syncIfQuiet();
    await log.syncIfQuiet();
    expect([log.syncs, log.end.offset]).toEqual([2, log.segments[0]!.sizeBytes]);
  });

  const ends: Record<string, (log: Log, disk: SimulatedDisk) => Promise<SimulatedDisk>> = {
    'the process is killed': async (_, disk) => disk.afterProcessEnd(),
    'the power fails after a quiet time': async (log, disk) => {
      await log.syncIfQuiet().then(() => log.syncIfQuiet());
      return disk.afterCrash();
    },
    'the log is closed': (log, disk) => log.close().then(() => disk.afterCrash()),
  };
  it.each(Object.entries(ends))('show damage as damage once they are durable, if %s', async (_, end) => {
    for (let seed = 0; seed < 10; seed++) {
      const disk = new SimulatedDisk(new Random(seed));
      const log = await open(disk);
      const [first] = await log.append([record], deferred);
      await log.append([record], deferred);
      const [last] = await log.append([record]);
      const next = await end(log, disk);
      next.flipBit(segment, { offset: first!.offset + 100 });
      await using reopened = await open(next);
      expect(reopened.recovery).toMatchObject({ cut: [], damaged: [{ from: first!.offset }] });
      expect((await reopened.read(last!)).payload).toEqual(record.payload);
    }
  });
});

it('proves a long range although the only append that follows it is refused', async () => {
  const disk = new SimulatedDisk(new Random(1));
  disk.capacityBytes = 20_000;
  const log = await open(disk, { reserveBytes: 10_000 });
  const [first] = await log.append([record], deferred);
  let refused: Promise<unknown> | undefined;
  disk.fault = ({ kind }) => {
    if (kind !== 'sync') return undefined;
    refused ??= expect(log.append([{ ...record, payload: Buffer.alloc(2 ** 20) }])).rejects.toThrow(
      LogFullError,
    );
    return undefined;
  };
  await log.append([record]);
  await refused;
  const next = disk.afterProcessEnd();
  next.flipBit(segment, { offset: first!.offset + 100 });
  await using reopened = await open(next);
  expect(reopened.recovery).toMatchObject({ cut: [], damaged: [{ from: first!.offset }] });
});

it('prefetches one range after the other', async () => {
  let [running, most] = [0, 0];
  const timed: DiskObserver['timed'] = (operation, run) => {
    if (operation !== 'read') return run();
    most = Math.max(most, ++running);
    return run().finally(() => running--);
  };
  const disk = observedFileSystem(new SimulatedDisk(new Random(1)), { timed, foundDamage: () => undefined });
  await using log = await open(disk);
  const positions = await log.append([record, record, record]);
  await Promise.all(
    [...positions, { segment: 9, offset: 64, lengthBytes: 9 }].map((one) => log.prefetch(one)),
  );
  expect(most).toBe(1);
});

describe('a log that measures its disk', () => {
  it('takes it for a hard disk until several of the latest syncs were quick', async () => {
    let isSlow = true;
    const timed: DiskObserver['timed'] = (operation, run) =>
      operation === 'sync' && isSlow ? sleep(5).then(run) : run();
    const disk = observedFileSystem(new SimulatedDisk(new Random(1)), {
      timed,
      foundDamage: () => undefined,
    });
    await using log = await open(disk, { seeks: 'measure' });
    for (let count = 0; count < 40; count++) {
      isSlow = count % 17 !== 0;
      await log.append([record]);
    }
    expect(log.seeks).toBe(true);
    const alternate = () => ((isSlow = !isSlow), log.append([record]).then(() => log.seeks));
    await expect.poll(alternate, { interval: 1 }).toBe(false);
    isSlow = true;
    await log.append([record]);
    expect(log.seeks).toBe(false);
  });
});
