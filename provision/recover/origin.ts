import { diskArchiveRow } from '../../backend/state/archive_rows.ts';
import { auditHaltedKey, lineageKey, pointTimeMs, summarizeLineage } from '../../backend/state/lineage.ts';
import { ownText } from '../../base/files/text_file.ts';
import { reasonOfOutdated } from '../../s3db/backup/restore.ts';
import { decodeReplicaList, replicaListRow } from '../../s3db/cluster/replica_list.ts';
import type { LineageMark } from '../../shards/shard_storage.ts';
import type { SurvivingNode } from './host.ts';

/** The ancestry that a copy of the metadata records. */
export interface Origin {
  /** IDs of the databases that this one has replaced in a recovery. */
  readonly former: readonly string[];
  /** Lineages whose marks it accepts on shard nodes. The last one is its own. */
  readonly lineages: readonly string[];
  /** When it last gave a shard node a mark; 0 if it never did. */
  readonly markedMs: number;
  /** Whether an operator has restored it, and has not allowed deletion since. It gives no marks meanwhile. */
  readonly isRestored: boolean;
  /** Whether it has learned that it is an older copy, and no operator has accepted that. */
  readonly isOutdated?: boolean;
  /** The history of the archive on the disks that it was writing. A start from an older copy begins another. */
  readonly history: string | undefined;
}

export const originRows = [
  replicaListRow,
  { table: 'state', key: lineageKey },
  { table: 'state', key: auditHaltedKey },
  { table: 'state', key: diskArchiveRow.key },
] as const;

/** Takes the values of `originRows`, in their order. */
export function originOf([list, lineage, halt, report]: readonly (Uint8Array | undefined)[]): Origin {
  return {
    former: (list && decodeReplicaList(list)?.former) ?? [],
    ...(lineage === undefined ? { lineages: [], markedMs: 0 } : summarizeLineage(lineage)),
    history: report && diskArchiveRow.decode(report).history,
    isRestored: halt !== undefined && ownText(halt).startsWith('restored'),
    isOutdated: halt !== undefined && reasonOfOutdated(halt) !== undefined,
  };
}

export async function readMarks(nodes: readonly SurvivingNode[]): Promise<LineageMark[]> {
  return (await Promise.all(nodes.map(({ storage }) => storage.mark()))).filter((mark) => mark !== undefined);
}

/** Returns when the disks last got a mark, leaving out those of the metadata that this copy has given up. */
export function lastUseMs({ lineages }: Origin, marks: readonly LineageMark[]): number {
  const givenUp = lineages.slice(0, -1);
  return Math.max(
    ...marks.filter(({ lineage }) => !givenUp.includes(lineage)).map(({ point }) => pointTimeMs(point)),
  );
}

/** Returns whether the shard nodes with these marks have served this metadata. */
export function hasServed({ lineages }: Origin, marks: readonly LineageMark[]): boolean {
  return marks.some(({ lineage }) => lineages.includes(lineage));
}
