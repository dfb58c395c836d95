import { crc32 } from 'node:zlib';
import type { RetainedLog } from '../raft/reconcile.ts';
import type { Entry, LogIndex, Term } from '../raft/types.ts';

/** Committed entries of one term. The term may have further ones that a snapshot has skipped. */
export interface TermRun {
  readonly term: Term;
  readonly first: LogIndex;
  readonly last: LogIndex;
  /** CRC-32 of the term's first command. Two histories can use the same term, but not the same command. */
  readonly crc?: number | undefined;
}

/** A run as a replica records it. */
export interface RecordedRun extends TermRun {
  /** Index of the command that `crc` is of. It is 0 while the whole term was seen, and has had no command. */
  readonly commandAt?: LogIndex | undefined;
}

const maxRuns = 200;

/** The terms of the entries that a replica has committed. They tell two histories apart when the logs are compacted. */
export class TermHistory {
  #runs: RecordedRun[];

  constructor(runs: readonly RecordedRun[] = []) {
    this.#runs = [...runs];
  }

  /** In the order of the log. */
  get runs(): readonly RecordedRun[] {
    return this.#runs;
  }

  /** Makes the history end at `commit`. It was saved at another moment than the log, which may be earlier or later. */
  align({ snapshot, entries }: RetainedLog, commit: LogIndex): void {
    this.#runs = this.#runs
      .filter(({ first }) => first <= snapshot.index)
      .map((run) => ({
        ...run,
        last: Math.min(run.last, snapshot.index),
        ...((run.commandAt ?? 0) > snapshot.index && { crc: undefined, commandAt: 0 }),
      }));
    if (snapshot.index > 0) this.#add(snapshot);
    this.observe(entries.filter(({ index }) => index <= commit));
  }

  /** Records committed entries. Returns whether that has added more than the length of the last run. */
  observe(entries: readonly Entry[]): boolean {
    let isNews = false;
    for (const entry of entries) if (this.#add(entry)) isNews = true;
    return isNews;
  }

  /** Takes an entry, or the position of a snapshot. */
  #add({ index, term, type, data }: Pick<Entry, 'index' | 'term'> & Partial<Entry>): boolean {
    const before = this.#runs.at(-1);
    if (index <= (before?.last ?? 0)) return false;
    const isNext = index === (before?.last ?? 0) + 1 && data !== undefined;
    const isSameTerm = before?.term === term;
    let run: RecordedRun = isSameTerm
      ? { ...before, last: index }
      : { term, first: index, last: index, commandAt: 0 };
    const awaitsCommand = run.commandAt === 0;
    if (awaitsCommand && !isNext) run = { ...run, commandAt: undefined };
    if (awaitsCommand && isNext && type === 'command') run = { ...run, crc: crc32(data), commandAt: index };
    if (isSameTerm) this.#runs.pop();
    if (this.#runs.push(run) > maxRuns) this.#runs.shift();
    return !isSameTerm || run.commandAt !== before.commandAt;
  }
}

/** Returns whether two lists of runs can't be of one history. */
export function runsDiffer(some: readonly TermRun[], others: readonly TermRun[]): boolean {
  return some.some((a) =>
    others.some((b) => {
      if (a.term === b.term) return a.crc !== undefined && b.crc !== undefined && a.crc !== b.crc;
      // Within one history, terms never go down.
      return a.term < b.term ? a.last >= b.first : b.last >= a.first;
    }),
  );
}

/**
 * Returns whether `own` is known to have all commands of `other`, given that the two don't differ.
 * @param options.sharedTerm a term up to which both are known to have had the same leaders
 */
export function runsContain(
  own: readonly TermRun[],
  { other, sharedTerm }: { readonly other: readonly RecordedRun[]; readonly sharedTerm: Term },
): boolean {
  const last = other.findLast(({ commandAt }) => commandAt !== 0);
  const same = own.find(({ term }) => term === last?.term);
  if (last === undefined || same === undefined || same.last < last.last) return false;
  return last.term <= sharedTerm || (last.crc !== undefined && last.crc === same.crc);
}
