import type { ArchiveStore } from '../../../../s3db/backup/archive/archive_store.ts';
import { Archiver } from '../../../../s3db/backup/archive/archiver.ts';
import { describePeriods, timeText } from '../../../../s3db/backup/archive/catalog.ts';
import { readCatalog } from '../../../../s3db/backup/archive/restore_plan.ts';
import { archiveContinuously, archiveOnce } from '../../../../s3db/backup/archive/schedule.ts';
import { LeaderSource } from '../../../../server/archive/leader_source.ts';
import { windowWarnings } from '../../../../server/config/archive.ts';
import type { Call } from '../../../cli/call.ts';
import type { Config } from '../../../../server/config/config.ts';
import { gcDelayWith } from '../../../../server/config/stored_values.ts';
import { DatabaseAdmin } from '../../../../server/database/database_admin.ts';
import { s3dbConfig, withReplicas } from '../open.ts';
import { isInOwnBucket } from './own_bucket.ts';
import { readStoredValues, reportPosition } from './rows.ts';
import { openFiles, openStore } from '../../../../provision/database/archive_target.ts';

const hourMs = 3_600_000;
const reportIntervalMs = 5000;
const stopSignals = ['SIGTERM', 'SIGINT'] as const;

/** Runs `s3d admin db archive`, which ends with the times that can be restored. */
export async function archive(call: Call): Promise<void> {
  if (call.has('list') && call.has('once')) throw call.mistake('give either -list or -once');
  if (call.has('forget') && (call.has('list') || call.has('once') || call.args.length > 0))
    throw call.mistake('-forget takes no target, -list or -once');
  const config = await s3dbConfig(call);
  if (call.has('forget')) return forget(call, config);
  const store = await openStore(config, call.args);
  if (!call.has('list')) await runArchiver(call, config, store);
  const catalog = await readCatalog(store);
  const periods = catalog.periods.map(({ chain, fromMs, untilMs }) => ({
    chain,
    from: timeText(fromMs),
    until: timeText(untilMs),
  }));
  call.output.result({ periods }, describePeriods(catalog));
}

async function forget(call: Call, config: Config): Promise<void> {
  await withReplicas({ call, config }, (database) => reportPosition(database, undefined));
  call.output.result({ forgotten: true }, [
    "'health' no longer watches the external archive; its files are unchanged",
  ]);
}

async function runArchiver(call: Call, config: Config, store: ArchiveStore): Promise<void> {
  const report = call.output.note;
  for (const warning of windowWarnings(config)) report(`warning: ${warning}`);
  const { window, base_interval: baseInterval } = config.archive;
  const baseIntervalMs = baseInterval ?? Math.min(Math.max(window ?? config.gc.delay, hourMs), 24 * hourMs);
  const database = await DatabaseAdmin.open(config, call.text('tls-ca'));
  const source = new LeaderSource({ endpoints: () => database.endpoints() });
  const windowMs = window ?? (async () => gcDelayWith(config, await readStoredValues(database)));
  try {
    const files = await openFiles(config, call.args);
    const archiver = await Archiver.open({ files, source, windowMs, baseIntervalMs, report });
    const isContinuous = !call.has('once');
    let isOwn: boolean | undefined;
    const publish = async (): Promise<number> => {
      // Not checked at the start, because the archiver may start before the database.
      if (isOwn === undefined) {
        isOwn = await isInOwnBucket(database, store, report);
        // Archiving goes on, because somebody may copy the bucket away.
        if (isOwn)
          report(
            `warning: ${store.location} is in this store and would be lost with the metadata, so health doesn't count it; use a directory, or a bucket of another store`,
          );
      }
      if (isOwn) return reportIntervalMs;
      const untilMs = archiver.covered?.untilMs;
      if (untilMs === undefined) return config.archive.interval;
      await reportPosition(database, { untilMs, isContinuous });
      return reportIntervalMs;
    };
    if (isContinuous)
      await runUntilStopped(archiver, { intervalMs: config.archive.interval, report }, publish);
    else await archiveOnce(archiver);
    await publish();
  } finally {
    await Promise.all([source.close(), database.close()]);
  }
}

async function runUntilStopped(
  archiver: Archiver,
  schedule: { readonly intervalMs: number; readonly report: (line: string) => void },
  publish: () => Promise<number>,
): Promise<void> {
  const stopped = new AbortController();
  const stop = (): void => stopped.abort();
  for (const name of stopSignals) process.once(name, stop);
  try {
    await archiveContinuously(archiver, { ...schedule, signal: stopped.signal }, [
      { name: 'reporting the position', maxBackoffMs: reportIntervalMs, step: publish },
    ]);
    // An operator who stops the archiver for a restore needs the writes of the last interval too.
    await archiver.copyLog();
  } finally {
    for (const name of stopSignals) process.off(name, stop);
  }
}
