/** Frees whole buckets, and MinIO's system folder. docs/internals/deletion.md has the conditions. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { commit } from '../../engine/commit.ts';
import type { EngineContext } from '../../engine/context.ts';
import { disksRemote, RemoteError } from '../../remotes/remote.ts';
import { readBackups } from '../../state/backup_rows.ts';
import { migrationRows, type MigrationRow, type Proof } from '../rows.ts';
import { listHistories, maxPageKeys } from '../source.ts';
import { refuseState } from '../start_plan.ts';
import { CopyChecker } from './copies.ts';
import { emptyProof, withHistories } from './digest.ts';
import { endBatch } from './free_keys.ts';
import { requireArchived, requireNoProcess, requireQuiet, type DiskWork } from './guards.ts';
import { diskBuckets, diskStore, diskUsers, readDiskBuckets } from './rows.ts';
import type { DiskSource, SeenDisk } from './source.ts';

const readsAtOnce = 8;
const maxNamedLosses = 10;

export interface FreeOptions {
  /** Whether the operator does without what would be lost. For the system folder, that is what was not imported of the users. */
  readonly acceptsLosses?: boolean | undefined;
}

export interface FreeWork extends DiskWork {
  /** Database of the users. */
  readonly users: EngineContext['state'];
  /** Names what the import of the users has left behind, given its notes. */
  readonly userLosses: (notes: readonly string[]) => Promise<string[]>;
  /** Receives what is being done. */
  readonly say: (text: string) => void;
}

/**
 * Deletes a bucket's folder on MinIO's disks. It can be interrupted and repeated.
 * @throws BackendError InvalidBucketState if a condition doesn't hold
 */
export async function freeBucket(work: FreeWork, bucket: string): Promise<void> {
  const { context, source, signal, say } = work;
  const own = diskBuckets.at(bucket);
  const before = await own.find(context.state);
  if (before === undefined || before.row.stage === 'waiting')
    refuseState(`Bucket ${bucket} has not moved in from MinIO's disks.`);
  if (before.row.stage === 'freed') {
    const [returned] = await returnedFolders(source, [bucket]);
    if (returned !== undefined) refuseState(`${returned}. s3d neither serves nor deletes it.`);
    return;
  }
  const isInPlace = async (): Promise<boolean> => {
    const { disks } = await requireNoProcess(work);
    const names = await Promise.all(disks.map((disk) => disk.call({ name: 'bucketFolders', signal })));
    return names.flat().includes(bucket);
  };

  let { usedMs } = before.row;
  if (before.row.stage === 'started') {
    const migration = await migrationRows.at(bucket).find(context.state);
    const proof = await proofOf(context, { bucket, row: migration?.row });
    await endBatch(work, bucket);
    const quiet = await requireQuiet(work);
    usedMs = quiet.usedMs;
    // Our metadata may be restored from before an earlier freeing. Then there is nothing to compare.
    if (!(await source.marks(bucket)).isSetAside || (await isInPlace())) {
      say("checking MinIO's files");
      await mapConcurrently(quiet.disks, quiet.disks.length, (disk) =>
        disk.call({ name: 'checkBucket', signal }, bucket),
      );
      await checkBucket(work, { bucket, proof });
    }
    await requireArchived(work);
    await requireQuiet(work, usedMs);
    const freeing = { ...before.row, stage: 'freeing', usedMs } as const;
    await commit(context, async () => {
      const now = await migrationRows.at(bucket).find(context.state);
      if (now?.row.id !== migration?.row.id) refuseState(`Bucket ${bucket} is being migrated again.`);
      return {
        conditions: [migrationRows.at(bucket).unchanged(now)],
        operations: [own.put(freeing)],
        freesSpace: true,
        result: undefined,
      };
    });
  }
  const { disks } = await ((await isInPlace()) ? requireQuiet(work, usedMs) : requireNoProcess(work));
  for (const disk of disks) await disk.call({ name: 'setAside', signal }, bucket);
  say("deleting MinIO's files");
  await mapConcurrently(disks, disks.length, (disk) => disk.call({ name: 'emptyBucket', signal }, bucket));
  await own.write(context.state, { ...before.row, stage: 'freed', usedMs });
}

/** Deletes MinIO's users, settings and unfinished uploads, when no bucket is left. */
export async function freeSystem(work: FreeWork, { acceptsLosses = false }: FreeOptions = {}): Promise<void> {
  const { context, source, signal, say } = work;
  const store =
    (await diskStore.read(context.state)) ?? refuseState("Nothing has moved in from MinIO's disks.");
  const left = (await readDiskBuckets(context.state)).find(({ stage }) => stage !== 'freed');
  if (left !== undefined) refuseState(`Bucket ${left.bucket} is not freed yet.`);
  // An interrupted removal has changed the times of the folders itself.
  const { disks, usedMs } = await (store.isFreed ? requireNoProcess(work) : requireQuiet(work));
  for (const disk of disks)
    for (const name of await disk.call({ name: 'bucketFolders', signal }))
      if (!(await source.isSpareFolder(name)))
        refuseState(`${disk.text}/${name} may be a bucket of MinIO that has not moved in. Move it away.`);
  if (!store.isFreed) {
    if (!acceptsLosses) await requireImportedUsers(work);
    await diskStore.write(context.state, { ...store, usedMs, isFreed: true });
  }
  say("deleting MinIO's system folder");
  for (const name of ['checkSystem', 'removeFormat', 'removeSystem'] as const)
    for (const disk of disks) await disk.call({ name, signal });
}

async function requireImportedUsers({ users, userLosses }: FreeWork): Promise<void> {
  const remedy = "To do without them, run 's3d admin migrate free -all -accept-losses'.";
  const imported = await diskUsers.read(users);
  if (imported === undefined || imported.failure !== undefined)
    refuseState(`MinIO's users were not imported. ${remedy}`);
  const losses = await userLosses(imported.notes);
  if (losses.length === 0) return;
  const named =
    losses.slice(0, maxNamedLosses).join(', ') + (losses.length > maxNamedLosses ? ' and more' : '');
  refuseState(`These were not imported: ${named}. 's3d admin migrate report' says why. ${remedy}`);
}

async function proofOf(
  { state }: EngineContext,
  { bucket, row }: { readonly bucket: string; readonly row: MigrationRow | undefined },
): Promise<Proof> {
  if (row?.remote !== disksRemote || row.phase !== 'finished')
    refuseState(`The migration of bucket ${bucket} is not finished; see 's3d admin migrate status'.`);
  if (row.problems > 0)
    refuseState(`Bucket ${bucket} was finished with losses, which only MinIO's files have.`);
  const { proof } = row;
  if (proof?.finishedMs === undefined)
    refuseState(`An earlier release has verified bucket ${bucket}. ${again(bucket)}`);
  const backup = (await readBackups(state)).at(-1);
  if (backup !== undefined && backup.createdMs <= proof.finishedMs)
    refuseState(
      `The last backup of the metadata is from before bucket ${bucket} was finished, so a restore would need MinIO's files. Make a backup first.`,
    );
  return proof;
}

/** Compares MinIO's files with the verification, and checks the copies of all keys that they still have. */
async function checkBucket(
  work: FreeWork,
  { bucket, proof }: { readonly bucket: string; readonly proof: Proof },
): Promise<void> {
  const { source, signal, say } = work;
  const checker = new CopyChecker(work, bucket);
  let found = emptyProof(0);
  let count = 0;
  const ofMinio = await source.bucket(bucket).catch((error: unknown) => {
    if (!(error instanceof RemoteError)) throw error;
    refuseState(
      `MinIO's files of bucket ${bucket} can't be compared with the verification: ${error.message}. If its disks are lost for good, remove the bucket's folder and .minio.sys by hand.`,
    );
  });
  const listing = listHistories({ bucket: ofMinio, signal }, { maxKeys: maxPageKeys, withShards: true });
  for await (const { histories } of listing) {
    say(`reading the copies, ${count} so far`);
    await mapConcurrently(histories, readsAtOnce, async ({ key, versions }) => {
      if (!versions.every(({ shards }) => shards?.isReadable === true))
        refuseState(`Bucket ${bucket} has something that can't be read: ${JSON.stringify(key)}.`);
      const fault = await checker.faultOf(key);
      if (fault !== undefined) refuseState(fault.message);
    });
    found = withHistories(found, histories);
    count += histories.length;
  }
  const [now = found.digest, then] =
    proof.sum === undefined ? [found.digest, proof.digest] : [found.sum, proof.sum];
  if (!bytesEqual(now, then))
    refuseState(`Bucket ${bucket} has changed on MinIO's disks since it was verified. ${again(bucket)}`);
}

/** Returns whether MinIO has made a new system folder since the removal of the old one began. */
export function hasRunAgain({ usedMs }: { readonly usedMs: number }, seen: readonly SeenDisk[]): boolean {
  return seen.some(({ state }) => state?.place !== undefined && state.usedMs > usedMs);
}

/** Returns a line for each of these freed buckets whose folder a disk has again. */
export async function returnedFolders(source: DiskSource, buckets: readonly string[]): Promise<string[]> {
  const folders = buckets.length === 0 ? undefined : await source.bucketFolders();
  return buckets
    .flatMap((bucket) => folders?.get(bucket) ?? [])
    .map(
      (path) =>
        `${path} is there although the bucket was freed, because its disk was away or MinIO has made it again`,
    );
}

function again(bucket: string): string {
  return `Migrate it again with 's3d admin migrate start ${disksRemote} -bucket ${bucket} -continue', which can bring back what was deleted here.`;
}
