/** Moves in from MinIO's disks when a gateway starts. Each step records itself, so that no later start repeats it. */
import type { SignInFacts } from '../../auth/policy/warnings.ts';
import { openMoves } from '../../backend/migration/disks/exposure.ts';
import { ROWS } from '../../backend/migration/rows.ts';
import { diskBuckets, diskStore, diskUsers, readDiskBuckets } from '../../backend/migration/disks/rows.ts';
import type { DiskSource } from '../../backend/migration/disks/source.ts';
import { refuseState } from '../../backend/migration/start_plan.ts';
import { disksRemote, RemoteError } from '../../backend/remotes/remote.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { tryBatch } from '../../backend/state/state_rows.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { Logger } from '../../base/logger.ts';
import { importExport } from '../../iam/minio/import.ts';
import { lostProtections } from '../../iam/minio/stored_config.ts';
import { readStoredUsers } from '../../iam/minio/stored_users.ts';
import type { Directory } from '../../iam/store/directory.ts';
import { UserRefusedError } from '../../iam/store/user_refusals.ts';
import type { S3Caller } from '../apply/s3_calls.ts';
import type { MigrationPorts } from './ports.ts';
import { startBucket } from './start.ts';
import { maxNoteLength, notesToStore } from './user_losses.ts';

const bucketsAtOnce = 8;

export interface MoveIn extends MigrationPorts {
  readonly source: DiskSource;
  readonly state: GlobalState;
  /** Database of the users. */
  readonly users: GlobalState;
  readonly directory: Directory;
  readonly signIn: SignInFacts;
  /** Its account gets the buckets and the users. */
  readonly caller: S3Caller;
  readonly rootUser: string;
  /** The subsystems of MinIO's config that this store has too. */
  readonly carried?: readonly string[];
  /** Whether policies keep their `admin:` actions, for MinIO's admin API. Default: false. */
  readonly withAdmin?: boolean;
  /** Whether keys with well-known secrets are kept. Default: false. */
  readonly allowsExampleKeys?: boolean;
  readonly logger: Logger;
}

/**
 * Does what earlier starts have left to do. It must end before clients are served.
 * @throws at the first start, RemoteError if the disks can't be read, and BackendError InvalidBucketState if MinIO runs
 */
export async function moveIn(work: MoveIn): Promise<void> {
  const { source, state, logger } = work;
  const store = await diskStore.read(state);
  if (store?.isFreed === true) return;
  const usedMs = await source.usedMs();
  let names: string[];
  try {
    names = await source.listBuckets();
  } catch (error) {
    if (store === undefined || !(error instanceof RemoteError)) throw error;
    // What has arrived can be served. The health tells of the disks.
    logger.warn({ err: error }, "MinIO's disks can't be read");
    return;
  }
  // Until the next verification, nothing may assume that all of MinIO's keys have arrived.
  for (const row of await openMoves(state))
    if (row.proof !== undefined && row.proof.sinceMs < usedMs) await ROWS.newLinks(row).write(state, {});
  const running = store === undefined ? await source.runningMinio() : undefined;
  if (running !== undefined) refuseState(`MinIO is running on its disks, ${running}; stop it first`);

  const known = new Map((await readDiskBuckets(state)).map(({ bucket, stage }) => [bucket, stage]));
  const open = names.filter((name) => (known.get(name) ?? 'waiting') === 'waiting');
  await mapConcurrently(open, bucketsAtOnce, async (name) => {
    const isNew = store !== undefined && !known.has(name);
    if (!isNew || !(await source.isSpareFolder(name)))
      await moveBucket(work, { bucket: name, isFirstStart: store === undefined });
  });
  const present = new Set(names);
  for (const [name, stage] of known)
    if (stage === 'waiting' && !present.has(name)) await setWaiting(state, name);
  await moveUsers(work);
  if (store !== undefined) return;
  const notes = await lostProtections(source.system, work.carried).catch((error: unknown) => {
    if (!(error instanceof RemoteError)) throw error;
    return [`MinIO's config can't be read (${error.message}); check by hand whether it has a login provider`];
  });
  await diskStore.replace(state, { from: undefined, to: { usedMs, notes, isFreed: false } });
}

async function moveBucket(
  work: MoveIn,
  { bucket, isFirstStart }: { readonly bucket: string; readonly isFirstStart: boolean },
): Promise<void> {
  const { state, logger } = work;
  const { accountId: id, displayName } = work.caller.credential;
  const request = { remote: disksRemote, owner: { id, displayName }, without: [], isDryRun: false };
  const { obstacles, notes } = await startBucket(bucket, { ...work, ...request }).catch((error: unknown) => {
    // One bucket with damaged files must not keep the others from being served.
    if (!(error instanceof RemoteError) || (error.isTransient && isFirstStart)) throw error;
    return { obstacles: [error.message], notes: [] };
  });
  if (obstacles.length > 0) await setWaiting(state, bucket, obstacles.join('; ').slice(0, maxNoteLength));
  else logger.info({ bucket, notes }, "the bucket moves in from MinIO's disks");
}

/** Without a reason, it forgets the bucket. It does nothing if another gateway has started the bucket meanwhile. */
async function setWaiting(state: GlobalState, bucket: string, reason?: string): Promise<void> {
  const row = diskBuckets.at(bucket);
  const before = await row.find(state);
  if ((before?.row.stage ?? 'waiting') !== 'waiting') return;
  const change =
    reason === undefined ? row.delete() : row.put({ bucket, stage: 'waiting', reason, usedMs: undefined });
  await tryBatch(state, { conditions: [row.unchanged(before)], operations: [change] });
}

/**
 * A failure is final too: once clients were served, a second attempt could undo what an administrator has revoked. An outage
 * is thrown, so that nobody is served before the next attempt.
 */
async function moveUsers(work: MoveIn): Promise<void> {
  const { source, users, directory, signIn, rootUser, logger } = work;
  if ((await diskUsers.read(users)) !== undefined) return;
  let failure: string | undefined;
  let lines: string[] = [];
  try {
    const stored = await readStoredUsers(source.system);
    // Beside LDAP, MinIO gives its own users no rights. Their forgotten keys must not begin to work again.
    const dormant = signIn.hasMinioDirectory === true ? [...stored['users.json']] : [];
    for (const [, one] of dormant) one.status = 'disabled';
    const { user, differences, warnings } = await importExport(stored, {
      ...{ directory, signIn, rootUser, isRootOfConfig: true, overwrite: false, isDryRun: false },
      withAdmin: work.withAdmin,
      allowsExampleKeys: work.allowsExampleKeys,
      actor: { principal: 'the config', action: 'user import' },
      accountId: work.caller.credential.accountId,
    });
    lines = [
      ...differences.map(({ kind, name, reason }) => `${kind} '${name}' ${reason}`),
      ...warnings,
      ...dormant.map(
        ([name]) => `user '${name}' is disabled, because MinIO's own users have no rights beside LDAP`,
      ),
    ];
    logger.info({ users: user.created.length }, "the users on MinIO's disks are imported");
    for (const line of lines) logger.warn({}, `from MinIO: ${line}`);
  } catch (error) {
    const isFinal =
      (error instanceof RemoteError && !error.isTransient) ||
      (error instanceof UserRefusedError && error.code !== 'Busy');
    if (!isFinal) throw error;
    failure = error.message.slice(0, maxNoteLength);
  }
  await diskUsers.replace(users, { from: undefined, to: { failure, notes: notesToStore(lines) } });
}
