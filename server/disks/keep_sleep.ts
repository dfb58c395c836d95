import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { withTimeout } from '../../base/async/waiting.ts';
import { readOwnerOf } from '../../base/level/owner_file.ts';
import { patientClock, patientForegroundClock } from '../../base/time/patient_clock.ts';
import type { Config } from '../config/config.ts';
import { hasSeeds } from '../config/discovery.ts';
import { usesPostgres } from '../config/postgres.ts';
import type { Roles } from '../config/roles.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import { DiskCalls } from './disk_calls.ts';
import { DiskSleep } from '../process/disk_sleep.ts';
import { spinUpMs, tickMs } from './disk_watch.ts';
import type { OwnDisks } from './own_disks.ts';
import { touch } from './probe.ts';

/**
 * Returns the state of the disks' sleep; undefined if the config doesn't let them sleep.
 * @throws UsageError if other processes use this store, because they can't wake the disks or wait for them
 */
export function diskSleepOf(config: Config, roles: Roles): DiskSleep | undefined {
  if (config.disks.sleep_after === undefined) return undefined;
  const isAlone =
    config.backend === 'filesystem'
      ? roles.gateway
      : roles.isWholeStore && !hasSeeds(config) && roles.dbs.length >= config.db.length;
  if (isAlone && !usesPostgres(config)) return new DiskSleep();
  const store = usesPostgres(config)
    ? 'the metadata is in PostgreSQL'
    : 'this store is set up for several processes or hosts';
  throw new UsageError(
    `${config.file}: disks.sleep_after: disks can sleep only if one process runs the whole store, but ${store}; remove this key, or S3D_SLEEP_AFTER`,
  );
}

/**
 * Lets the disks sleep after a quiet time, and wakes all of them at once for the next work. Each disk must take a synced
 * write at both moments. A store that lacks a disk stays awake, because it has to look for that disk and to repair.
 * @param owned returns the folders that this process owns
 * @param isAlone returns false once another host has joined
 * @returns the function that wakes the disks for good. The steps of a stop have deadlines that are too short for that.
 */
export function keepSleep(
  { config, diskSleep: sleep, admission, logger, clock, fatal }: ProcessContext,
  {
    disks,
    owned,
    isAlone = () => true,
  }: {
    readonly disks: OwnDisks;
    readonly owned: () => readonly string[];
    readonly isAlone?: (() => boolean) | undefined;
  },
): () => Promise<void> {
  const quietMs = config.disks.sleep_after;
  if (sleep === undefined || quietMs === undefined) return async () => undefined;
  // The filesystem backend has no supervisors.
  const folders =
    config.backend === 'filesystem' ? [...new Set([config.base_path, config.metadata.path])] : [];
  const late = (path: string): Error => new Error(`${path} has not answered for ${spinUpMs / 1000} s`);
  const calls = new DiskCalls({ ms: spinUpMs, clock: patientClock, late });
  const checkFolder = async (path: string): Promise<boolean> => {
    try {
      await calls.run(path, () => touchFolder(path));
      return true;
    } catch (error) {
      logger.warn({ path, err: error }, 'could not write to a disk, so the disks stay awake');
      return false;
    }
  };
  const check = async (): Promise<boolean> => {
    const all = Promise.all([disks.check(), ...folders.map(checkFolder)]);
    // A disk that hangs is out of service by then, unless the process can't do without it.
    const limit = { ms: spinUpMs + 2 * tickMs, clock: patientForegroundClock, late: () => [false] };
    return !(await withTimeout(all, limit)).includes(false);
  };
  // Owners poll their file through one descriptor. Linux doesn't count that as a use of the page, so it would drop the
  // page sooner or later, and the next poll would wake the disk.
  const keepCached = (): void => {
    for (const path of [...owned(), join(config.base_path, 'lock')])
      calls
        .run(path, () => readOwnerOf(path))
        .catch((err: unknown) => logger.debug({ path, err }, 'could not read the owner of a folder'));
  };
  const stop = new AbortController();
  const isNeeded = (): boolean =>
    sleep.takeUsed() || stop.signal.aborted || disks.failed.length > 0 || !isAlone();
  const run = async (): Promise<void> => {
    for (let usedMs = performance.now(); sleep.isAsleep || !stop.signal.aborted;) {
      await sleep.pause(tickMs);
      if (sleep.isAsleep) keepCached();
      const beganMs = performance.now();
      if (isNeeded() || sleep.isWaking) {
        if (sleep.isAsleep) {
          const havePassed = await check();
          sleep.markAwake();
          const ms = Math.round(performance.now() - beganMs);
          if (havePassed) logger.info({ ms }, 'the disks are awake');
          else logger.warn({ ms }, 'the sleep has ended, but a disk has failed its check or not answered');
        }
        usedMs = performance.now();
      } else if (!sleep.isAsleep && beganMs - usedMs >= quietMs && admission?.hasClients !== true) {
        if ((await check()) && !isNeeded()) {
          sleep.fallAsleep(clock());
          logger.info({}, 'the store is idle, so its disks may sleep');
        }
        usedMs = performance.now();
      }
    }
  };
  run().catch(fatal);
  return async () => {
    stop.abort();
    await sleep.wake();
  };
}

async function touchFolder(path: string): Promise<void> {
  await using folder = await open(path, 'r');
  await touch(folder);
}
