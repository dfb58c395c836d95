import { randomBytes } from 'node:crypto';
import { EngineContentIndex } from '../../backend/distributed/content_index.ts';
import { DamageWatch } from '../../backend/distributed/repair/damage_watch.ts';
import type { NodeDisk } from '../../backend/distributed/repair/node_position.ts';
import { readScrubOrder } from '../../backend/distributed/repair/operator_rows.ts';
import { PositionKeeper } from '../../backend/distributed/repair/position_keeper.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { systemClock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { Scrubber } from '../../shards/store/scrubber.ts';
import type { ShardStore } from '../../shards/store/shard_store.ts';
import { diskOf, doubtOfRecovery } from './node_positions.ts';

interface OpenNode {
  readonly id: number;
  readonly store: ShardStore;
  readonly scrubber: Scrubber;
  /** ID and end of the node's log when it was opened, before any write. */
  readonly opened: NodeDisk;
  /** Returns whether the node's path still leads to the directory that was opened. */
  readonly isInPlace: () => Promise<boolean>;
  /** Closes the node, so that its log doesn't change any more until the next start. */
  readonly stop: () => Promise<void>;
}

/**
 * Does a node's work in the metadata. It records where its log ends, so that the next start notices if the disk has lost
 * data. It queues the shards for repair that it finds damaged. And it obeys the order for scrubs, which wait for that.
 * @returns the function that closes the node, and records the end of its log last
 */
export function followMetadata(
  { id: node, store, scrubber, opened, isInPlace, stop }: OpenNode,
  { state, logger }: { readonly state: GlobalState; readonly logger: Logger },
): () => Promise<void> {
  const ports = { node, state, clock: systemClock, logger };
  const found = doubtOfRecovery(store.recovery, opened);
  const keeper = PositionKeeper.open({ ...ports, opened, found, disk: () => diskOf(store), randomBytes });
  const contents = new EngineContentIndex(state);
  const damage = DamageWatch.open({ ...ports, contents, store });
  store.isChecked = async () =>
    keeper.hasReported && (store.damagedCount === 0 || damage.isReported) && (await isInPlace());
  scrubber.follow(() =>
    readScrubOrder(state).catch((error: unknown) => {
      // Other parts report a database that is away.
      const level = error instanceof UnavailableError ? 'debug' : 'warn';
      logger[level]({ err: error }, 'could not read whether scrubbing is paused; will retry');
      return undefined;
    }),
  );
  return async () => {
    await Promise.all([keeper.close(), damage.close()]);
    await stop();
    if (store.failure !== undefined) return;
    await keeper
      .noteStop()
      .catch((err: unknown) =>
        logger.info(
          { err, node },
          'could not record where the log ended: the next start compares all objects',
        ),
      );
  };
}
