import { encode } from 'cborg';
import { CorruptRecordError, decodeList, type ListFields } from '../../../base/bytes/cbor_record.ts';
import type { ShardKey } from '../../../shards/shard_storage.ts';

const version = 1;
const modes = ['usual', 'approved', 'unmarked'] as const;
const stages = ['counting', 'deleting', 'done', 'suspicious'] as const;

/** Key of the row in table `state` with the progress of the orphan audit. */
export const auditProgressKey: Uint8Array = Buffer.from('audit-progress');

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

export interface AuditProgress {
  readonly nodes: readonly NodeProgress[];
  /** Audits of all shards that are under way. Earlier versions drop them, so that they begin again. */
  readonly audits: readonly NodeAudit[];
}

export function encodeProgress({ nodes, audits }: AuditProgress): Uint8Array {
  return encode([
    version,
    nodes.map(({ node, since, fullMs }) => [node, epochBytes(since), fullMs]),
    audits.map((audit) => [
      ...[audit.node, audit.startedMs, epochBytes(audit.since), audit.decision, audit.mode, audit.stage],
      audit.at === undefined ? null : Buffer.concat([audit.at.contentId, Buffer.of(audit.at.index)]),
      ...[audit.shards, audit.orphans, 0, audit.deleted],
    ]),
  ]);
}

/** @throws Error when the bytes are not a row that this version can read */
export function decodeProgress(value: Uint8Array): AuditProgress {
  const fields = decodeList(value, { kind: 'audit progress' });
  return {
    nodes: fields.lists((node) => ({ node: node.number(), since: epochOf(node), fullMs: node.number() })),
    audits: fields.lists((audit) => ({
      node: audit.number(),
      startedMs: audit.number(),
      since: epochOf(audit),
      decision: audit.text(),
      mode: oneOf(modes, audit.text()),
      stage: oneOf(stages, audit.text()),
      at: shardOf(audit.optionalBytes()),
      ...countsOf(audit),
    })),
  };
}

function countsOf(fields: ListFields): Pick<NodeAudit, 'shards' | 'orphans' | 'deleted'> {
  // Only version 0.6.0 uses the third number.
  const [shards, orphans, , deleted] = [fields.number(), fields.number(), fields.number(), fields.number()];
  return { shards, orphans, deleted };
}

function epochBytes(epoch: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(epoch);
  return bytes;
}

function epochOf(fields: ListFields): bigint {
  return Buffer.from(fields.bytes()).readBigUInt64BE();
}

function shardOf(key: Uint8Array | undefined): ShardKey | undefined {
  return key && { contentId: key.subarray(0, -1), index: key.at(-1) ?? 0 };
}

function oneOf<Word extends string>(words: readonly Word[], text: string): Word {
  const word = words.find((known) => known === text);
  if (word === undefined) throw new CorruptRecordError(`audit progress row has the unknown word ${text}`);
  return word;
}
