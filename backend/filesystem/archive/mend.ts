/** Compares a database with its archive when it is opened, and mends it. README.md has the table of the cases. */
import { LevelIncompleteError } from '../../../base/level/damage.ts';
import { isLevelFull } from '../../../base/level/level_store.ts';
import type { Logger } from '../../../base/logger.ts';
import { causesOf, messageOf } from '../../../base/text/error_causes.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import type { BytesLevel, TablesMemory } from '../../../s3db/tables/level_tables.ts';
import { openRebuiltTables } from '../../../s3db/tables/rebuilt_tables.ts';
import type { ArchiveFolder, Head } from './archive_folder.ts';
import { damageIn, RecoveryNeededError, refuseMarked } from './damage.ts';
import { Draft, finishReplacement, isBeingReplaced, lockForMending } from './draft.ts';
import {
  entriesAfter,
  entriesInLevel,
  isSameWrite,
  operationsOf,
  positionOf,
  type Entry,
  type Position,
} from './entries.ts';

/** A database and its archive. */
export interface ArchivedPlace {
  readonly directory: string;
  readonly folder: ArchiveFolder;
  /** Content of `fs/run`. */
  readonly run: number;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly memory?: TablesMemory | undefined;
  /** The command line of `s3d recover` for this store, in quotes, for messages. */
  readonly recoverCommand?: string | undefined;
}

/** The end of an archive that has followed its database up to the last stop or crash. */
interface ArchiveEnd {
  readonly head: Head;
  /** Its last entry that can be read. */
  readonly readable: Position | undefined;
  /** The last write that it knows of. */
  readonly known: Position;
}

export interface OpenedLevel {
  readonly level: BytesLevel;
  readonly position: Position | undefined;
  /** The chain that can go on, with the entries that it lacks. Absent if a new one must begin. */
  readonly continues?: { readonly chain: number; readonly lacking: readonly Entry[] };
}

/** Why a database must be replaced. */
export interface Fault {
  readonly kind: 'damaged' | 'incomplete' | 'empty' | 'older' | 'foreign';
  readonly message: string;
}

/** A draft with the newest state of an archive. */
interface Rebuilt {
  readonly position: Position;
  /** Why acknowledged writes may be missing; undefined if none is. */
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

/** Opens a database, and gives it the entries that the archive has beyond it. After a fault, it is closed. */
export async function openUnlessFaulty(place: ArchivedPlace): Promise<OpenedLevel | Fault> {
  const { directory, folder, logger, memory } = place;
  let level: BytesLevel | undefined;
  try {
    await refuseMarked(directory);
    // LevelDB deletes its logs when it opens the database.
    const { head, readable } = (await readEnd(place)) ?? {};
    const mayLack = head !== undefined && !(head.isClosed && readable?.index === head.position.index);
    const logged = mayLack ? await entriesInLevel(directory) : undefined;
    level = await openRebuiltTables(directory, { logger, refusesDamage: true, ...(memory && { memory }) });
    const judged = await judge(level, { place, logged: logged ?? [] });
    if (!('level' in judged)) await level.close();
    else if (judged.continues === undefined && (await folder.list()).bases.length > 0)
      logger.info({ directory }, 'the archive of the metadata has not followed it, and begins again');
    return judged;
  } catch (error) {
    await level?.close();
    return faultOf(directory, error);
  }
}

/** @throws the error unless it shows damage */
export function faultOf(directory: string, error: unknown): Fault {
  const message = damageIn(error)?.message;
  if (message === undefined) throw error;
  return {
    kind: causesOf(error).some((one) => one instanceof LevelIncompleteError) ? 'incomplete' : 'damaged',
    message: message.includes(directory) ? message : `${directory}: ${message}`,
  };
}

async function judge(
  level: BytesLevel,
  { place, logged }: { readonly place: ArchivedPlace; readonly logged: readonly Entry[] },
): Promise<OpenedLevel | Fault> {
  const { directory, folder } = place;
  // This is read again, because only now no other process can be writing.
  const end = await readEnd(place);
  let position = await positionOf(level);
  if (position === undefined && (await level.keys({ limit: 1 }).all()).length === 0) {
    if (end === undefined && (await folder.list()).bases.length === 0) return { level, position };
    return { kind: 'empty', message: `${directory} is missing or empty` };
  }
  if (end === undefined) return { level, position };
  const { head, readable, known } = end;
  if (position?.history !== known.history)
    return { kind: 'foreign', message: `${directory} is not the metadata that this store has last served` };
  if (position.index < known.index)
    position = await rollForward(level, { place, chain: head.chain, position });
  if (position.index <= known.index && !isSameWrite(position, known))
    return { kind: 'older', message: `${directory} is an older copy, of ${timeText(position.timeMs)}` };
  if (readable === undefined) return { level, position };
  const lacking = entriesAfter(readable, logged);
  const isReached = isSameWrite(lacking.at(-1)?.position ?? readable, position);
  return { level, position, ...(isReached && { continues: { chain: head.chain, lacking } }) };
}

/** Applies the entries after the database's position, if the journal has that position. Resolves with the new one. */
async function rollForward(
  level: BytesLevel,
  from: { readonly place: ArchivedPlace; readonly chain: number; readonly position: Position },
): Promise<Position> {
  const { place, chain } = from;
  let position: Position | undefined;
  for await (const entry of place.folder.entriesAfter({ chain, index: from.position.index - 1 })) {
    if (position !== undefined) await level.batch(operationsOf(entry));
    else if (!isSameWrite(entry.position, from.position)) break;
    ({ position } = entry);
  }
  position ??= from.position;
  const writes = position.index - from.position.index;
  // A crash can tear one write.
  if (writes > 1) {
    place.logger.warn(
      { directory: place.directory, writes, since: timeText(from.position.timeMs) },
      'the metadata was older than its archive, and has got the missing writes from it',
    );
  }
  return position;
}

/** Returns undefined unless the archive has followed its database. */
export async function readEnd({ folder, run }: ArchivedPlace): Promise<ArchiveEnd | undefined> {
  const head = await folder.readHead();
  if (head?.run !== run) return undefined;
  const readable = await folder.lastPosition(head.chain);
  const known = readable !== undefined && readable.index > head.position.index ? readable : head.position;
  return { head, readable, known };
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
