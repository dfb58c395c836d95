/** The form in which two sites share an identity or a bucket, and how two such entries merge. README.md explains it. */
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';

/** With a longer history, a change counts as concurrent. That is safe, because the stricter value then wins. */
const maxPast = 16;
const partMark = '~';

const fact = z.object({
  /** Absent if the fact was removed. */
  value: z.unknown().optional(),
  atMs: z.number(),
  /** Tells this change from all others. */
  stamp: z.string(),
  /** Stamps of the changes that this one replaced, the latest first. */
  past: z.array(z.string()).readonly(),
  /** How often the fact was set by deleting the whole and creating it again. Only buckets count this. */
  recreations: z.number().optional(),
});
export const entrySchema = z.record(z.string(), fact).readonly();

export type Fact = z.output<typeof fact>;
/** Facts by their names. A fact is a part that can change by itself, such as one key of a user. */
export type Entry = z.output<typeof entrySchema>;
/** JSON values of the facts that exist. Empty for something that doesn't exist. */
export type Values = Readonly<Record<string, unknown>>;

/** Two different values that the sites gave to a fact without knowing of each other. Undefined stands for a removal. */
export interface Conflict {
  readonly fact: string;
  readonly earlier: unknown;
  readonly later: unknown;
}

export function valuesOf(entry: Entry): Values {
  return Object.fromEntries(
    Object.entries(entry).flatMap(([name, { value }]) => (value === undefined ? [] : [[name, value]])),
  );
}

/** Drops what is undefined, as sending does. */
export function asValues(values: Values): Values {
  return JSON.parse(JSON.stringify(values)) as Values;
}

export function isAbsent(values: Values): boolean {
  return Object.keys(values).length === 0;
}

export function withoutFact<T>(
  facts: Readonly<Record<string, T>>,
  name: string | undefined,
): Readonly<Record<string, T>> {
  if (name === undefined || !(name in facts)) return facts;
  return Object.fromEntries(Object.entries(facts).filter(([fact]) => fact !== name));
}

/** Returns the date of the latest fact, or 0. */
export function latestOf(entry: Entry): number {
  return Object.values(entry).reduce((most, { atMs }) => Math.max(most, atMs), 0);
}

/** Returns the facts that must change for the entry to have these values. All values of a recreated whole are new. */
export function changedFacts(
  entry: Entry,
  now: {
    readonly values: Values;
    readonly atMs: number;
    readonly newStamp: () => string;
    readonly isRecreated?: boolean;
  },
): Entry {
  const changed: Record<string, Fact> = {};
  for (const name of Object.keys({ ...entry, ...now.values })) {
    const [before, value] = [entry[name], now.values[name]];
    const isRecreated = now.isRecreated === true && value !== undefined;
    if (!isRecreated && isDeepStrictEqual(before?.value, value)) continue;
    const recreations = (before?.recreations ?? 0) + Number(isRecreated);
    changed[name] = {
      ...(recreations > 0 && { recreations }),
      value,
      atMs: Math.max(now.atMs, (before?.atMs ?? 0) + 1),
      stamp: now.newStamp(),
      past: before === undefined ? [] : [before.stamp, ...before.past].slice(0, maxPast),
    };
  }
  return changed;
}

/** Returns the facts that must change for our entry to include theirs. Both sites come to the same result. */
export function mergedFacts(ours: Entry, theirs: Entry, resolve: (conflict: Conflict) => unknown): Entry {
  const merged: Record<string, Fact> = {};
  for (const [name, their] of Object.entries(theirs)) {
    const our = ours[name];
    if (our === undefined) merged[name] = their;
    if (our === undefined || our.stamp === their.stamp) continue;
    const isTheirsNewer = replaces(their, our);
    if (isTheirsNewer === replaces(our, their))
      merged[name] = joined([our, their], (values) => resolve({ fact: name, ...values }));
    else if (isTheirsNewer) merged[name] = their;
  }
  return merged;
}

/**
 * Returns a fact for the part of a change that could be applied. The whole change replaces it without a conflict.
 * @param tag tells it from the other site's part of the same change
 */
export function partOf(whole: Fact, value: unknown, tag = ''): Fact {
  return isDeepStrictEqual(whole.value, value)
    ? whole
    : { ...whole, value, stamp: whole.stamp + partMark + tag };
}

export function isPart({ stamp }: Fact): boolean {
  return stamp.includes(partMark);
}

/** Returns those of the facts of which the entry has a part. Undefined if there are none. */
export function wholesOf(entry: Entry, facts: Entry = {}): Entry | undefined {
  const wholes = Object.entries(facts).filter(([name, { stamp }]) =>
    entry[name]?.stamp.startsWith(stamp + partMark),
  );
  return wholes.length === 0 ? undefined : Object.fromEntries(wholes);
}

/** Returns whether a site's fact is another one, or has replaced it. True if there is no other one. */
export function hasSeen(fact: Fact | undefined, other: Fact | undefined): boolean {
  return other === undefined || (fact !== undefined && replaces(fact, other));
}

function replaces(newer: Fact, { stamp }: Fact): boolean {
  return [newer.stamp, ...newer.past].some((known) => stamp === known || stamp.startsWith(known + partMark));
}

function joined([one, other]: [Fact, Fact], resolve: (values: Omit<Conflict, 'fact'>) => unknown): Fact {
  const isOrdered = one.atMs === other.atMs ? one.stamp < other.stamp : one.atMs < other.atMs;
  const [earlier, later] = isOrdered ? [one, other] : [other, one];
  const { value } = isDeepStrictEqual(earlier.value, later.value)
    ? later
    : asValues({ value: resolve({ earlier: earlier.value, later: later.value }) });
  const half = maxPast / 2 - 1;
  const past = [later.stamp, earlier.stamp, ...later.past.slice(0, half), ...earlier.past.slice(0, half)];
  // With the value in the stamp, two sites that decide differently find another conflict, and not a false agreement.
  const stamp = hash('sha256', JSON.stringify([earlier.stamp, later.stamp, value]), 'base64url').slice(0, 12);
  const recreations = Math.max(one.recreations ?? 0, other.recreations ?? 0);
  return {
    value,
    atMs: later.atMs,
    stamp,
    past: [...new Set(past)],
    ...(recreations > 0 && { recreations }),
  };
}

/** Returns a hash that is equal for equal entries, and tells nothing of their secrets. */
export function digestOf(name: string, entry: Entry): string {
  const stamps = Object.entries(entry).map(([fact, { stamp }]) => `${stamp} ${fact}`);
  return hash('sha256', JSON.stringify([name, stamps.sort()]), 'hex').slice(0, 32);
}
