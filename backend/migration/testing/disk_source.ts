import { readHead } from '../../../s3/client/object_headers.ts';
import type { DiskName, SendToHost } from '../../minio_disks/host_calls.ts';
import { MinioDisks } from '../../minio_disks/minio_disks.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { DiskSource } from '../disks/source.ts';

/** Returns a source that reads on the test's own thread. */
export function sourceOn(names: readonly DiskName[], state: GlobalState, send?: SendToHost): DiskSource {
  return new DiskSource(names, {
    state,
    send,
    open: async () => {
      const disks = await MinioDisks.open(names, { send });
      return {
        listBuckets: () => disks.listBuckets(),
        readSystemObject: (key) => disks.readSystemObject(key),
        listSystemObjects: (prefix) => disks.listSystemObjects(prefix),
        bucket: (name, onDamage) => disks.bucket(name, readHead, onDamage),
      };
    },
  });
}
