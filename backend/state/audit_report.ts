import { stateKey } from './keys.ts';
import { arrayOf, listOf, number, withDefault } from './fields.ts';
import { defineRow, type ValueOf } from './row.ts';

/**
 * Key of the row in table `state` by which an operator approves the deletion of all orphans, however many there are.
 * The audit removes the row when it has deleted them.
 */
export const auditApprovedKey: Uint8Array = stateKey('audit-approved');

/** Result of the last audit: the search for stored content that no metadata references. For operators. */
export const auditReportRow = defineRow({
  key: 'audit-report',
  kind: 'audit report',
  version: 1,
  format: 'list',
  fields: {
    finishedMs: number,
    /** Number of shards checked, or of content files in the filesystem backend. */
    shards: number,
    orphans: number,
    deleted: number,
    /** Stores with suspiciously many orphans. These orphans are kept until an operator approves their deletion. */
    awaitingApproval: withDefault(arrayOf(listOf({ node: number, orphans: number, shards: number })), []),
  },
});

export type AuditReport = ValueOf<typeof auditReportRow>;

/** Maximum share of orphans that is normal. A larger one suggests that metadata was lost. */
const suspiciousShare = 0.01;
/** Crashes explain fewer orphans than this, in a store of any size. Each upload under way can leave one. */
const orphansOfCrashes = 100;

type Counts = Pick<AuditReport, 'orphans' | 'shards'>;

/**
 * Returns whether there are so many orphans that none may be deleted without an operator's approval. In a store with
 * fewer than 100 shards, one orphan is already too many.
 */
export function isSuspicious(found: Counts): boolean {
  return found.orphans > found.shards * suspiciousShare;
}

/**
 * Returns whether suspicious orphans are no reason to ask an operator: they are few, and the metadata knows the store's
 * lineage mark and most of its content. They are kept all the same, because no count tells them from objects that were
 * written while the store ran on another copy of its metadata.
 */
export function isLikeCrash(
  { orphans, shards }: Counts,
  { isMarked }: { readonly isMarked: boolean },
): boolean {
  return isMarked && orphans < orphansOfCrashes && orphans < shards / 2;
}
