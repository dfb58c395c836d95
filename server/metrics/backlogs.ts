import type { Registry } from 'prom-client';
import type { JobProgress } from '../../base/async/job.ts';
import { countGarbage, countLifecyclePasses } from '../../backend/engine/garbage/backlogs.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { AccessLog } from '../../s3/access_log/access_log.ts';
import { readCounter, readGauge } from './instruments.ts';
import { keepMsOfRows, sharedReading } from './reading.ts';

const probeKey = Buffer.from('health');

/**
 * Registers whether the metadata can be read, and the work that it lists for garbage collection and lifecycle rules.
 * @returns a function that reads what is due for garbage collection
 */
export function metadataMetrics(
  registry: Registry,
  sources: {
    readonly state: Pick<GlobalState, 'scan' | 'exists'>;
    readonly gcDelayMs: number | (() => number);
    readonly clock: () => number;
  },
): () => Promise<JobProgress> {
  const { state, gcDelayMs, clock } = sources;
  const probe = sharedReading(() => state.exists('state', probeKey, { deadlineMs: 2000 }));
  readGauge(registry, {
    name: 's3d_metadata_up',
    help: 'Whether this gateway can read the metadata, with any engine',
    read: async () => [[{}, (await probe()) === undefined ? 0 : 1]],
  });
  const delayMs = typeof gcDelayMs === 'number' ? () => gcDelayMs : gcDelayMs;
  const garbage = sharedReading(() => countGarbage(state, clock() - delayMs()), {
    keepMs: ({ pending }) => keepMsOfRows(pending),
  });
  readGauge(registry, {
    name: 's3d_gc_pending_objects',
    help: 'Deleted or replaced objects and parts whose bytes are not freed yet; estimated above 1000',
    read: async () => [[{}, (await garbage())?.pending]],
  });
  readGauge(registry, {
    name: 's3d_gc_due_objects',
    help: 'Those of s3d_gc_pending_objects that are older than [gc] delay, including what is kept for a backup',
    read: async () => [[{}, (await garbage())?.due]],
  });
  const passes = sharedReading(() => countLifecyclePasses(state, clock()), {
    keepMs: ({ buckets }) => keepMsOfRows(buckets),
  });
  readGauge(registry, {
    name: 's3d_lifecycle_pending_buckets',
    help: 'Buckets whose lifecycle rules have not been executed completely since midnight (UTC)',
    read: async () => [[{}, (await passes())?.pending]],
  });
  return async () => ({ left: (await garbage())?.due });
}

/** Registers the metrics of one thread's server access log. */
export function accessLogMetrics(registry: Registry, log: Pick<AccessLog, 'stats'>): void {
  readGauge(registry, {
    name: 's3d_access_log_pending_bytes',
    help: 'Memory of the access log records that wait to be written',
    read: () => [[{}, log.stats.pendingBytes]],
  });
  readCounter(registry, {
    name: 's3d_access_log_records_total',
    help: 'Access log records that were delivered or dropped',
    labelNames: ['outcome'],
    read: () => [
      [{ outcome: 'delivered' }, log.stats.delivered],
      [{ outcome: 'dropped' }, log.stats.dropped],
    ],
  });
}
