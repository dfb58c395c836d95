import type { LogPoint } from './append_log.ts';
import type { Log } from './log.ts';
import { Pace, type Rate, type Turn } from '../base/async/pace.ts';
import type { DamagedRange } from './recovery.ts';

/** Reads come in bursts of this length, short enough that requests can use the disk in between. */
const burstMs = 50;

export interface ScrubOptions {
  /** Maximum rate. Default: no limit. */
  readonly bytesPerSecond?: Rate;
  readonly turn?: Turn;
  readonly signal?: AbortSignal;
  /** ID of the segment to start with. Default: the oldest. */
  readonly from?: number;
  /** Called with the position of each record that was read. */
  readonly onRecord?: (position: LogPoint) => void;
  /** Called after each segment. To continue after an interruption, pass the last `progress.next` as `from`. */
  readonly onSegment?: (progress: {
    readonly next: number;
    readonly damaged: readonly DamagedRange[];
  }) => Promise<void>;
}

export interface ScrubReport {
  readonly segments: number;
  readonly records: number;
  readonly bytes: number;
  /** Damaged ranges, at most 10,000. */
  readonly damaged: readonly DamagedRange[];
}

const MAX_FINDINGS = 10_000;

/**
 * Reads every record from `from` to the current end and checks its CRCs. Skips segments that are dropped meanwhile.
 * Writes the summaries that are missing or invalid.
 * @throws the reason of an aborted `signal`
 */
export async function scrubLog(log: Log, options: ScrubOptions): Promise<ScrubReport> {
  const pace = new Pace({ perSecond: options.bytesPerSecond ?? Infinity, burstMs, turn: options.turn });
  const end: LogPoint = log.end;
  const damaged: DamagedRange[] = [];
  let segments = 0;
  let records = 0;
  let bytes = 0;
  const ids = log.segments.map(({ id }) => id).filter((id) => id >= (options.from ?? 0) && id <= end.segment);
  for (const id of ids) {
    const found: DamagedRange[] = [];
    for await (const item of log.scanSegment(id, { transient: true, summaries: 'renew' })) {
      // The file of a dropped segment takes up its space for as long as this slow scan reads it.
      if (!log.has(id)) break;
      if (item.kind === 'record') {
        records += 1;
        bytes += item.position.lengthBytes;
        options.onRecord?.(item.position);
        await pace.take(item.position.lengthBytes, options.signal);
      } else if (found.length < MAX_FINDINGS) {
        const { segment, from, to, reason } = item;
        found.push({ segment, from, to, reason });
      }
    }
    segments += 1;
    damaged.push(...found.slice(0, MAX_FINDINGS - damaged.length));
    await options.onSegment?.({ next: id + 1, damaged: found });
  }
  return { segments, records, bytes, damaged };
}
