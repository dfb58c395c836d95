import type { ShardKey } from '../../../shards/shard_storage.ts';
import {
  arrayOf,
  bytes,
  converted,
  listOf,
  nullable,
  number,
  oneOf,
  text,
  uint64,
  withDefault,
} from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

const modes = ['usual', 'approved', 'unmarked'] as const;
const stages = ['counting', 'deleting', 'done', 'suspicious'] as const;

/** What the audit has already checked on one node. */
export interface NodeProgress {
  readonly node: number;
  /** All shards of earlier epochs were checked after these epochs had ended. */
  readonly since: bigint;
  /** Start of the last complete audit of all shards, in milliseconds since 1970. */
  readonly fullMs: number;
}

/** Audit of one node that is under way. */
export interface NodeAudit {
  readonly node: number;
  readonly startedMs: number;
  /** First epoch that had not ended at the start. */
  readonly since: bigint;
  /** `Lineage.lastDecision` at the start. After another one, the counts may be those of other metadata. */
  readonly decision: string;
  /** `approved`: any number of orphans may be deleted. `unmarked`: the node has no lineage mark, so none may be. */
  readonly mode: (typeof modes)[number];
  /** Without an approval, all orphans are counted before the first one is deleted. */
  stage: (typeof stages)[number];
  /** Last shard that this stage is done with. */
  at: ShardKey | undefined;
  /** Shards that were checked. In the stage `suspicious`, all that the node has. */
  shards: number;
  orphans: number;
  deleted: number;
}

const shard = converted(bytes, {
  read: (key): ShardKey => ({ contentId: key.subarray(0, -1), index: key.at(-1) ?? 0 }),
  write: ({ contentId, index }) => Buffer.concat([contentId, Buffer.of(index)]),
});

const storedAudit = listOf({
  node: number,
  startedMs: number,
  since: uint64,
  decision: text,
  mode: oneOf(modes),
  stage: oneOf(stages),
  at: nullable(shard),
  shards: number,
  orphans: number,
  /** Only version 0.6.0 uses this number. */
  unused: number,
  deleted: number,
});

const audit = converted(storedAudit, {
  read: ({ unused: _, ...rest }): NodeAudit => rest,
  write: (rest) => ({ ...rest, unused: 0 }),
});

export const auditProgressRow = defineRow({
  key: 'audit-progress',
  kind: 'audit progress',
  version: 1,
  format: 'list',
  fields: {
    nodes: withDefault(arrayOf(listOf<NodeProgress>({ node: number, since: uint64, fullMs: number })), []),
    /** Audits of all shards that are under way. Earlier versions drop them, so that they begin again. */
    audits: withDefault(arrayOf(audit), []),
  },
});
