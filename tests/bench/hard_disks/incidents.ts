/** Counts what should not happen merely because disks are busy. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { print } from '../print.ts';
import { Metrics } from './admin.ts';
import { printTally, type Store } from './store.ts';

interface LogLine {
  readonly level: string;
  readonly msg: string;
  readonly err?: { readonly message?: string };
  /** Node that takes a shard in place of the one that failed. */
  readonly replacement?: number;
}

/** Begins to count. The returned function prints what has happened since. */
export async function watchIncidents(store: Store): Promise<() => Promise<void>> {
  const [logStart, failuresBefore] = [(await stat(store.logFile)).size, store.client.failures.length];
  const termBefore = await raftTerm();
  return async () => {
    const elections = (await raftTerm()) - termBefore;
    const failures = store.client.failures.slice(failuresBefore);
    const unavailable = failures.filter((failure) => failure.includes('answered 503')).length;
    const warnings = await warningsFrom(store.logFile, logStart);
    const disks = warnings.filter(({ msg }) => msg.includes('is out of service;')).length;
    const givenUp = warnings.filter(
      ({ msg, replacement }) => msg === 'could not store a shard on its node' && replacement === undefined,
    ).length;
    print(
      `    ${failures.length} failed, ${unavailable} of them with 503; ${elections} elections, ` +
        `${disks} disks out of service, ${givenUp} shards given up, ${warnings.length} warnings`,
    );
    printTally(warnings.map(({ msg, err }) => (err?.message === undefined ? msg : `${msg}: ${err.message}`)));
  };
}

async function raftTerm(): Promise<number> {
  return Math.max(...(await Metrics.read()).values('s3d_db_term{').values());
}

/** Returns the warnings and errors in the log from this byte on. */
async function warningsFrom(logFile: string, start: number): Promise<LogLine[]> {
  const warnings: LogLine[] = [];
  for await (const line of createInterface({ input: createReadStream(logFile, { start }) })) {
    // The server may be writing the last line.
    if (!line.startsWith('{"level":') || !line.endsWith('}')) continue;
    const entry = JSON.parse(line) as LogLine;
    // The archive reports its warnings at the level `info`.
    if (entry.level !== 'info' || entry.msg.includes('warning:')) warnings.push(entry);
  }
  return warnings;
}
