/** Compares a database with its archive when it is opened. README.md has the table of the cases. */
import { LevelIncompleteError } from '../../../base/level/damage.ts';
import type { Logger } from '../../../base/logger.ts';
import { causesOf } from '../../../base/text/error_causes.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import type { BytesLevel, TablesMemory } from '../../../s3db/tables/level_tables.ts';
import { openRebuiltTables } from '../../../s3db/tables/rebuilt_tables.ts';
import type { ArchiveFolder, Head } from './archive_folder.ts';
import { damageIn, refuseMarked } from './damage.ts';
import {
  entriesAfter,
  entriesInLevel,
  isSameWrite,
  operationsOf,
  positionOf,
  type Entry,
  type Position,
} from './entries.ts';
import { forgetLoss, noteDamagedEnd, noteIfBehindStop } from './lost_writes.ts';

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

/** The reason for which a database must be replaced. */
export interface Fault {
  readonly kind: 'damaged' | 'incomplete' | 'empty' | 'older' | 'foreign';
  readonly message: string;
}

/** Opens a database, and gives it the entries that the archive has beyond it. After a fault, it is closed. */
export async function openUnlessFaulty(place: ArchivedPlace): Promise<OpenedLevel | Fault> {
  const { directory, folder, logger, memory } = place;
  let level: BytesLevel | undefined;
  try {
    await refuseMarked(directory);
    // LevelDB deletes its logs when it opens the database.
    const { head, readable } = (await readEnd(place)) ?? {};
    const isComplete = head?.isClosed === true && readable?.index === head.position.index;
    const logged = head !== undefined && !isComplete ? await entriesInLevel(directory) : undefined;
    const hasDamagedEnd = !isComplete && (await noteDamagedEnd(directory));
    level = await openRebuiltTables(directory, { logger, refusesDamage: true, ...(memory && { memory }) });
    const own = await positionOf(level);
    const judged = await judge(level, { place, own, logged: logged ?? [] });
    if (!('level' in judged)) {
      await level.close();
      return judged;
    }
    // The archive had the damaged write.
    if (hasDamagedEnd && judged.position?.index !== own?.index) await forgetLoss(directory);
    await noteIfBehindStop(directory, judged.position);
    if (judged.continues === undefined && (await folder.list()).bases.length > 0)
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
  {
    place,
    own,
    logged,
  }: { readonly place: ArchivedPlace; readonly own: Position | undefined; readonly logged: readonly Entry[] },
): Promise<OpenedLevel | Fault> {
  const { directory, folder } = place;
  // This is read again, because only now no other process can be writing.
  const end = await readEnd(place);
  let position = own;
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
