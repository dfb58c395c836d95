import { withTimeout } from '../../base/async/waiting.ts';
import type { Disk } from '../../base/files/free_space.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { Config } from '../config/config.ts';

/** If a node has less than this share of its disk free, no deleted content is kept for backups. */
const leastFree = 0.1;
const usageMs = 5000;

/** Returns whether deleted content is kept while the last metadata backup still references it. */
export function keepsForBackup({ gc }: Config): boolean {
  const keep = gc.keep_for_backup;
  return ('bytes' in keep ? keep.bytes : keep.share) > 0;
}

/**
 * Returns how many bytes of deleted content may be kept for the last metadata backup. This is the size of the objects
 * without parity, while `[gc] keep_for_backup` limits disk space, which includes parity.
 * @throws UnavailableError when no node reports its disk space
 */
export async function keepForBackupBytes(options: {
  readonly nodes: readonly ShardNode[];
  readonly rs: Config['rs'];
  readonly keep: Config['gc']['keep_for_backup'];
}): Promise<number> {
  const { nodes, rs, keep } = options;
  const disks = (await Promise.all(nodes.map(diskOf))).filter((disk) => disk !== undefined);
  if (disks.length === 0) throw new UnavailableError('no shard node tells how much space it has');
  return Math.floor((spaceForBackup(disks, { keep, count: nodes.length }) * rs.data) / (rs.data + rs.parity));
}

/** Returns the disk space that deleted content may take for the last backup, on `count` disks of which these were measured. */
export function spaceForBackup(
  disks: readonly Disk[],
  { keep, count }: { readonly keep: Config['gc']['keep_for_backup']; readonly count: number },
): number {
  if (disks.some(({ freeBytes, sizeBytes }) => freeBytes < leastFree * sizeBytes)) return 0;
  const meanBytes = disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) / disks.length;
  return Math.floor('bytes' in keep ? keep.bytes : keep.share * meanBytes * count);
}

/** Returns the size and free space of a node's disk. Undefined if the node doesn't answer. */
export async function diskOf(
  node: ShardNode,
): Promise<{ readonly freeBytes: number; readonly sizeBytes: number } | undefined> {
  if (node.state() !== 'up') return undefined;
  try {
    const usage = await withTimeout(node.storage.usage(), { ms: usageMs, late: () => undefined });
    if (usage === undefined) return undefined;
    return { freeBytes: usage.freeBytes, sizeBytes: usage.usedBytes + usage.freeBytes };
  } catch {
    // The node has just become unreachable. Use the answers of the others.
    return undefined;
  }
}
