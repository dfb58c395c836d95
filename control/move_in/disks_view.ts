/** Warnings and remaining steps of a move from MinIO's disks, for the start, `health` and `migrate status`. */
import type { MigrationStatus } from '../../backend/migration/control.ts';
import { hasRunAgain, returnedFolders } from '../../backend/migration/disks/free.ts';
import { lacksRoom } from '../../backend/migration/disks/room.ts';
import {
  diskStore,
  diskUsers,
  freedKeys,
  freeOrder,
  readDiskBuckets,
} from '../../backend/migration/disks/rows.ts';
import { afterRestore, type DiskSource } from '../../backend/migration/disks/source.ts';
import { migrationRows } from '../../backend/migration/rows.ts';
import { disksRemote, RemoteError } from '../../backend/remotes/remote.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import type { DirectoryView } from '../../iam/store/directory.ts';
import type { MinioDisksView } from './shapes.ts';
import type { MigrationPorts } from './ports.ts';
import { userLosses } from './user_losses.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { idleRulesNote } from '../../backend/migration/held_rules.ts';
import { bucketKey } from '../../backend/engine/rows/row_keys.ts';

interface ViewPorts extends Pick<MigrationPorts, 'control'> {
  readonly state: GlobalState;
  readonly users: GlobalState;
  readonly directory: Pick<DirectoryView, 'keyHolder'>;
  /** Absent unless this gateway has the disks. */
  readonly source: DiskSource | undefined;
  /** Parity shards of new objects. */
  readonly parity: number;
  /** Returns the size of the largest key that could be copied now. */
  readonly roomBytes: () => Promise<number>;
}

type Step = MinioDisksView['steps'][number];

const status = "see 's3d admin migrate status'";
const free = "'s3d admin migrate free -all'";
const freeAnyway = "'s3d admin migrate free -all -accept-losses'";

/** Returns undefined if the store has not moved in from such disks, or is done with them. Warnings name no bucket. */
export async function viewDisks(ports: ViewPorts): Promise<MinioDisksView | undefined> {
  const { control, state, users, source } = ports;
  const store = await diskStore.read(state);
  if (store === undefined) return undefined;
  if (store.isFreed) {
    const seen = (await source?.see()) ?? [];
    if (!seen.some((one) => one.state?.hasSystem === true)) return undefined;
    const warning = `MinIO has run on the disks after they were freed, and s3d serves nothing of what it has stored since. Fetch that with MinIO, remove its buckets' folders by hand, and run ${free}`;
    if (hasRunAgain(store, seen)) return { buckets: [], warnings: [warning], steps: [], notes: [] };
    const steps = [{ problem: "a part of MinIO's system folder is left", remedy: `repeat ${free}` }];
    return { buckets: [], warnings: [], steps, notes: [] };
  }
  const buckets = await readDiskBuckets(state);
  const kept = new Set(buckets.filter(({ stage }) => stage === 'started').map(({ bucket }) => bucket));
  const moves = (await control.list()).filter(
    ({ remote, bucket }) => remote === disksRemote && kept.has(bucket),
  );
  const open = moves.filter(({ state }) => state !== 'finished');
  const imported = await diskUsers.read(users);
  const losses = await userLosses(imported?.notes ?? [], ports.directory);
  const waiting = buckets.filter(({ stage }) => stage === 'waiting');
  const freed = buckets.filter(({ stage }) => stage === 'freed').map(({ bucket }) => bucket);
  const returned = source === undefined ? [] : await returnedFolders(source, freed);
  const isOrdered = (await freeOrder.read(state)) !== undefined;
  const freedBytes = await Array.fromAsync(freedKeys.scan(state), ({ row }) => row.bytes);
  const isDone = freed.length === buckets.length && returned.length === 0;
  const inState = (wanted: MigrationStatus['state']): MigrationStatus[] =>
    moves.filter(({ state }) => state === wanted);
  const cramped = inState('copying').filter(({ error }) => lacksRoom(error));
  const some = (list: readonly unknown[], line: (count: string) => string): string[] =>
    list.length === 0 ? [] : [line(counted(list.length, 'bucket'))];
  const step = (list: readonly unknown[], problem: string, remedy: string): Step[] =>
    some(list, (count) => `${count} of MinIO: ${problem}`).map((line) => ({ problem: line, remedy }));

  const warnings = [
    ...some(waiting, (count) => `${count} on MinIO's disks could not move in, so clients get 503; ${status}`),
    ...some(
      returned,
      (count) =>
        `MinIO's disks again have files of ${count} after the freeing, which are not served; ${status}`,
    ),
    ...some(
      inState('copying').filter(({ problems }) => problems > 0),
      (count) =>
        `some objects of ${count} can't be read or copied from MinIO's disks; see 's3d admin migrate report'`,
    ),
    ...some(
      inState('different'),
      (count) => `the verification of ${count} from MinIO's disks has failed; ${status}`,
    ),
    ...some(
      await withLostEvents(state, moves),
      (count) =>
        `the event rules of ${count} from MinIO were not carried over, so no events are sent; see 's3d admin migrate report', and add them again`,
    ),
    ...(imported?.failure === undefined ? [] : [`MinIO's users were not imported; ${status}`]),
    ...(losses.length === 0
      ? []
      : [
          `some of MinIO's users, service accounts, groups or policies were not carried over, so clients may be refused; ${status}`,
        ]),
    ...(source === undefined
      ? some(
          open,
          (count) =>
            `this gateway lacks MinIO's disks, so it can't serve all of ${count}; set [minio] disks. If no host has MinIO's files any more, this metadata is from before they were freed: recover newer metadata, or do without these objects by 's3d admin migrate cancel'`,
        )
      : await sourceWarnings(source, { usedMs: store.usedMs, moves })),
  ];
  const withRules = open.filter(({ lifecycle, showsIdleRules }) => lifecycle !== undefined || showsIdleRules);
  const steps = [
    ...returned.map((problem) => ({
      problem,
      remedy: 'fetch with MinIO what you need of it, and remove it by hand from each disk',
    })),
    ...waiting.map(({ bucket, reason = '' }) => ({
      problem: `bucket ${bucket} could not move in: ${reason}`,
      remedy: `remove the cause, and run 's3d admin migrate start ${disksRemote} -bucket ${bucket}'`,
    })),
    ...(imported?.failure === undefined
      ? []
      : [
          {
            problem: imported.failure,
            remedy: `export the users with MinIO, and run 's3d admin user import'; at the end of the move, run ${freeAnyway}`,
          },
        ]),
    ...(losses.length === 0
      ? []
      : [
          {
            problem: `not carried over from MinIO: ${losses.join(', ')}`,
            remedy: `'s3d admin migrate report' says why. Replace what you need; to do without the rest, run ${freeAnyway}`,
          },
        ]),
    ...store.notes.map((problem) => ({
      problem,
      remedy: 'set up what you need of it before you rely on this store',
    })),
    ...some(withRules, (count) => `${count} from MinIO`).map(idleRulesNote),
    ...weakerCodeSteps(moves, ports.parity),
    ...(await largeKeySteps(inState('copying'), ports)),
    ...(isOrdered
      ? []
      : step(cramped, 'waiting for room', "add space, or run 's3d admin migrate free -as-copied'")),
    ...(!isDone && ((await source?.usedMs()) ?? 0) > store.usedMs
      ? [
          {
            problem:
              'MinIO has run since the move began, and its changes of users, settings, tags and locks are not carried over',
            remedy: "repeat them here before you free MinIO's files",
            before_freeing: true,
          },
        ]
      : []),
    ...open.flatMap(({ bucket, left }) =>
      left?.obstacle === undefined
        ? []
        : { problem: `MinIO's files of some keys of bucket ${bucket} stay for now`, remedy: left.obstacle },
    ),
    ...step(
      [...inState('copying'), ...inState('verifying')].filter((one) => isOrdered || !cramped.includes(one)),
      isOrdered ? "being copied, and MinIO's files are freed key by key" : 'being copied and verified',
      "'s3d admin migrate finish -wait' follows it to the end",
    ),
    ...step(inState('verified'), 'copied and verified', "run 's3d admin migrate finish'"),
    ...step(
      [
        ...inState('finished').filter(({ problems }) => problems === 0),
        ...buckets.filter(({ stage }) => stage === 'freeing'),
        ...(await deletedBuckets(state, kept.difference(new Set(moves.map(({ bucket }) => bucket))))),
      ],
      "moved in, and MinIO's files still take space",
      isOrdered
        ? `s3d frees them by itself after [gc] delay, by default an hour; ${free} does it now, or says why not`
        : `when you won't go back to MinIO, run ${free}`,
    ),
    ...(isDone ? [{ problem: "only MinIO's system folder is left", remedy: `run ${free}` }] : []),
  ];
  return {
    buckets: buckets.map(({ bucket, stage }) => ({ bucket, stage })),
    ...{ warnings, steps, notes: imported?.notes ?? [] },
    frees_as_copied: isOrdered,
    freed_bytes: freedBytes.reduce((sum, bytes) => sum + bytes, 0),
  };
}

async function largeKeySteps(moves: readonly MigrationStatus[], ports: ViewPorts): Promise<Step[]> {
  // While copies are under way, they hold some of the room.
  const waiting = moves.filter(({ error }) => lacksRoom(error));
  const roomBytes = waiting.length === 0 ? 0 : await ports.roomBytes();
  return waiting.flatMap(({ bucket, left }) => {
    const { key = '', bytes = 0 } = left?.largest ?? {};
    if (bytes <= roomBytes || left?.obstacle !== undefined) return [];
    const problem = `the versions of ${JSON.stringify(`${bucket}/${key}`)} need ${readableBytes(bytes)} at once, but the disks have room for ${readableBytes(roomBytes)}`;
    return {
      problem,
      remedy: "the move can't end until you add space, or delete some of them or other objects",
      before_freeing: true,
    };
  });
}

function weakerCodeSteps(moves: readonly MigrationStatus[], parity: number): Step[] {
  const most = Math.max(0, ...moves.map(({ left }) => left?.parity ?? 0));
  if (most <= parity) return [];
  const problem = `objects survive the loss of up to ${counted(most, 'disk')} in MinIO's files, and their copies only that of ${parity}`;
  const remedy =
    parity === 0
      ? "add disks with 's3d disk add'"
      : "choose more parity with 's3d admin code set', and run 's3d admin code recode'";
  return [
    {
      problem,
      remedy: `before you free MinIO's files, ${remedy}, unless this is what you want`,
      before_freeing: true,
    },
  ];
}

/** Returns those buckets without a migration's status that were deleted here, and can be freed. */
async function deletedBuckets(state: GlobalState, names: ReadonlySet<string>): Promise<string[]> {
  const deleted: string[] = [];
  for (const name of names) {
    const row = await migrationRows.at(name).read(state);
    if (row?.remote === disksRemote && row.phase === 'finished' && row.problems === 0) deleted.push(name);
  }
  return deleted;
}

/** Returns the buckets that had event rules in MinIO, and have none here. Before 0.17, no rule was carried over. */
async function withLostEvents(state: GlobalState, moves: readonly MigrationStatus[]): Promise<string[]> {
  const lost: string[] = [];
  for (const { bucket, notes } of moves) {
    if (!notes.some((note) => note.startsWith('notification: ') && note.includes('not carried over')))
      continue;
    const row = await state.get('buckets', bucketKey(bucket));
    if (row !== undefined && !decodeBucket(row).settingPlaces.has('notification')) lost.push(bucket);
  }
  return lost;
}

async function sourceWarnings(
  source: DiskSource,
  { usedMs, moves }: { readonly usedMs: number; readonly moves: readonly MigrationStatus[] },
): Promise<string[]> {
  if ((await source.runningMinio()) !== undefined)
    return [
      "MinIO is running on the disks that s3d moves in from; stop it, because neither sees the other's changes",
    ];
  try {
    const open = moves.filter(({ state }) => state !== 'finished');
    for (const { bucket, state } of open) {
      const marks = await source.marks(bucket).catch((error: unknown) => {
        // Clients are served a verified bucket without the disks.
        if (state !== 'verified' || !(error instanceof RemoteError)) throw error;
      });
      if (marks === undefined) continue;
      const { isSetAside, isAheadOfMetadata } = marks;
      const problem =
        "the metadata is from before some of MinIO's files were freed, so clients get 503 for what it lacks";
      if (isAheadOfMetadata && !isSetAside) return [`${problem}. ${afterRestore}`];
      if (isSetAside)
        return [
          `${problem}. Recover newer metadata, or do without these objects by 's3d admin migrate cancel'`,
        ];
    }
    if (open.some(({ state }) => state !== 'verified')) await source.listBuckets();
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    return ["MinIO's disks can't be read, so clients get 503 for what has not arrived; the log says why"];
  }
  const lastMs = await source.usedMs();
  const stale = moves.filter(({ proof }) => (proof?.sinceMs ?? 0) <= lastMs);
  if (lastMs <= usedMs || stale.length === 0) return [];
  const remedies = new Set(
    stale.map(({ state }) =>
      state === 'finished'
        ? `'s3d admin migrate start ${disksRemote} -bucket NAME -continue' if it has changed a finished bucket`
        : "'s3d admin migrate verify'",
    ),
  );
  return [
    `MinIO has run on its disks since s3d moved in; stop it, and fetch its new objects with ${[...remedies].sort().reverse().join(', and with ')}. ` +
      'What it has deleted, and its changes of users, settings, tags and locks, are not carried over',
  ];
}
