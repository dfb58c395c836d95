import { randomBytes } from 'node:crypto';
import { systemClock } from '../../base/clock.ts';
import type { Doubt, NodeDisk } from '../../backend/distributed/repair/node_position.ts';
import { PositionKeeper } from '../../backend/distributed/repair/position_keeper.ts';
import type { GlobalState } from '../../backend/global_state.ts';
import type { StoreRecovery } from '../../shards/store/shard_store.ts';
import type { InService } from '../disks/in_service.ts';
import type { ProcessContext } from '../process/context.ts';
import { diskOf, type OwnNode } from './shard_nodes.ts';

/**
 * Records in the metadata where the logs of this process's shard nodes end, so that the next start notices if a disk
 * has lost data. Call it once the database is connected, and before starting anything that writes to the nodes. Parts
 * are closed in reverse order: first all writers, then the nodes. The end of their logs is recorded last.
 */
export function keepPositions(
  context: ProcessContext,
  parts: { readonly state: GlobalState; readonly own: InService<OwnNode> },
): void {
  const { logger } = context;
  parts.own.accompany('positions of the shard nodes', ({ node: { id }, store, opened, stop }) => {
    const keeper = PositionKeeper.open({
      node: id,
      opened,
      disk: () => diskOf(store),
      found: doubtOfRecovery(store.recovery, opened),
      state: parts.state,
      clock: systemClock,
      logger,
      randomBytes,
    });
    return async () => {
      await keeper.close();
      await stop();
      if (store.failure !== undefined) return;
      try {
        await keeper.noteStop();
      } catch (error) {
        logger.info(
          { err: error, node: id },
          'could not record where the log ended: the next start compares all objects',
        );
      }
    };
  });
}

/** Returns why a store may lack shards although its log reaches the recorded position. */
export function doubtOfRecovery({ log, replay }: StoreRecovery, { end }: NodeDisk): Doubt | undefined {
  if (log.damaged.length > 0)
    return { why: `${log.damaged.length} parts of its log are damaged`, isLoss: true };
  // A rebuild can't know of records that are unreadable, or of segments that are gone. An unused store has no index.
  const isUnused = end.segment === 1 && log.records === 0;
  if (replay.rebuilt && !isUnused) return { why: 'its index was rebuilt', isLoss: false };
  // A damaged last group looks like one that was never acknowledged.
  if (log.cut.length > 0) return { why: 'the end of its log was cut off', isLoss: false };
  if (replay.damage.length > 0) return { why: 'its log lacks records that it had', isLoss: false };
  return undefined;
}
