import assert from 'node:assert';
import { ByteReader } from '../../../base/bytes/byte_codec.ts';
import type { Entry } from '../../raft/types.ts';
import { clockOffsetIn } from '../../time/clock_marks.ts';
import { commandForms } from '../../wire/command.ts';
import type { ArchiveFiles } from './archive_files.ts';
import { segmentName, type Segment } from './catalog.ts';
import {
  checkOf,
  readEntry,
  readJson,
  writeEntry,
  writeJson,
  writerFor,
  type EntryCheck,
  type LogPage,
  type LogPosition,
} from './feed_messages.ts';

/** All that an archiver must know to continue after a segment. */
export interface SegmentHead extends Segment {
  readonly lastEntry: EntryCheck;
  /** Earliest time that the next entry may get, so that the times in a chain never go back. */
  readonly nextMs: number;
  /** Wall-clock time minus log time by the latest clock mark; undefined before the first one. */
  readonly offsetMs?: number | undefined;
  /** The leader's wall clock when it proposed the last command; 0 before the first clock mark. */
  readonly proposedMs: number;
}

interface TimedEntry extends Entry {
  /** A wall-clock time between the arrival of the write at the leader and its acknowledgement. */
  readonly timeMs: number;
}

export interface SegmentContents {
  readonly head: SegmentHead;
  readonly entries: readonly TimedEntry[];
}

/** Returns the empty segment with which a chain begins. */
export function firstSegment(chain: number, { index, term, timeMs }: LogPosition): SegmentContents {
  const head = {
    chain,
    after: index,
    last: index,
    untilMs: timeMs - 1,
    nextMs: timeMs,
    proposedMs: 0,
    lastEntry: { term },
  };
  return { head, entries: [] };
}

/**
 * Returns the segment that follows `tail`, with a wall-clock time for each entry of the page, and the largest step back
 * that the leaders' clocks have made since `tail`.
 */
export function nextSegment(
  tail: SegmentHead,
  page: LogPage,
): SegmentContents & { readonly stepBackMs: number } {
  let { offsetMs, proposedMs, nextMs: timeMs } = tail;
  let stepBackMs = tail.nextMs - page.answeredMs;
  const entries = page.entries.map((entry): TimedEntry => {
    if (entry.type === 'command') {
      const command = commandForms.decode(entry.data);
      offsetMs = clockOffsetIn(command) ?? offsetMs;
      // Entries before the first mark need no time, because the first base of the chain includes them.
      const wallMs = offsetMs === undefined ? 0 : command.timestampMs + offsetMs;
      stepBackMs = Math.max(stepBackMs, proposedMs - wallMs, wallMs - page.answeredMs);
      proposedMs = wallMs;
      // The clock of an earlier leader may have been ahead.
      timeMs = Math.max(timeMs, Math.min(proposedMs, page.answeredMs));
    }
    return { ...entry, timeMs };
  });
  const newest = entries.at(-1);
  const last = newest?.index ?? tail.last;
  // Further writes may follow in the same millisecond, so only the one before it is complete.
  const untilMs = Math.max(tail.untilMs, (last >= page.commit ? page.askedMs : timeMs) - 1);
  const lastEntry = newest === undefined ? tail.lastEntry : checkOf(newest);
  const nextMs = Math.max(timeMs, untilMs + 1);
  const segment = { chain: tail.chain, after: tail.last, last, untilMs };
  return { head: { ...segment, nextMs, offsetMs, proposedMs, lastEntry }, entries, stepBackMs };
}

/** Returns one segment with the entries of two. The second must begin within the first, or at its end. */
export function joinSegments(first: SegmentContents, second: SegmentContents): SegmentContents {
  const [a, b] = [first.head, second.head];
  assert(a.chain === b.chain && a.after <= b.after && b.after <= a.last, 'the segments have a gap');
  const times = { untilMs: Math.max(a.untilMs, b.untilMs), nextMs: Math.max(a.nextMs, b.nextMs) };
  return {
    head: { ...(b.last >= a.last ? b : a), after: a.after, ...times },
    entries: [...first.entries, ...second.entries.filter(({ index }) => index > a.last)],
  };
}

export async function writeSegment(files: ArchiveFiles, { head, entries }: SegmentContents): Promise<void> {
  const out = writerFor(entries);
  writeJson(out, head);
  for (const entry of entries) {
    out.u48(entry.timeMs);
    writeEntry(out, entry);
  }
  await files.write(segmentName(head), out.finish());
}

/** @throws ArchiveDamagedError, ArchiveRefusedError */
export async function readSegment(files: ArchiveFiles, segment: Segment): Promise<SegmentContents> {
  const input = new ByteReader(await files.read(segmentName(segment)));
  const head = readJson(input) as SegmentHead;
  const entries: TimedEntry[] = [];
  while (input.remaining > 0) entries.push({ timeMs: input.u48(), ...readEntry(input) });
  return { head, entries };
}
