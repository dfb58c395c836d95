import assert from 'node:assert';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { unread } from '../../admin/cluster/verdict.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { BackupJob } from '../../backend/backups/backup_job.ts';
import { folderPlace } from '../../backend/backups/folder_place.ts';
import { remotePlace } from '../../backend/backups/remote_place.ts';
import { lastBackupMs, noSchedule, scheduleRow } from '../../backend/backups/schedule_row.ts';
import type { Config } from '../config/config.ts';
import { hostOf } from '../config/roles.ts';
import { UsageError } from '../errors.ts';
import { readGauge } from '../metrics/instruments.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature, type FeatureGateway } from './feature.ts';

type Gateway = FeatureGateway<undefined>;

/** Backs up the metadata as `[backup]` says. */
export const backups: Feature = {
  check: ({ config }) => {
    if (config.backup !== undefined && config.backend === 'filesystem')
      throw new UsageError(
        `${config.file}: backup: needs the distributed backend; back up the filesystem backend by a snapshot of base_path`,
      );
  },
  start: (gateway) => {
    const { backup } = gateway.context.config;
    if (backup !== undefined) startJob(gateway, backup);
    return {};
  },
  metrics: (gateway) => {
    const read = sharedReading(() => standingOf(gateway));
    const gauge = (name: string, help: string, value: (standing: Standing) => number): void =>
      readGauge(gateway.registry, {
        name,
        help,
        read: async () => {
          if (gateway.context.config.backup === undefined) return [];
          const standing = await read();
          return standing && [[{}, value(standing)]];
        },
      });
    gauge(
      's3d_backup_last_success_timestamp_seconds',
      'Start of the newest verified backup of [backup]; 0 before the first',
      ({ lastMs = 0 }) => lastMs / 1000,
    );
    gauge(
      's3d_backup_failing',
      '1 if the last run of [backup] failed or a backup is overdue, else 0',
      ({ warnings }) => warnings.length,
    );
  },
  warnings: (gateway) => {
    const read = sharedReading(
      async () => [...(await standingOf(gateway)).warnings, ...(await folderWarnings(gateway))],
      { ...healthReading, keepMs: () => 1000 },
    );
    return async () =>
      gateway.context.config.backup ? ((await read()) ?? [unread('the state of the scheduled backups')]) : [];
  },
};

function startJob(gateway: Gateway, backup: NonNullable<Config['backup']>): void {
  const { context, state, holder, remotes, jobs, backupSource } = gateway;
  assert(backupSource !== undefined, 'this backend gives no backups');
  const { config, roles, logger, shutdown } = context;
  const { path, remote = '', bucket = '', prefix, interval, keep } = backup;
  const { job, loop } = new BackupJob({
    state,
    holder,
    logger,
    keep,
    host: hostOf(roles, config),
    intervalMs: interval,
    nowMs: () => storeTimeMs(gateway),
    wallMs: context.clock,
    source: backupSource,
    place: async (signal) =>
      path === undefined
        ? remotePlace(remotes, { remote, bucket, prefix, signal }, gateway.engine)
        : folderPlace(resolve(config.base_path, path)),
  });
  jobs.add(job);
  shutdown.add('scheduled backups', () => loop.close());
  loop.start();
}

interface Standing {
  readonly lastMs: number | undefined;
  readonly warnings: string[];
}

async function standingOf(gateway: Gateway): Promise<Standing> {
  const schedule = (await scheduleRow.read(gateway.state)) ?? noSchedule;
  const lastMs = lastBackupMs(schedule);
  const ageMs = lastMs === undefined ? performance.now() : storeTimeMs(gateway) - lastMs;
  const isOverdue = ageMs > 2 * (gateway.context.config.backup?.interval ?? Infinity);
  const warning = `the scheduled backup of the metadata ${schedule.hasFailed ? 'has failed' : 'is overdue'}; see 's3d admin jobs'`;
  return { lastMs, warnings: schedule.hasFailed || isOverdue ? [warning] : [] };
}

/** Such backups are still made: they undo mistakes, and somebody may copy them away. */
async function folderWarnings({ context: { config }, view }: Gateway): Promise<string[]> {
  if (config.backup?.path === undefined || config.db.length !== 1) return [];
  const paths = [config.backup.path, ...config.db.map(({ path }) => path)];
  const [folder, replica] = await Promise.all(
    paths.map((path) => unlessMissing(stat(resolve(config.base_path, path)))),
  );
  // Replicas that have joined since the start aren't in the config.
  if (folder === undefined || folder.dev !== replica?.dev || (await view.databases()).length > 1) return [];
  return [
    'the scheduled backups are on the disk of the only database replica, and would be lost with it; give [backup] a folder on another disk, or a remote',
  ];
}

function storeTimeMs({ state, context }: Gateway): number {
  return Math.floor(state.timeMs() ?? context.clock());
}
