import { timeText } from '../../s3db/backup/archive/catalog.ts';
import { mostAdvanced } from '../../s3db/backup/recover.ts';
import { hasForgotten } from '../../s3db/raft/peer_memory.ts';
import { isFurther } from '../../s3db/raft/return_check.ts';
import { UsageError } from '../../server/errors.ts';
import type { LineageMark } from '../../shards/shard_storage.ts';
import { endsOutside, haveForked } from './branches.ts';
import { hasServed, lastUseMs } from './origin.ts';
import type { ArchiveSurvey } from './survey_archive.ts';
import type { ReplicaSurvey } from './survey_replicas.ts';

export type FoundSource =
  | { readonly kind: 'replica'; readonly replica: ReplicaSurvey }
  | { readonly kind: 'archive'; readonly archive: ArchiveSurvey };

export interface Findings {
  readonly replicas: readonly ReplicaSurvey[];
  readonly archives: readonly ArchiveSurvey[];
  /** Lineage marks of the shard nodes. */
  readonly marks: readonly LineageMark[];
  /** Databases that earlier recoveries have given up, as the disks record it. */
  readonly replaced: readonly string[];
  /** Whether the operator asks for a moment in the past, which may lie before such a recovery. */
  readonly wantsPast: boolean;
  /** The database that the operator asks for. */
  readonly database?: string | undefined;
}

export interface Newest {
  readonly source: FoundSource;
  /** Replicas that go on as they are, because they are a majority. Empty if a new database is needed. */
  readonly keeps: readonly ReplicaSurvey[];
  /** Whether the source is one of a majority, even if that may not go on. */
  readonly hasMajority: boolean;
  readonly warnings: readonly string[];
}

/** Times of copies that differ by less say nothing about their order. */
const slackMs = 60_000;

/**
 * Chooses the newest metadata: first the database, and then its most complete copy.
 * @throws UsageError if there is none that belongs to these disks
 */
export function choose(findings: Findings): Newest {
  const { marks, database } = findings;
  const copies = [...findings.replicas, ...findings.archives];
  const replaced = new Set([...findings.replaced, ...copies.flatMap(({ former }) => former)]);
  const databases = [...Map.groupBy(copies, ({ clusterId }) => clusterId)].map(([id, own]) => ({
    id,
    timeMs: Math.max(...own.map(({ timeMs }) => timeMs)),
    // A database that was started empty on these disks is the newest one, and knows nothing of their content. A snapshot
    // in an archive may be older than the marks, but only this store can have written it.
    isKnown: marks.length === 0 || own.some((copy) => copy.isRestored || hasServed(copy, marks)),
    isArchived: findings.archives.some(({ clusterId }) => clusterId === id),
    isReplaced: replaced.has(id) || wasRestoredFrom(own),
  }));
  const [chosen] = databases
    .filter(({ id, isKnown, isArchived }) =>
      database === undefined ? isKnown || isArchived : id === database,
    )
    .sort(
      (a, b) =>
        Number(a.isReplaced) - Number(b.isReplaced) ||
        Number(b.isKnown) - Number(a.isKnown) ||
        b.timeMs - a.timeMs,
    );
  const { kept, outdated } = withoutOutdated(findings, chosen?.id);
  const newest = chosen && newestCopy(kept, chosen.id);
  if (chosen === undefined || newest === undefined) throw nothingFound(findings);
  if (chosen.isReplaced && database === undefined && !findings.wantsPast) {
    throw new UsageError(
      `only database ${chosen.id} of ${timeText(chosen.timeMs)} was found, which an earlier recovery has replaced; add more disks, or give -backup FILE, or go back to it with -database ${chosen.id}`,
      { kind: 'refused' },
    );
  }
  const passedOver = databases
    .filter(({ timeMs }) => timeMs > chosen.timeMs + slackMs && database === undefined)
    .map(
      ({ id, timeMs, isReplaced }) =>
        `database ${id} has later writes, up to ${timeText(timeMs)}, but ${isReplaced ? 'an earlier recovery has replaced it' : 'the shards were not written under it'}; to take it instead, add -database ${id}`,
    );
  // The replicas of a replaced database would give way to any replica of its successor.
  // One that is outdated would go on refusing requests.
  const majority = chosen.isReplaced || outdated !== undefined ? [] : newest.keeps;
  return {
    source: newest.source,
    keeps: mayGoOn(majority, findings) ? majority : [],
    hasMajority: majority.length > 0,
    warnings: [
      ...passedOver,
      ...(outdated === undefined ? [] : warningsOfOutdated(outdated, newest.source)),
      ...abandonedArchives(kept, newest.source),
    ],
  };
}

export function copyOf(source: FoundSource): ReplicaSurvey | ArchiveSurvey {
  return source.kind === 'replica' ? source.replica : source.archive;
}

/** If a replica is outdated, keeps only the copies of the history that it lacks, provided there are any. */
function withoutOutdated(
  findings: Findings,
  id: string | undefined,
): { readonly kept: Findings; readonly outdated: ReplicaSurvey | undefined } {
  const all = findings.replicas.filter(({ clusterId }) => clusterId === id);
  const isGivenUp = (one: ReplicaSurvey): boolean =>
    all.some(
      (other) =>
        other.givenUp?.includes(one.replicaId) === true && (haveForked(one, other) || isFurther(other, one)),
    );
  const replicas = all.filter((one) => !isGivenUp(one));
  // A start from older copies comes after the end of the history that it lacks.
  const isOutdated = (one: ReplicaSurvey): boolean =>
    one.isOutdated === true || replicas.some((other) => haveForked(one, other) && other.timeMs < one.timeMs);
  const outdated = mostAdvanced(replicas.filter(isOutdated));
  const unforked = all.filter(
    (one) => replicas.includes(one) || !replicas.some((two) => haveForked(one, two)),
  );
  const usual = { ...findings, replicas: unforked };
  if (outdated === undefined) return { kept: usual, outdated };
  const newer = {
    replicas: replicas.filter((one) => !isOutdated(one) && endsOutside(one, outdated)),
    archives: findings.archives.filter((one) => one.clusterId === id && endsOutside(one, outdated)),
  };
  const hasNewer = newer.replicas.length + newer.archives.length > 0;
  return { kept: hasNewer ? { ...findings, ...newer } : usual, outdated };
}

function warningsOfOutdated(outdated: ReplicaSurvey, source: FoundSource): string[] {
  const copy = copyOf(source);
  if (!endsOutside(copy, outdated))
    return [
      'this state is known to be outdated, but no newer one can be read; if a missing disk can still be mounted, do that first',
    ];
  const change = outdated.outline?.lastChange;
  if (change === undefined || (change.timeMs ?? Infinity) <= copy.timeMs) return [];
  const writes =
    change.timeMs === undefined
      ? 'any change to objects, buckets and users that was made on it is'
      : `the changes to objects, buckets and users that were made on it, up to ${timeText(change.timeMs)}, are`;
  return [
    `s3d has run on the older state in ${outdated.directory}, and ${writes} given up; to keep that state instead of the newer one, answer no, start s3d and run 's3d admin db accept-older'`,
  ];
}

/**
 * Disks that were copied at an earlier time look like a current majority. If they went on, a newer voter that returns
 * would have other entries at the same indexes, which ends the process. A new database refuses it and keeps its files.
 */
function mayGoOn(majority: readonly ReplicaSurvey[], { replicas, marks }: Findings): boolean {
  const isFound = (id: string): boolean => replicas.some(({ replicaId }) => replicaId === id);
  return (
    mostAdvanced(majority)?.voterIds.every(isFound) === true &&
    majority.some((replica) => !lacksMarks(replica, marks))
  );
}

/**
 * A mark is committed before a disk gets it, so a majority that lacks one consists of older copies. A restored state
 * lacks marks by the operator's choice.
 */
export function lacksMarks(replica: ReplicaSurvey, marks: readonly LineageMark[]): boolean {
  return !replica.isRestored && lastUseMs(replica, marks) > replica.markedMs;
}

/**
 * Returns whether `s3d admin db restore` has ended a database, which only its external archive records. If the database
 * has a replica or later writes, that may have been a trial on other machines.
 */
function wasRestoredFrom(copies: readonly (ReplicaSurvey | ArchiveSurvey)[]): boolean {
  const archives = copies.filter((copy) => 'files' in copy);
  const endMs = Math.max(...archives.map((archive) => archive.endMs));
  return archives.length === copies.length && archives.some(({ restoredMs }) => restoredMs > endMs);
}

function newestCopy(findings: Findings, id: string): Pick<Newest, 'source' | 'keeps'> | undefined {
  const replicas = findings.replicas.filter(({ clusterId, lastIndex }) => clusterId === id && lastIndex > 0);
  const replica = mostAdvanced(replicas);
  // A database that was started from an older copy of its disks has used the same indexes twice. The archive of the
  // abandoned entries has ended earlier.
  const [archive] = findings.archives
    .filter(({ clusterId }) => clusterId === id)
    .sort((a, b) => b.timeMs - a.timeMs);
  const keeps = replica === undefined ? [] : majorityWith(replica, replicas);
  if (archive !== undefined && (replica === undefined || hasMore(archive, { replica, keeps })))
    return { source: { kind: 'archive', archive }, keeps: [] };
  return replica && { source: { kind: 'replica', replica }, keeps };
}

function hasMore(
  archive: ArchiveSurvey,
  { replica, keeps }: Pick<Newest, 'keeps'> & { readonly replica: ReplicaSurvey },
): boolean {
  // The archive has only committed entries. A log that is at least as up to date by Raft's rule has all of them.
  if (!isFurther(archive, replica)) return false;
  // Such a replica has only fallen behind. If its time is later, a clock was wrong.
  if (keeps.length === 0 && replica.history !== undefined && replica.history === archive.history) return true;
  return archive.timeMs + slackMs > replica.timeMs;
}

/** Returns the voters if they are a majority that has all entries of the replica, and otherwise none. */
function majorityWith(replica: ReplicaSurvey, replicas: readonly ReplicaSurvey[]): ReplicaSurvey[] {
  const voters = replicas.filter(
    ({ isSetAside, replicaId }) => !isSetAside && replica.voterIds.includes(replicaId),
  );
  const distinct = [...Map.groupBy(voters, ({ slot }) => slot).values()]
    .flatMap((same) => mostAdvanced(same) ?? [])
    .filter((voter) => !isOlderCopy(voter, replicas));
  const goesOn = distinct.length > replica.voters / 2 && distinct.some((voter) => !isFurther(replica, voter));
  return goesOn ? distinct : [];
}

/** Such a replica refuses to vote, so a majority that counted on it would never start. */
function isOlderCopy(voter: ReplicaSurvey, replicas: readonly ReplicaSurvey[]): boolean {
  return replicas
    .flatMap(({ isSetAside, peers }) => (isSetAside ? [] : peers))
    .filter(({ replicaId }) => replicaId === voter.replicaId)
    .some((known) =>
      hasForgotten({ ...known, vote: BigInt(known.vote) }, { ...voter, vote: BigInt(voter.vote) }),
    );
}

function abandonedArchives({ archives }: Findings, source: FoundSource): string[] {
  const copy = copyOf(source);
  return archives
    .filter((archive) => archive.clusterId === copy.clusterId && isFurther(archive, copy))
    .map(
      ({ files, timeMs }) =>
        `${files.store.location} has more entries, but they end earlier, so the database was started from an older copy, or a clock was wrong; to take them instead, add -to ${timeText(timeMs)}`,
    );
}

function nothingFound({ replicas, database }: Findings): UsageError {
  const [other] = replicas;
  const problem =
    database !== undefined
      ? `-database: nothing of database ${database} was found`
      : other === undefined
        ? 'these disks have no database replica, and no archive that can be read'
        : `the shards on these disks were not written under the database in ${other.directory}: it was started empty, or belongs to another store`;
  return new UsageError(
    `${problem}; add more of the store's disks to -disks, or give -backup FILE or -archive TARGET`,
    {
      kind: 'not_found',
    },
  );
}
