import type { ObjectAclUpdated, UpdateObjectAclRequest } from '../../backend.ts';
import type { EngineContext } from '../context.ts';
import { writeAcl } from '../versions/acl_writes.ts';
import { existingObject } from '../versions/targets.ts';
import { updateVersion } from '../versions/update_version.ts';

/**
 * Sets an object's ACL. This creates no new version: time and ETag stay the same.
 * @throws BackendError NoSuchKey, NoSuchVersion, NoSuchBucket, or what `authorize` and `change` throw
 */
export async function updateObjectAcl(
  context: EngineContext,
  request: UpdateObjectAclRequest,
): Promise<ObjectAclUpdated> {
  return updateVersion(context, {
    ...request,
    change: (bucket, row) => {
      const acl = request.change(bucket, existingObject(request.key, row));
      return writeAcl(row, { acl, bucket, nowMs: context.clock() });
    },
  });
}
