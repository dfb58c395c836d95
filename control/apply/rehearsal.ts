import type { Backend, Bucket } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';

type BucketMethods = Pick<Backend, 'createBucket' | 'headBucket' | 'updateBucketSettings'>;

/**
 * Returns methods of a backend that keep changes of buckets in memory. S3's operations run on them with all their checks,
 * and leave the settings in the form in which they would be stored.
 * @param store has the buckets as they are. Undefined for an empty store.
 */
export function rehearsal(
  store: Backend | undefined,
): BucketMethods & { readonly find: (name: string) => Promise<Bucket | undefined> } {
  const buckets = new Map<string, Bucket | undefined>();
  const find = async (bucket: string): Promise<Bucket | undefined> => {
    if (buckets.has(bucket)) return buckets.get(bucket);
    const found = await store?.headBucket({ bucket, authorize: () => undefined }).catch((error: unknown) => {
      if (error instanceof BackendError && error.code === 'NoSuchBucket') return undefined;
      throw error;
    });
    buckets.set(bucket, found);
    return found;
  };
  const headBucket: Backend['headBucket'] = async ({ bucket, authorize }) => {
    const found = await find(bucket);
    if (found === undefined) throw new BackendError('NoSuchBucket', 'The specified bucket does not exist');
    authorize(found);
    return found;
  };
  return {
    find,
    headBucket,
    async createBucket({ bucket: name, owner, region, settings = new Map() }) {
      const bucket = { name, owner, region, settings, createdMs: 0, public: false };
      buckets.set(name, bucket);
      return bucket;
    },
    async updateBucketSettings(request) {
      const bucket = await headBucket(request);
      const settings = new Map<string, string>(bucket.settings);
      for (const [name, text] of Object.entries(request.change(bucket))) {
        if (text === undefined) settings.delete(name);
        else settings.set(name, text);
      }
      buckets.set(bucket.name, { ...bucket, settings: settings as Bucket['settings'] });
    },
  };
}
