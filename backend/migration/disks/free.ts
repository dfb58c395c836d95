/** Decides whether MinIO's files may be deleted, and deletes them. docs/internals/deletion.md has the conditions. */
import { basename } from 'node:path';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { ObjectCache } from '../../content/cache/object_cache.ts';
import { commit } from '../../engine/commit.ts';
import type { EngineContext } from '../../engine/context.ts';
import { getObject } from '../../engine/objects/get_object.ts';
import { findBucket } from '../../engine/read_bucket.ts';
import { orderedPrefix } from '../../engine/rows/row_keys.ts';
import { disksRemote } from '../../remotes/remote.ts';
import { asStore, findLocal, versionsIn, type KeyVersion } from '../../replication/local_versions.ts';
import { readBackups } from '../../state/backup_rows.ts';
import { scanPages } from '../../state/state_rows.ts';
import { migrationRows, type MigrationRow, type Proof } from '../rows.ts';
import { listHistories, maxPageKeys } from '../source.ts';
import { refuseState } from '../start_plan.ts';
import { isHanging, lastUseMs, runningMinio } from './activity.ts';
import { emptyDigest, withHistories } from './digest.ts';
import {
  bucketFolders,
  checkBucketFolder,
  emptyBucketFolder,
  formattedDisks,
  freedBuckets,
  isInPlace,
  isSpareFolder,
  removeSystemFolders,
  returnedFolders,
  setAside,
} from './folders.ts';
import { diskBuckets, diskStore, diskUsers, readDiskBuckets } from './rows.ts';
import type { DiskSource } from './source.ts';

/** An idle MinIO writes to its disks at least once in this time. */
const quietMs = 120_000;
const readsAtOnce = 8;
const maxNamedLosses = 10;

export interface FreeOptions {
  /** Whether the system folder goes even with users, keys, groups or policies that were not imported. */
  readonly acceptsLosses?: boolean | undefined;
}

export interface FreeWork {
  readonly context: EngineContext;
  readonly source: DiskSource;
  /** Database of the users. */
  readonly users: EngineContext['state'];
  /** Names what the import of the users has left behind, given its notes. */
  readonly userLosses: (notes: readonly string[]) => Promise<string[]>;
  readonly signal: AbortSignal;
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
    const [returned] = await returnedFolders(source.paths, [bucket]);
    if (returned !== undefined) refuseState(`${returned}. s3d neither serves nor deletes it.`);
    return;
  }
  const { paths: disks } = await source.open();

  let { usedMs } = before.row;
  if (before.row.stage === 'started') {
    const migration = await migrationRows.at(bucket).find(context.state);
    const proof = await proofOf(context, { bucket, row: migration?.row });
    usedMs = await requireQuiet(work);
    // Our metadata may be restored from before an earlier freeing. Then there is nothing to compare.
    if (!(await freedBuckets(disks)).has(bucket) || (await isInPlace(disks, bucket))) {
      await checkSource(work, { bucket, proof, disks });
      await checkCopies(work, { bucket, bucketId: migration?.row.bucketId });
    }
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
  if (await isInPlace(disks, bucket)) {
    await requireQuiet(work, usedMs);
    for (const disk of disks) await setAside(disk, bucket);
  }
  say("deleting MinIO's files");
  await mapConcurrently(disks, disks.length, (disk) => emptyBucketFolder(disk, bucket, signal));
  await own.write(context.state, { ...before.row, stage: 'freed', usedMs });
}

/** Deletes MinIO's users, settings and unfinished uploads, when no bucket is left. */
export async function freeSystem(work: FreeWork, { acceptsLosses = false }: FreeOptions = {}): Promise<void> {
  const { context, source, signal, say } = work;
  const store =
    (await diskStore.read(context.state)) ?? refuseState("Nothing has moved in from MinIO's disks.");
  const left = (await readDiskBuckets(context.state)).find(({ stage }) => stage !== 'freed');
  if (left !== undefined) refuseState(`Bucket ${left.bucket} is not freed yet.`);
  const disks = await formattedDisks(source.paths);
  for (const folder of await bucketFolders(disks))
    if (!(await isSpareFolder(context.state, { disks, name: basename(folder) })))
      refuseState(`${folder} may be a bucket of MinIO that has not moved in. Move it away.`);
  // An interrupted removal has changed the times of the folders itself.
  await (store.isFreed ? requireNoProcess(work) : requireQuiet(work));
  if (!store.isFreed) {
    if (!acceptsLosses) await requireImportedUsers(work);
    await diskStore.write(context.state, { ...store, isFreed: true });
  }
  say("deleting MinIO's system folder");
  await removeSystemFolders(disks, signal);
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

async function checkSource(
  { source, signal, say }: FreeWork,
  {
    bucket,
    proof,
    disks,
  }: { readonly bucket: string; readonly proof: Proof; readonly disks: readonly string[] },
): Promise<void> {
  say("checking MinIO's files");
  await mapConcurrently(disks, disks.length, (disk) => checkBucketFolder(disk, bucket, signal));
  // A listing may have no entry for what it can't read.
  const { unreadable } = await (await source.open()).survey({ buckets: [bucket], signal });
  const example = unreadable[0]?.examples[0];
  if (example !== undefined)
    refuseState(`Bucket ${bucket} has something that can't be read: ${example.message}`);
  let digest = emptyDigest();
  const listing = listHistories({ bucket: await source.bucket(bucket), signal }, { maxKeys: maxPageKeys });
  for await (const { histories } of listing) digest = withHistories(digest, histories);
  if (!bytesEqual(digest, proof.digest))
    refuseState(`Bucket ${bucket} has changed on MinIO's disks since it was verified. ${again(bucket)}`);
}

/** Reads each imported version to its end, which checks it against our checksums. */
async function checkCopies(
  work: FreeWork,
  { bucket, bucketId }: { readonly bucket: string; readonly bucketId: Uint8Array | undefined },
): Promise<void> {
  const { context, signal, say } = work;
  const here = await findBucket(context, bucket);
  // Its owner has deleted the bucket since the finish.
  if (here === undefined || bucketId === undefined || !bytesEqual(here.row.id, bucketId)) return;
  // A cache would answer for a copy that is damaged.
  const cache = new ObjectCache({}, { logger: context.logger, clock: systemClock });
  const strict = {
    ...work,
    context: { ...context, cache, integrity: { verifyObjects: true, mismatches: 0 } },
  };
  let count = 0;
  const request = { table: 'versions', prefix: orderedPrefix(bucket, ''), limit: 250 } as const;
  for await (const { items } of scanPages(context.state, request)) {
    signal.throwIfAborted();
    say(`reading the copies, ${count} so far`);
    const copies = versionsIn(bucket, items).filter(
      ({ row }) => row.isImported === true && row.deleteMarker !== true,
    );
    await mapConcurrently(copies, readsAtOnce, (copy) => checkCopy(strict, bucket, copy));
    count += copies.length;
  }
}

async function checkCopy(
  { context, signal }: FreeWork,
  bucket: string,
  { key, row }: KeyVersion,
): Promise<void> {
  const name = { bucket, key, versionId: row.versionId };
  const subject = `${JSON.stringify(key)} (version ${row.versionId}) of bucket ${bucket}`;
  if (row.isAtSource === true) refuseState(`${subject} is still read from MinIO's files.`);
  try {
    const { body } = await getObject(context, { ...name, ...asStore, signal });
    for await (const _ of body) signal.throwIfAborted();
  } catch (error) {
    signal.throwIfAborted();
    // A client may have deleted or replaced it meanwhile.
    if ((await findLocal(context, name))?.version.row.isImported !== true) return;
    refuseState(
      `The copy of ${subject} can't be read: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}

/** Returns `lastUseMs`, which must still be `expectedMs` if that is given. */
async function requireQuiet(work: FreeWork, expectedMs?: number): Promise<number> {
  await requireNoProcess(work);
  const usedMs = await lastUseMs(work.source.paths);
  const silent = work.source.paths.find(isHanging);
  if (silent !== undefined) refuseState(`${silent} does not answer, so MinIO may be using it.`);
  if (expectedMs !== undefined && usedMs !== expectedMs)
    refuseState('MinIO has used its disks since they were checked, so its files stay.');
  const leftMs = usedMs + quietMs - work.context.clock();
  if (leftMs > 0)
    refuseState(
      `MinIO has just used its disks, and may still be running. Stop it, and try again in ${Math.ceil(leftMs / 1000)} s.`,
    );
  return usedMs;
}

async function requireNoProcess({ source }: FreeWork): Promise<void> {
  const id = await runningMinio(source.paths);
  if (id !== undefined) refuseState(`MinIO is running on its disks, as process ${id}. Stop it first.`);
}

function again(bucket: string): string {
  return `Migrate it again with 's3d admin migrate start ${disksRemote} -bucket ${bucket} -continue', which can bring back what was deleted here.`;
}
