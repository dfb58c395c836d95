/** Tells all gateways which old uploads clients still work on, so that these don't count as stale. */
import { essential } from '../../../s3db/database.ts';
import type { UploadRequest } from '../../backend.ts';
import type { MakingTime } from '../../lifecycle/due.ts';
import { integer, optional } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';
import type { EngineContext } from '../context.ts';
import { checkKey } from '../object_keys.ts';
import { storedAt } from '../store_time.ts';
import { findUpload } from './find_upload.ts';

const maxRenewMs = 600_000;

/** By the upload's ID: the time at which a request last worked on it. */
export const uploadActivity = defineRow<MakingTime>({
  key: 'engine:upload-active:',
  kind: 'activity of an upload',
  version: 1,
  fields: { mtimeMs: integer, storedMs: optional(integer) },
});

/** Returns the age by the wall clock and by the store's time. The second is 0 while that time isn't known. */
export function agesOf(
  { clock, state }: EngineContext,
  { mtimeMs, storedMs = mtimeMs }: MakingTime,
): number[] {
  return [clock() - mtimeMs, (state.timeMs() ?? storedMs) - storedMs];
}

/** Runs a request that writes a part or completes the upload. Most uploads end before they need a row. */
export async function whileActive<Result>(
  context: EngineContext,
  request: UploadRequest,
  work: () => Promise<Result>,
): Promise<Result> {
  if (!context.dialect().staleUploads) return work();
  checkKey(request.key);
  const { upload, uploadId } = await findUpload(context, request);
  if (upload === undefined) return work();
  const row = uploadActivity.at(uploadId);
  const renewMs = Math.min(context.staleUploadMs / 4, maxRenewMs);
  const isOld = (time: MakingTime | undefined): boolean =>
    time === undefined || Math.max(...agesOf(context, time)) >= renewMs;
  const renew = async (): Promise<void> => {
    const mtimeMs = Math.floor(context.clock());
    await context.state.batch({
      conditions: [essential],
      operations: [row.put({ mtimeMs, ...storedAt(context, mtimeMs) })],
    });
  };
  if (isOld({ ...upload.row, mtimeMs: upload.row.initiatedMs }) && isOld(await row.read(context.state)))
    await renew();
  const timer = setInterval(() => {
    renew().catch((error: unknown) =>
      context.logger.warn({ err: error }, 'could not record that an upload is in use; will retry'),
    );
  }, renewMs).unref();
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}
