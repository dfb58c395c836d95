import type { Tolerance } from '../../backend/distributed/placement/failure_domains.ts';
import type { OldContent } from '../../backend/distributed/recode/old_content.ts';
import { counted } from '../../base/text/counted.ts';
import type { MayFailAnswer, Protection } from './api.ts';

const kinds = ['node', 'host', 'rack', 'zone', 'database'] as const;

/**
 * Numbers of further failures that are tolerated, whichever they hit. The kinds are alternatives. -1 if too much may have
 * failed already. A host, rack or zone fails with its database replicas.
 */
export interface MayFail extends Tolerance {
  /** Absent if the metadata is in PostgreSQL. */
  readonly database?: number;
}

/** What may fail now, judged by where the shards are and by which nodes and databases answer. */
export interface ProtectionView {
  /** With all objects readable. */
  readonly reads: MayFail;
  /** With writes going on. */
  readonly writes: MayFail;
  /** What `reads` is when everything is up and all shards are in place. */
  readonly atBest: MayFail;
  /** Number of objects that are known to lack shards, or to have too many in one failure domain. */
  readonly lessProtected: number;
  /** Content whose code protects less than that of new objects. */
  readonly weaker?: OldContent | undefined;
  /** Nodes that came back without shards, of which not all are known yet. */
  readonly nodesWithLosses: readonly number[];
  /** What isn't known yet, one line each. */
  readonly unverified: readonly string[];
}

export function describeProtection(view: ProtectionView): Protection {
  const { weaker } = view;
  return {
    may_fail: describeMayFail(view.reads),
    may_fail_for_writes: describeMayFail(view.writes),
    at_best: describeMayFail(view.atBest),
    less_protected_objects: view.lessProtected,
    ...(weaker && {
      weaker_code: {
        codes: weaker.codes,
        objects: weaker.objects,
        bytes: weaker.bytes,
        estimated: weaker.isEstimated,
      },
    }),
    nodes_with_losses: view.nodesWithLosses,
    unverified: view.unverified,
  };
}

export function describeMayFail({ node, host, rack, zone, database }: MayFail): MayFailAnswer {
  return { nodes: node, hosts: host, racks: rack, zones: zone, databases: database };
}

/** Returns the figures in words, such as `2 nodes, 1 host or 1 database`. */
export function mayFailText(figures: MayFailAnswer): string {
  const parts = kinds.flatMap((kind) => {
    const figure = figures[`${kind}s`];
    return figure === undefined ? [] : [counted(Math.max(figure, 0), kind)];
  });
  return `${parts.slice(0, -1).join(', ')} or ${parts.at(-1)}`;
}

/** Returns the lines that say what may fail. There are none without shard nodes. */
export function protectionLines(protection: Protection | null | undefined): string[] {
  if (protection === undefined) return [];
  if (protection === null) return ['what may fail is unknown: the metadata could not be read in time'];
  const { may_fail: reads, may_fail_for_writes: writes, less_protected_objects: objects } = protection;
  const atBest = mayFailText(protection.at_best);
  const stopping = kinds.find((kind) => writes[`${kind}s`] === 0 && (reads[`${kind}s`] ?? 0) > 0);
  const caveat =
    (reads.databases ?? Infinity) < reads.nodes ? '; a disk with a node and a database counts as both' : '';
  return [
    reads.nodes < 0
      ? 'nothing more may fail: some objects may be unreadable already'
      : `${mayFailText(reads)} may fail now with all objects readable${caveat}`,
    writes.nodes < 0
      ? 'writes fail now, for some storage classes or for all'
      : `${mayFailText(writes)} may fail now with writes going on${stopping === undefined ? '' : `: one more failed ${stopping} can stop them`}`,
    ...(atBest === mayFailText(reads) ? [] : [`${atBest} may fail once everything is up and in place`]),
    ...(objects === 0
      ? []
      : [`${counted(objects, 'object is', 'objects are')} less protected than the nodes allow`]),
    ...protection.unverified.map((line) => `not verified: ${line}`),
  ];
}

/** Returns how many domains of these sizes, the largest first, have no more than `spare` together. -1 if it is negative. */
export function tolerable(sizes: readonly number[], spare: number): number {
  if (spare < 0) return -1;
  let lost = 0;
  const fatal = sizes.findIndex((size) => (lost += size) > spare);
  return fatal < 0 ? sizes.length : fatal;
}
