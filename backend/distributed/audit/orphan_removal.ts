import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { ShardKey } from '../../../shards/shard_storage.ts';
import type { Locator } from '../../data_store.ts';
import { isArchiveId } from '../../state/archive_ids.ts';
import { decodeLocator } from '../locator.ts';
import type { ShardNode } from '../ports.ts';
import { withDeadline } from '../waiting.ts';
import type { NodeLineage } from './node_lineage.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { retiredPrefixOf } from '../transfer/retired_rows.ts';

/** Shard of an ended epoch that the metadata didn't place on its node. */
export interface Orphan extends ShardKey {
  readonly epoch: bigint;
}

export interface RemovalPorts extends RepairPorts {
  readonly lineage: Pick<NodeLineage, 'confirms'>;
}

const callsAtOnce = 50;

/**
 * Deletes those of a few orphans that are still unneeded, and returns their number. Reads the metadata again, because it
 * may have changed since they were found.
 */
export async function removeOrphans(
  ports: RemovalPorts,
  { node, orphans }: { readonly node: ShardNode; readonly orphans: readonly Orphan[] },
): Promise<number> {
  const areUnneeded = await mapConcurrently(orphans, callsAtOnce, (orphan) =>
    isUnneeded(ports, { node, orphan }),
  );
  const still = orphans.filter((_, at) => areUnneeded[at]);
  // Check the mark after the lookups, because the metadata may have been replaced since the audit began.
  if (still.length === 0 || !(await ports.lineage.confirms(node))) return 0;
  const areDeleted = await mapConcurrently(still, callsAtOnce, (orphan) =>
    deleteOrphan(ports, { node, orphan }),
  );
  return areDeleted.filter(Boolean).length;
}

interface Place {
  readonly node: ShardNode;
  readonly orphan: Orphan;
}

async function isUnneeded(ports: RepairPorts, { node, orphan }: Place): Promise<boolean> {
  const { contents, state } = ports;
  const locator = await contents.locate(orphan.contentId);
  if (locator !== undefined && !(await isSpare(ports, { node, orphan, locator }))) return false;
  // Shards that were moved away stay until running reads have ended. `RetiredSweep` deletes them.
  const retired = await state.scan({ table: 'state', prefix: retiredPrefixOf(orphan.contentId), limit: 1 });
  return retired.items.length === 0;
}

/**
 * Returns whether this copy of a shard can be deleted, because the node that the metadata names has the shard too. If
 * the metadata was restored from a backup, the shard may have been moved here after the backup, and be the only copy.
 */
async function isSpare(
  { nodes, clock, timing, logger }: RepairPorts,
  { node, orphan, locator }: Place & { readonly locator: Locator },
): Promise<boolean> {
  const holder = decodeLocator(locator).placement[orphan.index];
  if (holder === node.id) return false;
  const named = nodes().find((candidate) => candidate.id === holder);
  if (named?.state() !== 'up') return false;
  try {
    const key = { contentId: orphan.contentId, index: orphan.index };
    return (await withDeadline(named.storage.stat(key), { clock, ms: timing.callMs })) !== undefined;
  } catch (error) {
    logger.info({ err: error, node: named.id }, 'cannot find out whether a node has a shard; will retry');
    return false;
  }
}

/** Deletes the shard, unless it was replaced by one of another epoch. */
async function deleteOrphan(
  { clock, timing, logger }: RepairPorts,
  { node, orphan }: Place,
): Promise<boolean> {
  try {
    const deleted = await withDeadline(node.storage.delete(orphan, { epoch: orphan.epoch }), {
      clock,
      ms: timing.callMs,
    });
    if (deleted && !isArchiveId(orphan.contentId)) {
      const contentId = Buffer.from(orphan.contentId).toString('hex');
      logger.info(
        { contentId, shard: orphan.index, node: node.id, epoch: String(orphan.epoch) },
        'deleted an orphan',
      );
    }
    return deleted;
  } catch (error) {
    logger.info({ err: error, node: node.id }, 'could not delete an orphan; the next audit will retry');
    return false;
  }
}
