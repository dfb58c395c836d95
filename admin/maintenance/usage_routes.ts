import { Hono } from 'hono';
import type { Bucket, VersionSummary } from '../../backend/backend.ts';
import { quotaOf } from '../../backend/quotas/quota.ts';
import { given } from '../../base/given.ts';
import { describeBucket } from '../buckets/bucket_routes.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { checkQuery, pageLimit } from '../http/rest_query.ts';
import { readMarker, writeMarker } from './markers.ts';
import type { Maintenance } from './ports.ts';

const versionsPerListing = 1000;
const listingsPerRequest = 10;
/** No further listing is begun after this time. Those of a served directory can be slow. */
const pageMs = 3000;
const authorize = (): void => undefined;

/** Routes that say what buckets hold. */
export function usageRoutes(
  { backend, usages }: AdminOptions,
  { servedBuckets }: Maintenance,
): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();

  app.get('/usage', async (c) => c.json({ buckets: await usages(), served_directories: servedBuckets }));

  app.get('/buckets/:bucket', async (c) => {
    const bucket = await backend.headBucket({ bucket: c.req.param('bucket'), authorize });
    const isServed = servedBuckets.includes(bucket.name);
    const { bytes = 0, versions = 0 } = (await usages()).find((usage) => usage.bucket === bucket.name) ?? {};
    return c.json({
      ...describeBucket(bucket),
      ...describeSettings(bucket),
      serves_directory: isServed,
      usage: isServed ? null : { bytes, versions },
    });
  });

  app.get('/buckets/:bucket/usage', async (c) => {
    checkQuery(c, ['prefix', 'marker', 'max_versions']);
    const bucket = c.req.param('bucket');
    const prefix = c.req.query('prefix') ?? '';
    c.set('subject', { prefix });
    const folders = new Map<string, FolderUsage>();
    let left = pageLimit(c, { name: 'max_versions', max: versionsPerListing * listingsPerRequest });
    let { key: keyMarker, id: versionIdMarker } = readMarker(c.req.query('marker'));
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
    return c.json({
      folders: [...folders.values()],
      next_marker: writeMarker({ key: keyMarker, id: versionIdMarker }),
    });
  });
  return app;
}

function describeSettings({ settings, region, public: isPublic }: Bucket): object {
  const quota = settings.get('quota');
  const { maxBytes, maxObjects } = quota === undefined ? {} : quotaOf(quota);
  return {
    region,
    public: isPublic,
    versioning: settings.get('versioning') ?? null,
    settings: [...settings.keys()].sort(),
    max_bytes: maxBytes ?? null,
    max_objects: maxObjects ?? null,
  };
}

interface FolderUsage {
  readonly prefix: string;
  objects: number;
  bytes: number;
  old_versions: number;
  old_bytes: number;
  delete_markers: number;
}

/** Counts a version for the folder below the prefix that it is in, or else for the prefix itself. */
function count(
  folders: Map<string, FolderUsage>,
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
