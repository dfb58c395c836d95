import type { Backend, BucketPage, ListBucketsRequest } from '../backend/backend.ts';

/** Yields the buckets of all pages. `maxBuckets` is the size of a page. */
export async function* eachBucket(
  backend: Pick<Backend, 'listBuckets'>,
  request: ListBucketsRequest,
): AsyncGenerator<BucketPage['buckets'][number]> {
  for (let from = {}; ;) {
    const { buckets, next } = await backend.listBuckets({ ...request, ...from });
    yield* buckets;
    if (next === undefined) return;
    from = { startAfter: next };
  }
}
