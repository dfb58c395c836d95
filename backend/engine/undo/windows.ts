/** Changes the undo windows of present and deleted buckets. */
import { given } from '../../../base/given.ts';
import type { Batch } from '../../../s3db/database.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { bucketUnchanged, findBucket } from '../read_bucket.ts';
import { encodeBucket, type BucketRow, type UndoWindow } from '../rows/bucket_row.ts';
import { deletedBuckets, emptyLog, undoJobs, undoLogs, type UndoJob } from '../rows/undo_rows.ts';
import { hasWindow } from '../versions/keeping.ts';

const nothing = { conditions: [], operations: [], result: undefined };
/** A shorter window is how an operator frees the space. */
const anyway = { freesSpace: true, result: undefined };

export function changeWindow(
  context: EngineContext,
  name: string,
  change: (undo: UndoWindow | undefined, nowMs: number) => UndoWindow,
): Promise<void> {
  return commit(context, async () => {
    const bucket = await findBucket(context, name);
    if (bucket === undefined) return nothing;
    const row = { ...bucket.row, undo: change(bucket.row.undo, Math.floor(context.clock())) };
    const { conditions, operations } = await revise(context, row);
    return {
      conditions: [bucketUnchanged(bucket), ...conditions],
      operations: [
        { type: 'put', table: 'buckets', key: bucket.key, value: encodeBucket(row) },
        ...operations,
      ],
      ...anyway,
    };
  });
}

/** @throws BackendError NoSuchBucket */
export async function setWindowOfDeleted(
  context: EngineContext,
  name: string,
  windowMs: number | undefined,
): Promise<void> {
  const keys = await Array.fromAsync(deletedBuckets(name).scan(context.state), ({ key }) => key);
  if (keys.length === 0) refuse('NoSuchBucket', `No deleted bucket ${name} is kept.`);
  for (const key of keys) {
    await commit(context, async () => {
      const rows = deletedBuckets().withKey(key);
      const found = await rows.find(context.state);
      if (found === undefined) return nothing;
      const undo = { sinceMs: found.row.bucket.undo?.sinceMs ?? 0, ...given({ windowMs }) };
      const bucket = { ...found.row.bucket, undo };
      const { conditions, operations } = await revise(context, bucket);
      return {
        conditions: [rows.unchanged(found), ...conditions],
        operations: [rows.put({ ...found.row, bucket }), ...operations],
        ...anyway,
      };
    });
  }
}

/** Returns the rows that make a running expiry stop, and read the bucket's new window. */
async function revise({ state }: EngineContext, bucket: BucketRow): Promise<Batch> {
  const rows = undoLogs.at(bucket.id);
  const log = await rows.find(state);
  if (!hasWindow(bucket)) refuseIfRunning(await undoJobs.at(bucket.id).read(state));
  const before = log?.row ?? emptyLog;
  return {
    conditions: [rows.unchanged(log)],
    operations: [rows.put({ ...before, revision: before.revision + 1 })],
  };
}

export function refuseIfRunning(job: UndoJob | undefined): void {
  if (job?.state !== 'running') return;
  refuse(
    'OperationAborted',
    `An undo of this bucket is still running. Wait for it, or stop it with 's3d admin undo cancel ${job.bucket}'.`,
  );
}
