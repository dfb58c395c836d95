import type { UploadRequest } from '../../backend.ts';
import { commit } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { checkKey } from '../object_keys.ts';
import { endUpload, readUpload, uploadUnchanged } from './find_upload.ts';

/** Parts that keep arriving must not hold up an abort. After this many attempts, it leaves their count to the usage worker. */
const countingRounds = 8;

/**
 * Aborts an upload. Abort and Complete both delete the upload's row on condition that it exists, so only one can
 * succeed.
 */
export async function abortMultipartUpload(context: EngineContext, request: UploadRequest): Promise<void> {
  checkKey(request.key);
  await commit(context, async (round) => {
    const target = await readUpload(context, request);
    const conditions = uploadUnchanged(target);
    const changes = round < countingRounds ? [{ uploadKey: target.upload.key }] : [];
    return { conditions, operations: endUpload(target), changes, freesSpace: true, result: undefined };
  });
  context.wakeGarbage();
}
