/** The ways to get the rows of one database of the filesystem backend. None of them replaces the database. */
import { randomBytes, randomInt } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { damageIn } from '../../../backend/filesystem/archive/damage.ts';
import type { Draft } from '../../../backend/filesystem/archive/draft.ts';
import { operationsOf, positionOf } from '../../../backend/filesystem/archive/entries.ts';
import {
  faultOf,
  openUnlessFaulty,
  readEnd,
  type ArchivedPlace,
  type Fault,
} from '../../../backend/filesystem/archive/compare.ts';
import { rebuildNewest } from '../../../backend/filesystem/archive/mend.ts';
import { databaseOf, type LocalDatabases } from '../../../backend/filesystem/backup.ts';
import { StoredClock } from '../../../backend/filesystem/stored_clock.ts';
import { salvaged, salvageLevel, type LostRange } from '../../../base/level/level_salvage.ts';
import { LevelStore, type LevelOperation } from '../../../base/level/level_store.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import { decodeBackup, putOf } from '../../../s3db/state/backup_file.ts';
import { openValue, toLevelOperation } from '../../../s3db/tables/level_tables.ts';
import { UsageError } from '../../../server/errors.ts';
import type { CheckedBackup } from '../../database/backup.ts';

/** Says what a draft was filled with. */
export interface Origin {
  readonly source: 'archive' | 'remains' | 'backup';
  /** For the operator. */
  readonly line: string;
  /** Time of its last write; undefined if that is unknown. */
  readonly timeMs: number | undefined;
  /** Says why it may lack acknowledged writes. */
  readonly loss?: string | undefined;
}

/** Opens a database as a start does, and reads all of it. After a fault, it is closed. */
export async function openIfIntact(place: ArchivedPlace): Promise<LevelStore | Fault> {
  const opened = await openUnlessFaulty(place);
  if (!('level' in opened)) return opened;
  const { level } = opened;
  try {
    await level.checked;
    for await (const [key, value] of level.iterate()) openValue(key, value);
    return level;
  } catch (error) {
    await level.close();
    return faultOf(place.directory, error);
  }
}

/** Fills a draft with the newest state of a faulty database. `newDraft` discards the draft before. */
export async function draftNewest(
  place: ArchivedPlace,
  options: {
    readonly fault: Fault;
    readonly newDraft: () => Promise<Draft>;
    readonly workFolder: string | undefined;
  },
): Promise<Origin> {
  const { fault, newDraft, workFolder } = options;
  const rebuilt = await rebuildNewest(await newDraft(), { place, fault });
  if (typeof rebuilt !== 'string') {
    const line = `${fault.message}. It is rebuilt from its archive.`;
    return { source: 'archive', line, timeMs: rebuilt.position.timeMs, loss: rebuilt.loss };
  }
  const draft = await newDraft();
  const scratchPath = join(workFolder ?? draft.path, 'salvage.s3d-recovering');
  await rm(scratchPath, { recursive: true, force: true });
  const scratch = await LevelStore.open(scratchPath);
  let isFilled: boolean;
  try {
    // The rows of a foreign or empty folder must not be mixed with the archive.
    const isOwn = fault.kind !== 'foreign' && fault.kind !== 'empty';
    const lost = isOwn ? await salvageLevel(place.directory, scratch) : [{}];
    isFilled = await fillFromArchive(draft, { place, lost });
    if (!isOwn && !isFilled) await salvageLevel(place.directory, scratch);
    for await (const operation of salvaged(scratch)) if (isIntact(operation)) await draft.apply([operation]);
  } finally {
    await scratch.close();
    await rm(scratchPath, { recursive: true });
  }
  const filled = isFilled ? ', and the lost parts from the archive, where they may be outdated' : '';
  return {
    source: 'remains',
    line: `${fault.message}, and ${rebuilt}. It is rebuilt from what is intact${filled}.`,
    timeMs: await beginAnew(draft, place),
    loss: `${fault.message}, and was rebuilt from what was intact, so objects and users may be missing, outdated or back after their deletion`,
  };
}

/** Fills a draft with the state of a moment. */
export async function draftMoment(
  draft: Draft,
  {
    place,
    toMs,
    chain,
  }: { readonly place: ArchivedPlace; readonly toMs: number; readonly chain: number | undefined },
): Promise<Origin> {
  const { folder, directory } = place;
  const bases = (await folder.list()).bases.filter((one) => chain === undefined || one.chain === chain);
  const base = await folder.lastIntact(bases.filter(({ timeMs }) => timeMs <= toMs));
  const refusal = (reason: string): UsageError =>
    new UsageError(`${timeText(toMs)} can't be restored: ${reason}`, { kind: 'refused' });
  if (toMs > Date.now()) throw refusal('it is in the future');
  if (base === undefined) {
    const later = bases.find(({ timeMs }) => timeMs > toMs);
    throw refusal(
      `${folder.path} ${later === undefined ? 'has no intact copy' : `begins at ${timeText(later.timeMs)}`}`,
    );
  }
  const reached = await folder.replay(base, {
    apply: (operations) => draft.apply(operations),
    untilMs: toMs,
  });
  const isCovered = (await folder.entriesAfter({ ...base, index: reached.index }).next()).done !== true;
  const end = await readEnd(place);
  const last = end?.head.chain === base.chain ? end.known : await folder.lastPosition(base.chain);
  if (!isCovered && (last?.index ?? 0) > reached.index)
    throw refusal(`${folder.path} is damaged after ${timeText(reached.timeMs)}`);
  const doubt =
    isCovered || end?.head.chain === base.chain
      ? ''
      : ` The archive has a gap after ${timeText(reached.timeMs)}, so later writes are missing.`;
  await beginAnew(draft, place);
  return {
    source: 'archive',
    line: `${directory} is put back to ${timeText(toMs)}.${doubt}`,
    timeMs: toMs,
    loss: `${directory} was put back to ${timeText(toMs)}`,
  };
}

/** Fills a draft with those rows of a backup that belong to its database. */
export async function draftBackup(
  draft: Draft,
  from: {
    readonly place: ArchivedPlace;
    readonly name: keyof LocalDatabases;
    readonly file: string;
    readonly backup: CheckedBackup;
  },
): Promise<Origin> {
  const { place, name, file, backup } = from;
  await decodeBackup(createReadStream(file, { highWaterMark: 1024 * 1024 }), {
    rows: (rows) =>
      draft.apply(
        rows
          .filter(([key]) => databaseOf(key) === name)
          .map(putOf)
          .map(toLevelOperation),
      ),
  });
  // The store's time goes on from the backup's, so that a wrong wall clock ends no lock.
  const storeMs = Date.parse(backup.logTime ?? backup.created);
  const time = new StoredClock(undefined, { wall: () => storeMs, monotonic: () => 0 }).due();
  if (time !== undefined) await draft.apply([toLevelOperation(time)]);
  await beginAnew(draft, place);
  return {
    source: 'backup',
    line: `${place.directory} is restored from ${file}, of ${backup.created}.`,
    timeMs: Date.parse(backup.created),
    loss: `${place.directory} was restored from a backup of ${backup.created}`,
  };
}

/** Gives the draft what an outdated or damaged archive has of the lost keys. Returns whether there was any. */
async function fillFromArchive(
  draft: Draft,
  { place: { folder }, lost }: { readonly place: ArchivedPlace; readonly lost: readonly LostRange[] },
): Promise<boolean> {
  const base = lost.length === 0 ? undefined : await folder.lastIntact((await folder.list()).bases);
  if (base === undefined) return false;
  const isLost = ({ key }: LevelOperation): boolean =>
    lost.some(
      ({ first = key, last = key }) => Buffer.compare(first, key) <= 0 && Buffer.compare(key, last) <= 0,
    );
  await folder.replay(base, { apply: (operations) => draft.apply(operations.filter(isLost)) });
  return true;
}

/**
 * Gives the draft a position beyond a gap after the archive's end. So a start neither takes it for an older copy, nor
 * continues the archive's chain with it. Resolves with the time of the position that it had.
 */
async function beginAnew(draft: Draft, place: ArchivedPlace): Promise<number | undefined> {
  await draft.flush();
  const [own, end] = [await positionOf(draft.level), await readEnd(place)];
  const history = end?.known.history ?? own?.history ?? randomBytes(8).toString('hex');
  const index = Math.max(own?.index ?? 0, end?.known.index ?? 0) + 2;
  const position = { history, index, term: randomInt(2 ** 32), timeMs: Date.now() };
  await draft.apply(operationsOf({ position, operations: [] }));
  return own?.timeMs;
}

/** A compaction may have given a damaged row valid checksums of LevelDB. */
function isIntact(operation: LevelOperation): boolean {
  try {
    if (operation.type === 'put') openValue(operation.key, operation.value);
    return true;
  } catch (error) {
    if (damageIn(error) === undefined) throw error;
    return false;
  }
}
