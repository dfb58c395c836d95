import { dayMs, trafficIntervalMs, type GatewayReport } from '../../admin/history/source.ts';
import { BackendError } from '../../backend/errors.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { readReports } from './stored_history.ts';

/**
 * Returns the check that every process with an object engine can read a format version. Each of them writes a
 * report, and databases don't look into rows. Once it has passed, the check reads nothing: an older program that starts
 * later refuses the new rows by their record version.
 */
export function formatGate(state: GlobalState, clock: () => number): (version: number) => Promise<void> {
  let passed = 0;
  return async (version) => {
    if (version <= passed) return;
    const older = (await readReports(state)).filter(
      (report) => (report.format ?? 2) < version && mayStillRun(report, clock()),
    );
    if (older.length === 0) {
      passed = Math.max(passed, version);
      return;
    }
    const names = older.slice(0, 5).map(({ name }) => name);
    throw new BackendError(
      'ServiceUnavailable',
      `Upgrade all processes of s3d first. An older version runs on ${names.join(', ')}${older.length > 5 ? ' and others' : ''}. An upgraded process counts ten seconds after its start.`,
    );
  };
}

/** A host with shard nodes is expected back after an outage. The name of a mere gateway may never return. */
function mayStillRun({ atMs, jobs }: GatewayReport, nowMs: number): boolean {
  return nowMs - atMs < (jobs.some(({ scope }) => scope === 'node') ? dayMs : 3 * trafficIntervalMs);
}
