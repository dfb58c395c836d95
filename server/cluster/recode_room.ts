import { codeText, shardCount, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import { RESERVE_BYTES } from '../../shards/store/shard_store.ts';
import { diskOf } from './backup_space.ts';
import { mostInOneSet } from './code_rules.ts';
import { scarceBelowBytes } from './garbage_options.ts';

/** Share of each disk that recoding leaves free. Below a tenth, deleted content would no longer be kept for backups. */
const freeShare = 0.15;

export interface WritableDisk extends Pick<ShardNode, 'id' | 'set' | 'host'> {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** Returns the disks that answer and are not being emptied. */
export async function writableDisks(nodes: readonly ShardNode[]): Promise<WritableDisk[]> {
  const disks = nodes.map(async (node) => {
    const disk = node.emptying === true ? undefined : await diskOf(node);
    return disk === undefined ? [] : [{ id: node.id, set: node.set, host: node.host, ...disk }];
  });
  return (await Promise.all(disks)).flat();
}

/**
 * Returns why the disks can't take second copies of this size. Recoding stops well before space is scarce, because its
 * old copies are never freed early: clients, backups and the archive would pay for them.
 * @param copies.relieved a node that needs no room, because it gains more than it gets
 */
export function recodeObstacle(
  disks: readonly WritableDisk[],
  {
    code,
    sizeBytes,
    relieved,
  }: { readonly code: CodeShape; readonly sizeBytes: number; readonly relieved?: number | undefined },
): string | undefined {
  const working = mostInOneSet(disks);
  if (working < shardCount(code))
    return `${codeText(code)} needs ${shardCount(code)} disks, but only ${working} answer; see 's3d admin health'`;
  const short = disks.find(
    (disk) =>
      disk.id !== relieved &&
      disk.freeBytes - sizeBytes / code.data <
        Math.max(freeShare * disk.sizeBytes, scarceBelowBytes(disk.sizeBytes) + RESERVE_BYTES / 2),
  );
  return (
    short &&
    `the disk of node ${short.id} on ${short.host} has too little room for second copies; add space, or wait until old copies are freed after [gc] delay and the next backup, or as many as [backup] keeps`
  );
}
