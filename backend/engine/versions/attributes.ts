import { isDeepStrictEqual } from 'node:util';
import { given } from '../../../base/given.ts';
import type { VersionRow } from '../rows/version_row.ts';

/** What can change in a version, and is replicated. */
type Attributes = Pick<VersionRow, 'tags' | 'lock' | 'changedMs'>;

type History = Pick<VersionRow, 'changedMs' | 'aclWrites'>;

const names = ['tags', 'retention', 'legalHold'] as const;
type Name = (typeof names)[number];

/**
 * Returns the row with new times for the attributes that differ from those in `before`, or undefined if none does. A
 * change outranks the value that it replaces, whatever the clocks say.
 */
export function stampChanges(
  row: VersionRow,
  { before, nowMs }: { readonly before: VersionRow; readonly nowMs: number },
): VersionRow | undefined {
  const changed = names.filter((name) => textOf(name, row) !== textOf(name, before));
  if (changed.length === 0) return undefined;
  const changedMs = { ...before.changedMs };
  for (const name of changed) changedMs[name] = Math.max(Math.floor(nowMs), rankOf(name, before) + 1);
  return { ...row, changedMs };
}

/** Returns whether two rows of a version have had the same changes, of those that are replicated. */
export function hasSameChanges(a: History, b: History): boolean {
  const [ofA, ofB] = [a, b].map((row) => [row.changedMs ?? {}, row.aclWrites ?? []]);
  return isDeepStrictEqual(ofA, ofB);
}

/** Returns a time that is no earlier than the last replicated change to a version, or 0 if it had none. */
export function lastChangeMs({
  changedMs = {},
  aclWrites = [],
  uncoveredMs = 0,
  revivedMs = 0,
}: VersionRow): number {
  const times = [...names.map((name) => changedMs[name] ?? 0), ...aclWrites.map((write) => write.atMs)];
  return Math.max(uncoveredMs, revivedMs, ...times);
}

/** Returns the newer value of each attribute. The order in which a store learns of changes doesn't matter. */
export function mergeAttributes(ours: Attributes, theirs: Attributes): Attributes {
  const newer = (name: Name): Attributes => {
    const lead = rankOf(name, theirs) - rankOf(name, ours);
    return lead > 0 || (lead === 0 && textOf(name, theirs) > textOf(name, ours)) ? theirs : ours;
  };
  const [tagged, retained, held] = [newer('tags'), newer('retention'), newer('legalHold')];
  const lock = given({ retention: retained.lock?.retention, legalHold: held.lock?.legalHold });
  return given({
    tags: tagged.tags?.size === 0 ? undefined : tagged.tags,
    lock: Object.keys(lock).length === 0 ? undefined : lock,
    changedMs: given({
      tags: tagged.changedMs?.tags,
      retention: retained.changedMs?.retention,
      legalHold: held.changedMs?.legalHold,
    }),
  });
}

/** COMPLIANCE counts as set at its end, so it wins against a shorter one and against all changes made while it lasts. */
function rankOf(name: Name, { lock, changedMs }: Attributes): number {
  const endMs = name === 'retention' && lock?.retention?.mode === 'COMPLIANCE' ? lock.retention.untilMs : 0;
  return Math.max(changedMs?.[name] ?? 0, endMs);
}

/** Returns the value as a text that decides between equal ranks. The stronger protection has the higher one. */
function textOf(name: Name, { tags = new Map<string, string>(), lock = {} }: Attributes): string {
  if (name === 'tags')
    return [...tags]
      .map((tag) => JSON.stringify(tag))
      .sort()
      .join();
  if (name === 'legalHold') return String(lock.legalHold ?? '');
  const { retention } = lock;
  if (retention === undefined) return '';
  return `${retention.mode === 'COMPLIANCE'} ${String(retention.untilMs).padStart(16, '0')}`;
}
