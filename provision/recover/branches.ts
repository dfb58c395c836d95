/**
 * Tells apart the two histories that a database has after a start from older copies of its disks. Raft's rule can't:
 * the older copy soon has the higher term, or uses the same one again.
 */
import { crc32 } from 'node:zlib';
import { isArchiveKey } from '../../backend/state/archive_ids.ts';
import type { RetainedLog } from '../../s3db/raft/reconcile.ts';
import type { LogEnd } from '../../s3db/raft/return_check.ts';
import { runsDiffer, type TermRun as CommittedRun } from '../../s3db/replica/term_history.ts';
import { clockOffsetIn } from '../../s3db/time/clock_marks.ts';
import { commandForms } from '../../s3db/wire/command.ts';

/** The entries of one term in a log. */
interface TermRun {
  readonly term: number;
  readonly first: number;
  last: number;
  /** CRC-32 and wall-clock time of the term's first command, as far as the log shows them. */
  crc?: number | undefined;
  beganMs?: number | undefined;
}

/** The history of a replica, as its log shows it. It is plain JSON. */
export interface LogOutline {
  /** The newest terms, in order. */
  readonly terms: readonly Readonly<TermRun>[];
  /** The last change of objects, buckets or users. Its wall-clock time is known only if the database was archived. */
  readonly lastChange?: { readonly timeMs?: number | undefined } | undefined;
}

/** A replica or an archive. */
type Copy = LogEnd & { readonly timeMs: number; readonly outline?: LogOutline };
type Committed = Pick<Copy, 'outline'> & { readonly commit: number };

const maxTerms = 200;

/** @param earlier the terms of the entries that were compacted */
export function outlineOf({ snapshot, entries }: RetainedLog, earlier: readonly CommittedRun[]): LogOutline {
  const terms: TermRun[] = earlier.map(({ term, first, last, crc }) => ({ term, first, last, crc }));
  let lastChange: LogOutline['lastChange'];
  let offsetMs: number | undefined;
  for (const { index, term, type, data } of entries) {
    let run = terms.at(-1);
    if (run?.term !== term) terms.push((run = { term, first: index, last: index }));
    run.last = index;
    if (type !== 'command') continue;
    const command = commandForms.decode(data);
    const ownOffsetMs = clockOffsetIn(command);
    offsetMs = ownOffsetMs ?? offsetMs;
    const timeMs = offsetMs === undefined ? undefined : command.timestampMs + offsetMs;
    if (run.crc === undefined && term !== snapshot.term) {
      run.crc = crc32(data);
      run.beganMs = ownOffsetMs === undefined ? undefined : timeMs;
    }
    const isChange = command.batch.operations.some(
      ({ table, key }) => table !== 'state' && !table.startsWith('s3db-') && !isArchiveKey(table, key),
    );
    if (isChange) lastChange = { timeMs };
  }
  return { terms: terms.slice(-maxTerms), lastChange };
}

/** Returns whether a copy ends with an entry that the replica's log is known to lack. */
export function endsOutside(copy: Copy, { outline, lastIndex }: Copy): boolean {
  if (copy.lastIndex > lastIndex) return true;
  const run = runAt(outline, copy.lastIndex);
  if (run === undefined) return runsDiffer(copy.outline?.terms ?? [], outline?.terms ?? []);
  if (run.term !== copy.lastTerm) return true;
  if (copy.outline === undefined) return copy.timeMs + 1 < (run.beganMs ?? 0);
  return differ(run, copy.outline.terms.at(-1));
}

/** Returns whether two replicas have committed different entries at one index. */
export function haveForked(...both: readonly [Committed, Committed]): boolean {
  const index = Math.min(...both.map(({ commit }) => commit));
  const [a, b] = both.map(({ outline }) => runAt(outline, index));
  return differ(a, b);
}

function runAt(outline: LogOutline | undefined, index: number): TermRun | undefined {
  return outline?.terms.find(({ first, last }) => first <= index && index <= last);
}

function differ(a: TermRun | undefined, b: TermRun | undefined): boolean {
  if (a === undefined || b === undefined) return false;
  return a.term !== b.term || (a.crc !== undefined && b.crc !== undefined && a.crc !== b.crc);
}
