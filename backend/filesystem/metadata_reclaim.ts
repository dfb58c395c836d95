import type { Logger } from '../../base/logger.ts';
import { SpaceReclaim } from '../../s3db/tables/space_reclaim.ts';
import type { EngineWorker } from '../engine/engine.ts';
import type { DiskSpace } from './disk_space.ts';
import type { LocalState } from './local_state.ts';

const checkMs = 1000;
/** The largest reserve of a disk. A compaction needs a share of it, however small the disk is. */
const reserveBytes = 128 * 1024 * 1024;

/**
 * Returns the worker that compacts deleted ranges of rows. The metadata may fill a disk if that is its own, or if it has
 * inline content. Then the worker also frees the space of all deleted rows when the disk is nearly full.
 */
export function metadataReclaim(
  state: LocalState,
  {
    disk,
    mayFillDisk,
    logger,
  }: { readonly disk: DiskSpace; readonly mayFillDisk: boolean; readonly logger: Logger },
): EngineWorker {
  const closing = new AbortController();
  const reclaim = new SpaceReclaim({
    space: async () => ({ freeBytes: await disk.freeBytes(), reserveBytes }),
    deletions: () => state.deletions,
    compact: mayFillDisk ? (isWanted) => state.compact(isWanted) : undefined,
    compactDeleted: (isWanted) => state.compactDeleted(isWanted),
    signal: closing.signal,
    logger,
  });
  let timer: NodeJS.Timeout | undefined;
  return {
    start: () => {
      timer = setInterval(() => reclaim.maintain(), checkMs).unref();
    },
    close: async () => {
      clearInterval(timer);
      closing.abort();
    },
  };
}
