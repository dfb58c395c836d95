import { randomBytes } from 'node:crypto';
import { systemClock } from '../../base/clock.ts';
import { PositionKeeper } from '../../backend/distributed/repair/position_keeper.ts';
import type { GlobalState } from '../../backend/global_state.ts';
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
    const damaged = store.recovery.log.damaged.length;
    const keeper = PositionKeeper.open({
      node: id,
      opened,
      disk: () => diskOf(store),
      damage: damaged === 0 ? undefined : `${damaged} parts of its log are damaged`,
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
