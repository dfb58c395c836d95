import { encode } from 'cborg';
import { decodeList } from '../../base/bytes/cbor_record.ts';

/**
 * Key of the row in table `state` by which an operator approves the deletion of all orphans, however many there are.
 * The audit removes the row when it has deleted them.
 */
export const auditApprovedKey: Uint8Array = Buffer.from('audit-approved');

/** Result of the last audit: the search for stored content that no metadata references. For operators. */
export interface AuditReport {
  readonly finishedMs: number;
  /** Number of shards checked, or of content files in the filesystem backend. */
  readonly shards: number;
  readonly orphans: number;
  readonly deleted: number;
  /** Stores with suspiciously many orphans. These orphans are kept until an operator approves their deletion. */
  readonly awaitingApproval: readonly {
    readonly node: number;
    readonly orphans: number;
    readonly shards: number;
  }[];
}

const version = 1;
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

export function encodeReport(report: AuditReport): Uint8Array {
  const awaitingApproval = report.awaitingApproval.map((entry) => [entry.node, entry.orphans, entry.shards]);
  return encode([
    version,
    report.finishedMs,
    report.shards,
    report.orphans,
    report.deleted,
    awaitingApproval,
  ]);
}

/** @throws Error when the bytes are not a report that this version can read */
export function decodeReport(value: Uint8Array): AuditReport {
  const fields = decodeList(value, { kind: 'audit report' });
  return {
    finishedMs: fields.number(),
    shards: fields.number(),
    orphans: fields.number(),
    deleted: fields.number(),
    awaitingApproval: fields.lists((store) => ({
      node: store.number(),
      orphans: store.number(),
      shards: store.number(),
    })),
  };
}
