import { findArchives } from '../../backend/distributed/archive/find_archives.ts';
import { pointTimeMs } from '../../backend/state/lineage.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { ArchiveRefusedError, type ArchiveStore } from '../../s3db/backup/archive/archive_store.ts';
import { timeText } from '../../s3db/backup/archive/catalog.ts';
import type { RestoreRequest } from '../../s3db/backup/archive/restore_plan.ts';
import { isClusterId } from '../../s3db/replica/replica_identity.ts';
import { UsageError } from '../../server/errors.ts';
import type { LineageMark } from '../../shards/shard_storage.ts';
import { openStore } from '../database/archive_target.ts';
import { readBackup, type CheckedBackup } from '../database/backup.ts';
import { endsOutside } from './branches.ts';
import { choose, copyOf, lacksMarks, type FoundSource, type Newest } from './choose.ts';
import type { Host, SurvivingNode } from './host.ts';
import type { Wanted, RecoverOptions } from './options.ts';
import { lastUseMs, readMarks } from './origin.ts';
import { readReplaced } from './replaced.ts';
import { surveyArchive, type ArchiveSurvey } from './survey_archive.ts';
import type { ReplicaSurvey } from './survey_replicas.ts';

export type Source =
  FoundSource | { readonly kind: 'backup'; readonly file: string; readonly backup: CheckedBackup };

/** The metadata with which the store goes on. */
export interface Choice extends Omit<Newest, 'source'> {
  readonly source: Source;
  /** Wall-clock time up to which the source has the changes, as far as the disks show. */
  readonly timeMs: number;
  /** Wall-clock time of its last entry. That is later if s3d has run on an older copy. */
  readonly endMs: number;
  /** Whether the archive on the disks was written after the time of the source. */
  readonly isArchivedLater: boolean;
  /** IDs of all databases that were seen, but for the one that goes on. */
  readonly former: readonly string[];
  /** The ends of all archives. Undefined if the operator has named a state of the past. */
  readonly archives: readonly ArchiveEnd[] | undefined;
  /** Output for the operator, which lists the copies and names the chosen one. */
  readonly lines: readonly string[];
}

interface ArchiveEnd extends Pick<ArchiveSurvey, 'history' | 'timeMs'> {
  /** Whether it is known to have an entry that the source lacks. */
  readonly hasMore: boolean;
}

interface Survivors {
  readonly host: Host;
  readonly nodes: readonly SurvivingNode[];
  readonly replicas: readonly ReplicaSurvey[];
  /** The databases that were given up, as the disks of other hosts have it. */
  readonly replaced?: readonly string[];
}

interface FoundArchives {
  /** Each archive at its newest state, and those that have the requested one. */
  readonly newest: ArchiveSurvey[];
  readonly requested: ArchiveSurvey[];
  readonly problems: Set<string>;
  /** Why archives lack the requested moment. That is of interest only if all do. */
  readonly misses: string[];
  /** Latest time that a file reaches, whether it can be used or not. */
  endMs: number;
  /** When the last file of an archive on the disks was written; 0 if they have none. */
  onDisksMs: number;
  lacksExternal: boolean;
}

/** A crash can cut the archive's last files short. They cover no more than this. */
const tornMs = 5000;

/**
 * Looks at all copies of the metadata, and chooses the one that the operator asks for, or else the newest. Opens no replica.
 * @throws UsageError
 */
export async function findSource(options: RecoverOptions, survivors: Survivors): Promise<Choice> {
  const { host, nodes, replicas } = survivors;
  const { backup: file, moment, database } = options.wanted;
  const backup =
    file === undefined ? undefined : ({ kind: 'backup', file, backup: await readBackup(file) } as const);
  const request: RestoreRequest = moment ?? { to: 'latest' };
  const archives = await surveyArchives(options, { ...survivors, request });
  if (moment !== undefined && archives.requested.length === 0)
    throw new UsageError(
      ['-to: no archive has that moment', ...archives.misses, ...archives.problems].join('\n'),
      {
        kind: 'not_found',
      },
    );
  for (const problem of archives.problems) options.reporter.warn(problem);
  const marks = await readMarks(nodes);
  const copies = [...replicas, ...archives.newest];
  const replaced = [
    ...(survivors.replaced ?? []),
    ...(await readReplaced(host.found)),
    ...copies.flatMap(({ former }) => former),
  ];
  const { source, keeps, hasMajority, warnings } =
    backup !== undefined
      ? { source: backup, keeps: [], hasMajority: false, warnings: [] }
      : choose({
          replicas: moment === undefined ? replicas : [],
          archives: archives.requested,
          marks,
          replaced,
          wantsPast: request.to !== 'latest',
          database,
        });
  const seen = [
    ...replaced,
    ...copies.map(({ clusterId }) => clusterId),
    ...host.found.replicas.map(({ database }) => database),
    backup?.backup.cluster,
  ];
  const { name, endMs } = describeSource(source);
  const completeMs = source.kind === 'replica' ? completeUntilMs(source.replica, marks) : endMs;
  const chosen = source.kind === 'backup' ? undefined : copyOf(source);
  const usedMs = Math.max(
    ...marks.map(({ point }) => pointTimeMs(point)),
    ...copies.map((copy) => copy.timeMs),
  );
  const wantsNewest = backup === undefined && request.to === 'latest';
  const isCutShort = !hasMajority && wantsNewest && archives.endMs > endMs + tornMs;
  return {
    source,
    timeMs: completeMs ?? endMs,
    endMs,
    keeps,
    hasMajority,
    isArchivedLater: archives.onDisksMs > endMs,
    archives: wantsNewest
      ? archives.newest.map((one) => ({
          history: one.history,
          timeMs: one.timeMs,
          hasMore: one.clusterId === chosen?.clusterId && endsOutside(one, chosen),
        }))
      : undefined,
    former: [...new Set(seen.filter(isClusterId))].filter((id) => id !== keeps[0]?.clusterId),
    lines: [
      ...copies.flatMap((copy) => [
        `Found ${nameOf(copy)}: up to ${timeText(copy.timeMs)} (entry ${copy.lastIndex} of database ${copy.clusterId}).`,
        ...('periods' in copy ? copy.periods.map((line) => `  ${line}`) : []),
      ]),
      ...(keeps.length > 0
        ? [
            keeps.every(({ isRestored }) => isRestored)
              ? "The database of an earlier recovery, or an older state that was accepted, is in place, and goes on as it is. It frees no space until you run 's3d admin audit resume'."
              : 'A majority of the replicas has survived, so the database goes on as it is.',
          ]
        : [
            ...(hasMajority
              ? [
                  'A majority of the replicas has survived. It has every write, unless these are older copies.',
                ]
              : []),
            ...describeState(name, { completeMs, usedMs }),
          ]),
    ],
    warnings: [
      ...warnings,
      ...(!hasMajority && wantsNewest && archives.lacksExternal
        ? ["the external archive can't be used, and may hold a newer state"]
        : []),
      ...(isCutShort
        ? [
            `an archive went on until ${timeText(archives.endMs)}, but some of its files are lost or damaged, or its first copy was never finished`,
          ]
        : []),
    ],
  };
}

/** Returns the ID of the database that the source is a copy of. */
export function databaseOf(source: Source): string {
  return source.kind === 'backup' ? source.backup.cluster : copyOf(source).clusterId;
}

/** Returns whether the operator has named the state, instead of asking for the newest. */
export function isRestore({ backup, moment }: Wanted): boolean {
  return backup !== undefined || moment !== undefined;
}

/**
 * Returns the time up to which a replica has the changes, or undefined if it lacks some of an unknown time. An older copy
 * writes entries of its own once it runs, so its last entry says nothing about that.
 */
function completeUntilMs(replica: ReplicaSurvey, marks: readonly LineageMark[]): number | undefined {
  const { timeMs, markedMs, isOutdated } = replica;
  if (!lacksMarks(replica, marks)) return isOutdated === true ? undefined : timeMs;
  if (isOutdated !== true && timeMs <= lastUseMs(replica, marks)) return timeMs;
  return markedMs === 0 ? undefined : markedMs;
}

function describeState(
  name: string,
  { completeMs, usedMs }: { readonly completeMs: number | undefined; readonly usedMs: number },
): string[] {
  if (completeMs === undefined)
    return [
      `The store will go on from ${name}, which is an older copy.`,
      'The changes that it lacks are undone, also to users, keys and settings. Nothing here tells when they were made.',
    ];
  return [
    `The store will have the state of ${timeText(completeMs)}, from ${name}.`,
    `Any later change is undone, also to users, keys and settings.${usedMs > completeMs ? ` The store ran until at least ${timeText(usedMs)}.` : ''}`,
  ];
}

function describeSource(source: Source): { readonly name: string; readonly endMs: number } {
  if (source.kind === 'backup')
    return { name: `the backup ${source.file}`, endMs: Date.parse(source.backup.created) };
  const copy = copyOf(source);
  return { name: nameOf(copy), endMs: copy.timeMs };
}

function nameOf(copy: ReplicaSurvey | ArchiveSurvey): string {
  if ('directory' in copy) return `replica ${copy.slot} in ${copy.directory}`;
  return `${copy.isExternal ? 'the archive in ' : ''}${copy.files.store.location}`;
}

async function surveyArchives(
  options: RecoverOptions,
  { host, nodes, request }: Survivors & { readonly request: RestoreRequest },
): Promise<FoundArchives> {
  const { backup, archives } = options.wanted;
  const isNamed = archives.length > 0;
  options.reporter.progress('reading the archives');
  const found: FoundArchives = {
    newest: [],
    requested: [],
    problems: new Set(),
    misses: [],
    endMs: 0,
    onDisksMs: 0,
    lacksExternal: false,
  };
  const warn = (text: string): void => void found.problems.add(text);
  const survey = async (store: ArchiveStore, isExternal: boolean): Promise<void> => {
    const options = { storeId: host.clusterId, isExternal, warn };
    const newest = await surveyArchive(store, { ...options, request: { to: 'latest' } });
    found.newest.push(newest);
    if (newest.endMs > newest.timeMs) found.endMs = Math.max(found.endMs, newest.endMs);
    try {
      found.requested.push(
        request.to === 'latest' ? newest : await surveyArchive(store, { ...options, request }),
      );
    } catch (error) {
      if (!(error instanceof ArchiveRefusedError) || (isExternal && isNamed)) throw error;
      found.misses.push(`${nameOf(newest)}: ${error.message}`);
    }
  };
  const { histories, silent } = await findArchives({ nodes, secret: host.secret });
  if (silent[0] !== undefined) {
    throw new UsageError(
      `shard node ${silent[0].node} can't be read (${messageOf(silent[0].error)}); if its disk has failed, unmount it and run this again`,
      { kind: 'unavailable' },
    );
  }
  found.onDisksMs = histories[0]?.newestMs ?? 0;
  for (const { store, unreadable, newestMs } of histories) {
    found.endMs = Math.max(found.endMs, unreadable.at(-1)?.writtenMs ?? 0);
    try {
      await survey(store, false);
    } catch (error) {
      if (!(error instanceof ArchiveRefusedError)) throw error;
      found.endMs = Math.max(found.endMs, newestMs);
      const short = unreadable.findLast(({ shards, needed }) => shards < needed);
      const reason =
        short === undefined
          ? error.message
          : `its files need ${short.needed} disks, but only ${short.shards} of those that were found had them; check that all disks are mounted`;
      warn(`${store.location}, written until ${timeText(newestMs)}, can't be used: ${reason}`);
    }
  }
  if (!isNamed && (backup !== undefined || host.config.archive.target === undefined)) return found;
  try {
    await survey(await openStore(host.config, archives), true);
  } catch (error) {
    // The config's archive may have been lost with the machine.
    const problem = `the external archive can't be used: ${messageOf(error)}`;
    if (isNamed) throw new UsageError(problem, { kind: 'refused', cause: error });
    warn(problem);
    found.lacksExternal = true;
  }
  return found;
}
