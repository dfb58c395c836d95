/** How well the versions are protected that are still only in MinIO's files. */
import { disksRemote } from '../../remotes/remote.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { counted } from '../../../base/text/counted.ts';
import { stateOf } from '../control.ts';
import { migrationRows, type MigrationRow } from '../rows.ts';
import { readDiskBuckets } from './rows.ts';
import type { DiskSource, SeenDisk } from './source.ts';
import { sumOf, type ShardGroup } from './tally.ts';

export interface ExposedGroup extends ShardGroup {
  /** Host of each disk of its set that is there. Undefined for this one. */
  readonly hosts: readonly (string | undefined)[];
}

export interface Exposure {
  /** Their `spare` holds for the disks that are there now. */
  readonly groups: readonly ExposedGroup[];
  /** Whether these are all. If not, the worst must be assumed. */
  readonly isKnown: boolean;
  /** Set if it is unknown only because a verification has not ended, and few disks may be left for it. */
  readonly awaitsVerification?: true;
  /** Set if a bucket could not move in, so that nobody counts its shards. */
  readonly isWaiting?: true;
  readonly isPaused: boolean;
}

/** Returns the migrations from MinIO's disks that still use them. */
export async function openMoves(state: GlobalState): Promise<MigrationRow[]> {
  const rows = await Array.fromAsync(migrationRows.scan(state), ({ row }) => row);
  return rows.filter(
    ({ remote, phase }) => remote === disksRemote && (phase === 'copy' || phase === 'verify'),
  );
}

/**
 * Returns undefined if no version depends on MinIO's files.
 * @param source undefined if this process lacks the disks
 */
export async function readExposure(
  state: GlobalState,
  source: DiskSource | undefined,
): Promise<Exposure | undefined> {
  const open = (await openMoves(state)).filter((row) => stateOf(row) !== 'verified');
  const isWaiting =
    source !== undefined && (await readDiskBuckets(state)).some(({ stage }) => stage === 'waiting');
  if (open.length === 0 && !isWaiting) return undefined;
  const seen = await source?.see();
  const rows = open.filter(({ left }) => left?.groups.length !== 0);
  // Without enough of MinIO's disks, the bucket could be neither listed nor verified, although all is copied.
  const unverified =
    seen !== undefined && lacksDisks(seen)
      ? open.filter((row) => !rows.includes(row) && stateOf(row) !== 'different')
      : [];
  if (rows.length + unverified.length === 0 && !isWaiting) return undefined;
  const isCounted = seen !== undefined && rows.every(({ left }) => left !== undefined);
  return {
    groups: rows.flatMap((row) => (seen === undefined ? [] : groupsNow(row, seen))),
    isKnown: isCounted && unverified.length === 0 && !isWaiting,
    ...(isWaiting && { isWaiting }),
    ...(isCounted && unverified.length > 0 && { awaitsVerification: true }),
    isPaused: [...rows, ...unverified].some(({ isPaused }) => isPaused),
  };
}

function lacksDisks(seen: readonly SeenDisk[]): boolean {
  const places = seen.flatMap(({ state }) => state?.place ?? []);
  const sets = Map.groupBy(places, ({ set }) => set);
  return places.length === 0 || places.some(({ set, disks }) => (sets.get(set)?.length ?? 0) < disks);
}

/** Returns why an exposure is not known. */
export function unknownLine({ awaitsVerification, isWaiting, isPaused }: Exposure): string {
  if (isWaiting === true) return "a bucket that could not move in is only in MinIO's files";
  if (awaitsVerification !== true)
    return "the shards of the objects that are still in MinIO's files are being counted";
  const line = "some of MinIO's disks are gone, and the verification of the copies needs the others";
  return isPaused ? `${line}, once 's3d admin migrate resume' has ended the pause` : line;
}

/** Returns the groups of the last sweep. Each disk that has gone since counts as one that had a shard. */
export function groupsNow({ left }: MigrationRow, seen: readonly SeenDisk[]): ExposedGroup[] {
  return (left?.groups ?? []).map((group) => {
    const present = seen.filter(
      ({ state }) => state?.place?.set === group.set && !group.absent.includes(state.place.position),
    );
    const lost = group.disks - group.absent.length - present.length;
    return { ...group, spare: Math.max(-1, group.spare - lost), hosts: present.map(({ disk }) => disk.host) };
  });
}

/** Returns whether a disk has come back that the last sweep has counted as missing. */
export function hasMoreDisks({ left }: MigrationRow, seen: readonly SeenDisk[]): boolean {
  return seen.some(({ state }) =>
    left?.groups.some(
      ({ set, absent }) => state?.place?.set === set && absent.includes(state.place.position),
    ),
  );
}

/** Returns the groups that lack shards. What MinIO could not read either is left to the migration's report. */
export function shortGroups({ groups }: Exposure): ExposedGroup[] {
  return groups.filter(({ spare, parity, isTried }) => spare < parity && (spare >= 0 || !isTried));
}

/** Returns a line about the versions that lack shards, if there are any. */
export function shortageLine(exposure: Exposure): string | undefined {
  const { versions } = sumOf(shortGroups(exposure));
  if (versions === 0) return undefined;
  const until = exposure.isPaused
    ? "once 's3d admin migrate resume' has ended the pause"
    : "first; see 's3d admin migrate status'";
  // The count is that of the last complete sweep.
  return `up to ${counted(versions, 'version')} that only MinIO's files have ${versions === 1 ? 'lacks' : 'lack'} shards there, which only the copy mends; ${versions === 1 ? 'it is' : 'they are'} copied ${until}`;
}
