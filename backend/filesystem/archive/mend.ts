/** Replaces a faulty database by one that is rebuilt from its archive. README.md has the table of the cases. */
import { isLevelFull } from '../../../base/level/level_store.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import { openUnlessFaulty, readEnd, type ArchivedPlace, type Fault, type OpenedLevel } from './compare.ts';
import { RecoveryNeededError } from './damage.ts';
import { Draft, finishReplacement, isBeingReplaced, lockForMending } from './draft.ts';
import { entriesAfter, entriesInLevel, operationsOf, type Position } from './entries.ts';

/** A draft with the newest state of an archive. */
interface Rebuilt {
  readonly position: Position;
  /** Says why acknowledged writes may be missing; undefined if none is. */
  readonly loss?: string;
}

/**
 * Opens a database with all that its archive has. Creates it if there is neither.
 * @throws RecoveryNeededError, DirectoryLockedError, RebuildSpaceError
 */
export async function openMended(place: ArchivedPlace): Promise<OpenedLevel> {
  const { directory } = place;
  if (!(await isBeingReplaced(directory))) {
    const opened = await openUnlessFaulty(place);
    if ('level' in opened) return opened;
  }
  await using _ = await lockForMending(directory);
  await finishReplacement(directory);
  const found = await openUnlessFaulty(place);
  if ('level' in found) return found;
  await mend(place, found);
  const mended = await openUnlessFaulty(place);
  if ('level' in mended) return mended;
  throw new RecoveryNeededError(`${mended.message}, although it was just mended; check the disk`);
}

async function mend(place: ArchivedPlace, fault: Fault): Promise<void> {
  const { directory, folder, logger, recoverCommand = "'s3d recover'" } = place;
  if (fault.kind === 'foreign')
    throw new RecoveryNeededError(
      `${fault.message}; run ${recoverCommand} to get that back, or move ${folder.path} away to go on with this one`,
    );
  try {
    await using draft = await Draft.create(directory);
    const rebuilt = await rebuildNewest(draft, { place, fault });
    if (typeof rebuilt === 'string')
      throw new RecoveryNeededError(
        `${fault.message}, and ${rebuilt}; while s3d is stopped, run ${recoverCommand}, which saves all that is intact`,
      );
    const setAside = await draft.install(rebuilt.loss);
    logger.warn(
      { fault: fault.message, setAside, until: timeText(rebuilt.position.timeMs) },
      `the metadata was rebuilt from its archive; ${rebuilt.loss === undefined ? 'nothing is lost' : 'the last writes may be lost'}`,
    );
  } catch (error) {
    if (!isLevelFull(error)) throw error;
    throw new RecoveryNeededError(
      `${fault.message}, and its disk has no room for a mended copy (${messageOf(error)}); free some space, and start s3d again`,
    );
  }
}

/**
 * Fills a draft from the archive, and from the writes that LevelDB's logs have beyond it. Returns a reason instead if the
 * archive may lack what the database's intact files have.
 */
export async function rebuildNewest(
  draft: Draft,
  { place, fault }: { readonly place: ArchivedPlace; readonly fault: Fault },
): Promise<Rebuilt | string> {
  const { directory, folder } = place;
  const [end, { bases }] = [await readEnd(place), await folder.list()];
  if (bases.length === 0) return 'it has no archive yet';
  if (end === undefined) return 'its archive may be outdated';
  const { head, known } = end;
  const base = await folder.lastIntact(bases.filter(({ chain }) => chain === head.chain));
  if (base === undefined) return 'its archive is incomplete';
  let position = await folder.replay(base, { apply: (operations) => draft.apply(operations) });
  const isOwn = fault.kind === 'damaged' || fault.kind === 'incomplete';
  const logged = isOwn ? await entriesInLevel(directory) : undefined;
  for (const entry of entriesAfter(position, logged ?? [])) {
    await draft.apply(operationsOf(entry));
    ({ position } = entry);
  }
  if (position.index < known.index) return 'its archive is damaged too';
  const hasGap = logged?.some(
    (one) => one.position.history === known.history && one.position.index > position.index,
  );
  // A copy of a running store has an archive from one moment, and parts of the database from a later one.
  if (hasGap === true && fault.kind !== 'incomplete') return 'its archive lacks the last writes';
  // A power cut can take the end of the journal. Only LevelDB's log shows whether it has.
  const isCertain = hasGap !== true && (head.isClosed || logged !== undefined);
  if (isCertain) return { position };
  return { position, loss: `${fault.message}, so writes after ${timeText(position.timeMs)} may be lost` };
}
