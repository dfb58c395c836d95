import { messageOf } from '../../base/text/error_causes.ts';
import { problemText } from '../cluster/verdict.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { describeNode, describeRepair } from '../cluster/descriptions.ts';
import { knownProtection } from '../cluster/known_repair.ts';
import type { AdminOptions } from '../options.ts';
import { describeSets } from '../cluster/ring_view.ts';
import type { DiagnosticReport } from './api.ts';
import type { DiagnosticsSource } from './source.ts';
import type { LogEntry } from './terms.ts';

/** Time for each part. A part that hangs must not keep the operator from getting the others. */
const partMs = 10_000;
/** Fields of a request's line that a report may have. Others, such as headers and bodies, hold data of clients. */
const requestFields = [
  ...['level', 'time', 'thread', 'msg', 'requestId', 'operation', 'method', 'bucket', 'key', 'status'],
  ...['bytesIn', 'bytesOut', 'ms', 'client', 'errorCode', 'accessKeyId', 'broken', 'reason'],
];

/** Collects the report. A part that can't be read, as while the database is down, is replaced by the reason. */
export async function makeReport(
  { view, registry, config: settings }: AdminOptions,
  { source, log }: { readonly source: DiagnosticsSource; readonly log: readonly LogEntry[] },
): Promise<DiagnosticReport> {
  const parts: Readonly<Record<string, () => Promise<unknown>>> = {
    obstacles: () => view.obstacles(),
    write_obstacles: async () => (await view.writeObstacles()).map(problemText),
    warnings: async () => ((await view.warnings?.()) ?? []).map(problemText),
    databases: () => view.databases(),
    nodes: async () => (await view.nodes()).map(describeNode),
    disks: () => view.disks(),
    failed_disks: async () => (await view.failedDisks?.()) ?? [],
    repair: async () => describeRepair(await view.repair()),
    protection: () => knownProtection(view),
    notes: async () => view.notes?.(),
    settings: async () => settings?.show(),
  };
  const [described, status, metrics] = await Promise.all([
    source.describe(),
    Promise.all(Object.entries(parts).map(async ([name, read]) => [name, await orReason(read)] as const)),
    orReason(() => registry.metrics()),
  ]);
  const report: DiagnosticReport = {
    ...described,
    status: { cluster_id: view.clusterId, ...Object.fromEntries(status), ...describeSets(view.sets?.()) },
    metrics: typeof metrics === 'string' ? metrics : `# ${metrics.unknown}\n`,
    log: log.map((entry) => (entry.msg === 'request' ? summaryOf(entry) : entry)),
  };
  // Messages of libraries may repeat a URL or a password of the config.
  return JSON.parse(JSON.stringify(report), (_name, value: unknown) =>
    typeof value === 'string' ? source.scrub(value) : value,
  ) as DiagnosticReport;
}

function summaryOf(entry: LogEntry): LogEntry {
  return Object.fromEntries(requestFields.map((name) => [name, entry[name]])) as LogEntry;
}

async function orReason<T>(read: () => Promise<T>): Promise<T | { readonly unknown: string }> {
  try {
    return await withTimeout(read(), { ms: partMs, late: () => ({ unknown: `no answer in ${partMs} ms` }) });
  } catch (error) {
    return { unknown: messageOf(error) };
  }
}
