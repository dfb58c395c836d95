import { randomBytes } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import type { Hono } from 'hono';
import { mayBeGrantedAnywhere } from '../../auth/policy/reach.ts';
import type { Backend, Bucket, Owner } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { noUsage } from '../../backend/state/usage_rows.ts';
import { given } from '../../base/given.ts';
import { eachBucket } from '../../control/each_bucket.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { bucketOfMarker, markerAfter } from './bucket_markers.ts';
import { BucketView, type Amounts } from './bucket_view.ts';
import { accountBuckets as api, type AccountBucket } from './buckets_api.ts';

const bucketsPerListing = 1000;
/** No further bucket is examined after this time. */
const pageMs = 3000;
/** Other requests get their turn after this time. */
const turnMs = 10;
/** The counters of this many buckets or more are expensive to read, so they are reused for a while. */
const manyBuckets = 1000;
const reuseMs = 10_000;

/** Routes that tell callers which buckets and prefixes are theirs. */
export function accountBucketRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { backend } = options;
  const sealer = options.console?.sealer ?? new SecretSealer({ clusterSecret: randomBytes(32), randomBytes });
  const router = new Router(api);
  const readAmounts = amountReader(options);

  router.serve('GET /account/buckets', async ({ query }, c) => {
    const after = query.marker === undefined ? undefined : bucketOfMarker(query.marker, sealer);
    const view = new BucketView(c, { ...options, amounts: await readAmounts() });
    const buckets: AccountBucket[] = [];
    const page = {
      buckets,
      may_create: mayBeGrantedAnywhere(c.var.credential, {
        action: 's3:createbucket',
        dialect: c.var.dialect,
      }),
    };
    const endMs = performance.now() + pageMs;
    let pauseMs = 0;
    let last: string | undefined;
    for await (const bucket of allBuckets(backend, { owner: c.var.owner, after })) {
      if (last !== undefined && (buckets.length === query.max_buckets || performance.now() > endMs))
        return { ...page, next_marker: markerAfter(last, sealer) };
      const row = view.listed(bucket);
      if (row !== undefined) buckets.push(row);
      last = bucket.name;
      if (performance.now() > pauseMs) {
        await setImmediate();
        pauseMs = performance.now() + turnMs;
      }
    }
    return { ...page, next_marker: null };
  });

  router.serve('GET /account/buckets/{bucket}', async ({ path }, c) => {
    const bucket = await backend.headBucket({ ...path, authorize: () => undefined });
    const described = new BucketView(c, { ...options, amounts: await readAmounts() }).named(bucket);
    if (described === undefined) throw new BackendError('AccessDenied', 'you have no rights in this bucket');
    return described;
  });
  return router;
}

/** Yields the buckets of all accounts with their settings. */
export async function* allBuckets(
  backend: Backend,
  { owner, after }: { readonly owner: Owner; readonly after: string | undefined },
): AsyncGenerator<Bucket> {
  const request = { owner, ofAllOwners: true, withSettings: true, maxBuckets: bucketsPerListing };
  const buckets = eachBucket(backend, { ...request, ...given({ startAfter: after }) });
  for await (const { settings, ...info } of buckets) if (settings !== undefined) yield { ...info, settings };
}

/** Returns a function that reads the counters of all buckets. */
export function amountReader({ usages }: AdminOptions): () => Promise<Amounts> {
  let kept: { readonly amounts: Amounts; readonly untilMs: number } | undefined;
  return async () => {
    if (kept !== undefined && performance.now() < kept.untilMs) return kept.amounts;
    const amounts = new Map<string, typeof noUsage>();
    // A deleted bucket keeps its empty counters for a while, beside those of a new one with its name.
    for (const usage of await usages()) {
      const before = amounts.get(usage.bucket) ?? noUsage;
      amounts.set(usage.bucket, {
        bytes: before.bytes + usage.bytes,
        versions: before.versions + usage.versions,
        uploadBytes: before.uploadBytes + usage.uploadBytes,
        uploadParts: before.uploadParts + usage.uploadParts,
      });
    }
    kept = amounts.size < manyBuckets ? undefined : { amounts, untilMs: performance.now() + reuseMs };
    return amounts;
  };
}
