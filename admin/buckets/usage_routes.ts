import type { Hono } from 'hono';
import type { VersionSummary } from '../../backend/backend.ts';
import { noUsage } from '../../backend/state/usage_rows.ts';
import { given } from '../../base/given.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { usage as api, type FolderCounts } from './api.ts';
import { describeBucket } from './bucket_routes.ts';
import { readMarker, writeMarker } from './markers.ts';
import { describeLimits, describeUploads } from './quota_routes.ts';

const versionsPerListing = 1000;
/** No further listing is begun after this time. Those of a served directory can be slow. */
const pageMs = 3000;
const authorize = (): void => undefined;

/** Routes that say what buckets hold. */
export function usageRoutes({ backend, usages, maintenance }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (maintenance === undefined) return router;
  const { servedBuckets } = maintenance;

  router.serve('GET /usage', async () => ({
    buckets: (await usages()).map((usage) => ({
      bucket: usage.bucket,
      bytes: usage.bytes,
      versions: usage.versions,
      ...describeUploads(usage),
    })),
    served_directories: servedBuckets,
  }));

  router.serve('GET /buckets/{bucket}', async ({ path }) => {
    const bucket = await backend.headBucket({ ...path, authorize });
    const isServed = servedBuckets.includes(bucket.name);
    const usage = (await usages()).find((one) => one.bucket === bucket.name) ?? noUsage;
    return {
      ...describeBucket(bucket),
      region: bucket.region,
      public: bucket.public,
      versioning: bucket.settings.get('versioning') ?? null,
      settings: [...bucket.settings.keys()].filter((name) => name !== 'watch').sort(),
      ...describeLimits(bucket),
      serves_directory: isServed,
      usage: isServed ? null : { bytes: usage.bytes, versions: usage.versions },
      ...describeUploads(usage),
    };
  });

  router.serve('GET /buckets/{bucket}/usage', async ({ path: { bucket }, query }, c) => {
    const { prefix } = query;
    c.set('subject', { prefix });
    const folders = new Map<string, FolderCounts>();
    let left = query.max_versions;
    let { key: keyMarker, id: versionIdMarker } = readMarker(query.marker);
    const endMs = performance.now() + pageMs;
    do {
      const maxKeys = Math.min(left, versionsPerListing);
      const page = await backend.listObjectVersions({
        bucket,
        authorize,
        prefix,
        maxKeys,
        ...given({ keyMarker, versionIdMarker }),
      });
      for (const version of page.versions) count(folders, { version, prefix });
      keyMarker = page.nextKeyMarker;
      versionIdMarker = page.nextVersionIdMarker;
      left -= maxKeys;
    } while (keyMarker !== undefined && left > 0 && performance.now() < endMs);
    return {
      folders: [...folders.values()],
      next_marker: writeMarker({ key: keyMarker, id: versionIdMarker }),
    };
  });
  return router;
}

/** Counts a version for the folder below the prefix that it is in, or else for the prefix itself. */
function count(
  folders: Map<string, FolderCounts>,
  { version, prefix }: { readonly version: VersionSummary; readonly prefix: string },
): void {
  const slash = version.key.indexOf('/', prefix.length);
  const name = slash < 0 ? prefix : version.key.slice(0, slash + 1);
  const usage = folders.get(name) ?? {
    prefix: name,
    objects: 0,
    bytes: 0,
    old_versions: 0,
    old_bytes: 0,
    delete_markers: 0,
  };
  folders.set(name, usage);
  if (version.deleteMarker) usage.delete_markers += 1;
  else {
    usage[version.isLatest ? 'objects' : 'old_versions'] += 1;
    usage[version.isLatest ? 'bytes' : 'old_bytes'] += version.sizeBytes;
  }
}
