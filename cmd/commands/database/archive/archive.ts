import { Archiver } from '../../../../s3db/backup/archive/archiver.ts';
import { describePeriods, timeText } from '../../../../s3db/backup/archive/catalog.ts';
import { readCatalog } from '../../../../s3db/backup/archive/restore_plan.ts';
import { archiveContinuously, archiveOnce } from '../../../../s3db/backup/archive/schedule.ts';
import { windowWarnings } from '../../../../server/config/archive.ts';
import type { Call } from '../../../cli/call.ts';
import type { Config } from '../../../../server/config/config.ts';
import { gcDelayWith, valuesRow } from '../../../../server/config/stored_values.ts';
import { s3dbConfig } from '../open.ts';
import { LeaderSource } from './leader_source.ts';
import { openFiles, openStore } from './target.ts';

const hourMs = 3_600_000;
const stopSignals = ['SIGTERM', 'SIGINT'] as const;

/** Runs `s3d admin db archive`, which always ends with the times that can be restored. */
export async function archive(call: Call): Promise<void> {
  if (call.has('list') && call.has('once')) throw call.mistake('give either -list or -once');
  const config = await s3dbConfig(call);
  const store = await openStore(config, call.args);
  if (!call.has('list')) await runArchiver(call, config);
  const catalog = await readCatalog(store);
  const periods = catalog.periods.map(({ chain, fromMs, untilMs }) => ({
    chain,
    from: timeText(fromMs),
    until: timeText(untilMs),
  }));
  call.output.result({ periods }, describePeriods(catalog));
}

async function runArchiver(call: Call, config: Config): Promise<void> {
  const report = call.output.note;
  for (const warning of windowWarnings(config)) report(`warning: ${warning}`);
  const { window, base_interval: baseInterval } = config.archive;
  const baseIntervalMs = baseInterval ?? Math.min(Math.max(window ?? config.gc.delay, hourMs), 24 * hourMs);
  const source = await LeaderSource.open(config, call.text('tls-ca'));
  const windowMs = window ?? (async () => gcDelayWith(config, await source.row(valuesRow)));
  try {
    const files = await openFiles(config, call.args);
    const archiver = await Archiver.open({ files, source, windowMs, baseIntervalMs, report });
    await (call.has('once')
      ? archiveOnce(archiver)
      : runUntilStopped(archiver, { intervalMs: config.archive.interval, report }));
  } finally {
    await source.close();
  }
}

async function runUntilStopped(
  archiver: Archiver,
  schedule: { readonly intervalMs: number; readonly report: (line: string) => void },
): Promise<void> {
  const stopped = new AbortController();
  const stop = (): void => stopped.abort();
  for (const name of stopSignals) process.once(name, stop);
  try {
    await archiveContinuously(archiver, { ...schedule, signal: stopped.signal });
    // An operator who stops the archiver for a restore needs the writes of the last interval too.
    await archiver.copyLog();
  } finally {
    for (const name of stopSignals) process.off(name, stop);
  }
}
