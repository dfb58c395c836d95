import { timeText } from '../../s3db/backup/archive/catalog.ts';
import type { LineageMark } from '../../shards/shard_storage.ts';
import { lastUseMs, type Origin } from './origin.ts';
import type { Choice } from './source.ts';

type Chosen = Pick<Choice, 'endMs' | 'hasMajority' | 'archives'>;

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
  const { endMs, hasMajority, archives } = chosen;
  const usedMs = lastUseMs(origin, marks);
  if (archives === undefined || usedMs <= origin.markedMs) return [];
  const isLongAgo = usedMs > Math.max(endMs, origin.markedMs) + idleMs;
  // A restored state is known to lack the marks that the disks had at the restore.
  const isOlderCopy = !origin.isRestored && (hasMajority || usedMs + commitMs < endMs);
  if (!isLongAgo && !isOlderCopy) return [];
  return [
    `this state ${isOlderCopy ? 'comes from an older copy of the database' : 'is outdated'}: it lacks changes that were made until ${timeText(usedMs)}; ${remedyOf(archives, { origin, usedMs })}`,
  ];
}

/** Names an archive only if it has changes that the state lacks, and says whether it has all of them. */
function remedyOf(
  archives: NonNullable<Chosen['archives']>,
  { origin, usedMs }: { readonly origin: Origin; readonly usedMs: number },
): string {
  // A compacted log can't show what it lacks, but another history that reaches the last mark has it.
  const isOtherHistory = ({ history, timeMs }: (typeof archives)[number]): boolean =>
    history !== origin.history && usedMs <= timeMs && timeMs < usedMs + idleMs;
  const ends = archives
    .filter((one) => one.timeMs > origin.markedMs && (one.hasMore || isOtherHistory(one)))
    .map(({ timeMs }) => timeMs);
  if (ends.length === 0) return 'look for a newer replica, archive or backup first';
  const endMs = Math.max(...ends);
  return endMs >= usedMs
    ? `to take the archive that has them instead, add -to ${timeText(endMs)}`
    : `an archive has some of them, but may lack the newest; to take it instead, add -to ${timeText(endMs)}`;
}
