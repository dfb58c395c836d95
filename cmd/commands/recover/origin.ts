import { auditHaltedKey, lineageKey, summarizeLineage } from '../../../backend/state/lineage.ts';
import { decodeReplicaList, replicaListRow } from '../../../s3db/cluster/replica_list.ts';
import type { LineageMark } from '../../../shards/shard_storage.ts';

/** What a copy of the metadata says about where it comes from. */
export interface Origin {
  /** IDs of the databases that this one has replaced in a recovery. */
  readonly former: readonly string[];
  /** Lineages whose marks it accepts on shard nodes. */
  readonly lineages: readonly string[];
  /** When it last gave a shard node a mark; 0 if it never did. */
  readonly markedMs: number;
  /** Whether an operator has restored it, and has not allowed deletion since. It gives no marks meanwhile. */
  readonly isRestored: boolean;
}

export const originRows = [
  replicaListRow,
  { table: 'state', key: lineageKey },
  { table: 'state', key: auditHaltedKey },
] as const;

/** @param values those of `originRows` */
export function originOf([list, lineage, halt]: readonly (Uint8Array | undefined)[]): Origin {
  return {
    former: (list && decodeReplicaList(list)?.former) ?? [],
    ...(lineage === undefined ? { lineages: [], markedMs: 0 } : summarizeLineage(lineage)),
    isRestored: halt !== undefined && Buffer.from(halt).toString().startsWith('restored'),
  };
}

/** Returns whether the shard nodes with these marks have served this metadata. */
export function hasServed({ lineages }: Origin, marks: readonly LineageMark[]): boolean {
  return marks.some(({ lineage }) => lineages.includes(lineage));
}
