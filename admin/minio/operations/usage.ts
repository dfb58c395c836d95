import { eachBucket } from '../../../control/each_bucket.ts';
import type { AdminOptions } from '../../options.ts';

const bucketsPerPage = 10_000;

interface BucketUsage {
  readonly size: number;
  readonly objectsCount: number;
  readonly versionsCount: number;
}

interface DataUsage {
  readonly lastUpdate: string;
  readonly bucketsCount: number;
  readonly objectsCount: number;
  readonly versionsCount: number;
  readonly objectsTotalSize: number;
  readonly bucketsUsageInfo: Readonly<Record<string, BucketUsage>>;
  readonly bucketsSizes: Readonly<Record<string, number>>;
}

/**
 * Returns the answer to `datausageinfo`. s3d counts only versions, so each one counts as an object too.
 * @param reaches whether the buckets of an account count. Default: all do.
 */
export async function dataUsage(
  { backend, usages, maintenance }: AdminOptions,
  reaches: (accountId: string) => boolean = () => true,
): Promise<DataUsage> {
  const known = new Map((await usages()).map((usage) => [usage.bucket, usage]));
  const names: string[] = [];
  const request = { owner: { id: '', displayName: '' }, ofAllOwners: true, maxBuckets: bucketsPerPage };
  for await (const { owner, name } of eachBucket(backend, request)) if (reaches(owner.id)) names.push(name);
  // The usage of a served directory is unknown, which isn't the same as empty.
  const counted = names
    .filter((name) => maintenance?.servedBuckets.includes(name) !== true)
    .map((name) => {
      const { bytes = 0, versions = 0 } = known.get(name) ?? {};
      return [name, { size: bytes, objectsCount: versions, versionsCount: versions }] as const;
    });
  const sum = (field: keyof BucketUsage): number => counted.reduce((all, [, one]) => all + one[field], 0);
  return {
    lastUpdate: new Date().toISOString(),
    bucketsCount: names.length,
    objectsCount: sum('objectsCount'),
    versionsCount: sum('versionsCount'),
    objectsTotalSize: sum('size'),
    bucketsUsageInfo: Object.fromEntries(counted),
    bucketsSizes: Object.fromEntries(counted.map(([name, { size }]) => [name, size])),
  };
}
