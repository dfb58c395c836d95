/** Orders the steps of a change that is committed in parts. See "Large changes" in ../FORMAT.md. */
import type { Operation } from '../../s3db/database.ts';
import { arnOf } from './arns.ts';
import type { EntityChange } from './audit.ts';
import { awsPolicies } from './aws_policies.ts';
import { hasOwnDeny } from './documents.ts';
import { rowKeys } from './entity_rows.ts';
import { textOf, type RowValue } from './rows.ts';

/** The writes for one entity. They are always committed together. */
export interface Step {
  /** Undefined for the end of a rename, which an earlier step reports. */
  readonly change: EntityChange | undefined;
  readonly rows: ReadonlyMap<string, RowValue>;
  /** Operations on the console's sessions, by access key ID. */
  readonly sessions: ReadonlyMap<string, Operation>;
}

const ranks = { denyingPolicy: 0, denyingGroup: 1, allowing: 2, other: 3, newUser: 4 };

/**
 * Claims can name a policy or group as soon as it exists, so new ones come first, beginning with those that may deny.
 * Nothing depends on new users, so they come last.
 * @returns also `heads`: the numbers of first steps that should be committed together, the best choice first
 */
export function inSafeOrder(
  steps: readonly Step[],
  stored: ReadonlyMap<string, RowValue>,
): { readonly ordered: Step[]; readonly heads: number[] } {
  const rankOf = ranking(steps.flatMap(({ change }) => change ?? []));
  const sorted = steps.toSorted((a, b) => rankOf(a) - rankOf(b));
  const heads = [ranks.other, ranks.allowing, ranks.denyingGroup, ranks.denyingPolicy].map(
    (rank) => sorted.findLastIndex((step) => rankOf(step) <= rank && isClaimable(step.change)) + 1,
  );
  return { ordered: recounted(sorted, { steps, stored }), heads };
}

function isClaimable(change: EntityChange | undefined): boolean {
  return change?.kind === 'policy' || change?.kind === 'group';
}

function ranking(changes: readonly EntityChange[]): (step: Step) => number {
  const edited = new Set(changes.flatMap(({ kind, before }) => (before ? arnOf(kind, before) : [])));
  const harmless = new Set(
    awsPolicies.filter((one) => !hasOwnDeny('policy', one)).map((one) => arnOf('policy', one)),
  );
  const policies = new Map<string, EntityChange>();
  const found = new Map<EntityChange | undefined, number>();
  for (const change of changes) {
    const { kind, before, after } = change;
    if (before !== undefined || after === undefined) continue;
    const arn = arnOf(kind, after);
    const attached = 'attachedPolicies' in after ? after.attachedPolicies : [];
    if (kind === 'user' && !edited.has(arn)) found.set(change, ranks.newUser);
    if (kind === 'policy') {
      if (!hasOwnDeny(kind, after)) harmless.add(arn);
      policies.set(arn, change);
      found.set(change, harmless.has(arn) ? ranks.allowing : ranks.denyingPolicy);
    }
    // A group must not get ahead of its policies.
    if (kind !== 'group' || attached.some((one) => edited.has(one))) continue;
    const mayDeny = hasOwnDeny(kind, after) || attached.some((one) => !harmless.has(one));
    const rank = mayDeny ? ranks.denyingGroup : ranks.allowing;
    for (const one of [change, ...attached.flatMap((name) => policies.get(name) ?? [])])
      found.set(one, Math.min(rank, found.get(one) ?? rank));
  }
  return ({ change }) => found.get(change) ?? ranks.other;
}

/** Each step writes the number of entities after it, which depends on the order. */
function recounted(
  sorted: readonly Step[],
  { steps, stored }: { readonly steps: readonly Step[]; readonly stored: ReadonlyMap<string, RowValue> },
): Step[] {
  const numberOf = (value: RowValue): number => (value === undefined ? 0 : Number(textOf(value)));
  const added = new Map<Step, [key: string, by: number][]>();
  const counts = new Map<string, number>();
  const countOf = (key: string): number => counts.get(key) ?? numberOf(stored.get(key));
  for (const step of steps) {
    const rows = [...step.rows].filter(([key]) => key.startsWith(rowKeys.counts));
    added.set(
      step,
      rows.map(([key, value]) => [key, numberOf(value) - countOf(key)]),
    );
    for (const [key, value] of rows) counts.set(key, numberOf(value));
  }
  counts.clear();
  return sorted.map((step) => {
    const rows = new Map(step.rows);
    for (const [key, by] of added.get(step) ?? []) {
      const count = countOf(key) + by;
      counts.set(key, count);
      rows.set(key, count > 0 ? Buffer.from(String(count)) : undefined);
    }
    return { ...step, rows };
  });
}
