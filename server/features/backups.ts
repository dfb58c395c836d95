import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { backupRoutes } from '../../admin/backups/routes.ts';
import { unread } from '../../admin/cluster/verdict.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { BackupJob } from '../../backend/backups/backup_job.ts';
import { folderPlace } from '../../backend/backups/folder_place.ts';
import { remotePlace } from '../../backend/backups/remote_place.ts';
import { lastBackupMs, noSchedule, scheduleRow } from '../../backend/backups/schedule_row.ts';
import type { Config } from '../config/config.ts';
import { hostOf } from '../config/roles.ts';
import { readGauge } from '../metrics/instruments.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature, type FeatureGateway } from './feature.ts';

type Gateway = FeatureGateway<undefined>;

/** Backs up the metadata as `[backup]` says, and when an administrator asks for it. */
export const backups: Feature = {
  routes: (admin, { context, engine, backupSource: source }) =>
    backupRoutes(admin, { clusterId: context.identity.clusterId, state: engine.state, source }),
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
  const { context, engine, holder, remotes, jobs, backupSource } = gateway;
  const { config, roles, logger, shutdown } = context;
  const { path, remote = '', bucket = '', prefix, interval, keep } = backup;
  const { job, loop } = new BackupJob({
    state: engine.state,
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
        ? remotePlace(remotes, { remote, bucket, prefix, signal }, engine)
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
  const schedule = (await scheduleRow.read(gateway.engine.state)) ?? noSchedule;
  const lastMs = lastBackupMs(schedule);
  const ageMs = lastMs === undefined ? performance.now() : storeTimeMs(gateway) - lastMs;
  const isOverdue = ageMs > 2 * (gateway.context.config.backup?.interval ?? Infinity);
  const warning = `the scheduled backup of the metadata ${schedule.hasFailed ? 'has failed' : 'is overdue'}; see 's3d admin jobs'`;
  return { lastMs, warnings: schedule.hasFailed || isOverdue ? [warning] : [] };
}

/** Such backups are still made: they undo mistakes, and somebody may copy them away. */
async function folderWarnings({ context: { config }, view }: Gateway): Promise<string[]> {
  if (config.backup?.path === undefined) return [];
  const isFilesystem = config.backend === 'filesystem';
  const copies: readonly { readonly path: string }[] = isFilesystem ? [config.metadata] : config.db;
  const [only, ...others] = copies;
  if (only === undefined || others.length > 0) return [];
  const diskOf = async (path: string): Promise<number | undefined> =>
    (await unlessMissing(stat(resolve(config.base_path, path))))?.dev;
  const disk = await diskOf(config.backup.path);
  if (disk === undefined || disk !== (await diskOf(only.path))) return [];
  // No backup helps against the loss of the one disk that has the content too. Replicas that have joined since the start
  // aren't in the config.
  if (isFilesystem ? disk === (await diskOf('fs')) : (await view.databases()).length > 1) return [];
  return [
    `the scheduled backups are on the disk of ${isFilesystem ? 'the metadata' : 'the only database replica'}, and would be lost with it; give [backup] a folder on another disk, or a remote`,
  ];
}

function storeTimeMs({ engine, context }: Gateway): number {
  return Math.floor(engine.state.timeMs() ?? context.clock());
}
