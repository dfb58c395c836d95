import { timeText } from '../../s3db/backup/archive/catalog.ts';
import type { LineageMark } from '../../shards/shard_storage.ts';
import { lastUseMs, type Origin } from './origin.ts';
import type { Choice } from './source.ts';

type Chosen = Pick<Choice, 'timeMs' | 'hasMajority' | 'archives'>;

/** A mark gets its time shortly before it is in the metadata. */
const commitMs = 5000;
/** The archive of an idle store gets new marks only after five minutes. */
const idleMs = 6 * 60_000;

/**
 * Warns if the disks' marks prove that the newest state lacks writes. Indexes and terms can't show that, because a
 * database that was started from an older copy soon has the higher ones.
 * @param origin that of the loaded state, with its whole log applied
 */
export function warningsOfMarks(origin: Origin, marks: readonly LineageMark[], chosen: Chosen): string[] {
  const { timeMs, hasMajority, archives } = chosen;
  const usedMs = lastUseMs(origin, marks);
  if (archives === undefined || usedMs <= origin.markedMs) return [];
  const isLongAgo = usedMs > Math.max(timeMs, origin.markedMs) + idleMs;
  // A restored state is known to lack the marks that the disks had at the restore.
  const isOlderCopy = !origin.isRestored && (hasMajority || usedMs + commitMs < timeMs);
  if (!isLongAgo && !isOlderCopy) return [];
  const near = archives
    .filter((one) => one.timeMs !== timeMs && Math.abs(one.timeMs - usedMs) < idleMs)
    .sort((a, b) => b.timeMs - a.timeMs);
  // An older copy that ran only briefly has not begun a history of its own.
  const better = near.find(({ history }) => history !== origin.history) ?? near[0];
  const remedy =
    better === undefined
      ? 'look for a newer replica, archive or backup first'
      : `to take the archive of that time instead, add -to ${timeText(better.timeMs)}`;
  return [
    `this state ${isOlderCopy ? 'comes from an older copy of the database' : 'is outdated'}: it lacks changes that were made until ${timeText(usedMs)}; ${remedy}`,
  ];
}
