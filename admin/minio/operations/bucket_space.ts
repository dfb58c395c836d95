import { reusedFor } from '../../../base/async/reused_for.ts';
import type { BucketSpace } from '../../../s3/exchange.ts';
import { describeDisks } from '../../cluster/capacity.ts';
import type { AdminOptions } from '../../options.ts';
import { unlessAway } from './unless_away.ts';

/** Every reader of a bucket can ask, so the nodes are asked only this often. */
const keepMs = 2000;
const waitMs = 10_000;

/** Returns the function that measures the space of a bucket. */
export function bucketSpace({ view, maintenance, usages }: AdminOptions): BucketSpace {
  const read = reusedFor(keepMs, () =>
    unlessAway(Promise.all([describeDisks(view, maintenance?.cluster?.code), usages()]), waitMs),
  );
  return async (bucket) => {
    const [disks, all] = (await read()) ?? [];
    if (disks === undefined || all === undefined) return undefined;
    const { usable_bytes: size, usable_free_bytes: free } = disks.capacity;
    const served = disks.directories.find((directory) => directory.bucket === bucket);
    const { size_bytes: sizeBytes, free_bytes: freeBytes } = served ?? { size_bytes: size, free_bytes: free };
    if (sizeBytes === null || freeBytes === null || sizeBytes === 0) return undefined;
    // The files of a served directory aren't counted, so its whole file system stands for them.
    const { bytes = 0, uploadBytes = 0 } = all.find((one) => one.bucket === bucket) ?? {};
    return {
      sizeBytes,
      freeBytes,
      usedBytes: served === undefined ? bytes : sizeBytes - freeBytes,
      uploadBytes,
    };
  };
}
