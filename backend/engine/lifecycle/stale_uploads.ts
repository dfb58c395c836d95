/** Uploads that nobody finishes. MinIO aborts them without a rule, and its clients rely on that. */
import { essential, type Batch } from '../../../s3db/database.ts';
import type { MakingTime } from '../../lifecycle/due.ts';
import { removeAllUnchanged, scanPages, tryBatch, type Row } from '../../state/state_rows.ts';
import { observed } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { findBucket } from '../read_bucket.ts';
import { keyOfOrdered, uploadIdOfKey } from '../rows/row_keys.ts';
import { decodeUpload } from '../rows/upload_rows.ts';
import { endUpload, uploadUnchanged } from '../uploads/find_upload.ts';
import { readAllParts } from '../uploads/read_parts.ts';
import { agesOf, uploadActivity } from '../uploads/upload_activity.ts';

const rowsPerPage = 100;

interface StaleUpload {
  readonly bucket: string;
  readonly key: string;
  readonly sizeBytes: number;
  /** Aborts the upload, unless a request has begun to work on it since. */
  readonly abort: Batch & { readonly uploadKey: Uint8Array };
}

/**
 * Lists the stale uploads of all buckets, in either dialect. It changes nothing.
 * @param keep is asked between steps whether to go on
 */
export async function* staleUploads(
  context: EngineContext,
  keep = (): Promise<boolean> => Promise.resolve(true),
): AsyncGenerator<StaleUpload> {
  for await (const { items } of scanPages(context.state, {
    table: 'multipart',
    prefix: new Uint8Array(0),
    limit: rowsPerPage,
  })) {
    for (const item of items) {
      if (!(await keep())) return;
      const stale = await asStale(context, item);
      if (stale !== undefined) yield stale;
    }
  }
}

export async function abortStaleUploads(context: EngineContext, keep: () => Promise<boolean>): Promise<void> {
  const { state } = context;
  for await (const { abort, ...upload } of staleUploads(context, keep)) {
    if (!context.dialect().staleUploads) return;
    const more = await observed(context, [{ uploadKey: abort.uploadKey }]);
    const conditions = [...abort.conditions, ...more.conditions];
    if (!(await tryBatch(state, { conditions, operations: [...abort.operations, ...more.operations] })))
      continue;
    context.logger.info(upload, 'aborted an upload that nobody has finished');
    context.wakeGarbage();
  }
  for await (const { items } of scanPages(state, {
    table: 'state',
    prefix: uploadActivity.key,
    limit: rowsPerPage,
  })) {
    if (!(await keep())) return;
    const ended = items.filter(({ value }) => isLongAgo(context, uploadActivity.decode(value)));
    if (ended.length > 0) await removeAllUnchanged(state, ended);
  }
}

function isLongAgo(context: EngineContext, time: MakingTime): boolean {
  return Math.min(...agesOf(context, time)) > context.staleUploadMs;
}

async function asStale(
  context: EngineContext,
  { key: rowKey, value }: Row,
): Promise<StaleUpload | undefined> {
  const row = decodeUpload(value);
  if (row.isForeign === true || !isLongAgo(context, { ...row, mtimeMs: row.initiatedMs })) return undefined;
  const name = Buffer.from(rowKey.subarray(0, rowKey.indexOf(0))).toString();
  const key = keyOfOrdered(name, rowKey);
  const bucket = await findBucket(context, name);
  if (bucket === undefined) return undefined;
  const hasRule = context.lifecycleRules
    .of(bucket.row)
    .some(
      ({ enabled, abortDays, filter }) =>
        enabled && abortDays !== undefined && key.startsWith(filter.prefix ?? ''),
    );
  if (hasRule) return undefined;
  const uploadId = uploadIdOfKey(rowKey);
  const activity = uploadActivity.at(uploadId);
  const active = await activity.find(context.state);
  if (active !== undefined && !isLongAgo(context, active.row)) return undefined;
  // The row of activity is renewed only now and then, and not in the dialect `aws`.
  const parts = [...(await readAllParts(context, uploadId)).values()];
  if (parts.some((part) => context.clock() - part.row.mtimeMs <= context.staleUploadMs)) return undefined;
  const target = { bucket, uploadId, upload: { key: rowKey, bytes: value, row } };
  return {
    bucket: name,
    key,
    sizeBytes: parts.reduce((sum, part) => sum + part.row.sizeBytes, 0),
    abort: {
      conditions: [...uploadUnchanged(target), activity.unchanged(active), essential],
      operations: endUpload(target),
      uploadKey: rowKey,
    },
  };
}
