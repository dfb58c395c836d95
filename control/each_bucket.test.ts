import { expect, it } from 'vitest';
import type { ListBucketsRequest } from '../backend/backend.ts';
import { eachBucket } from './each_bucket.ts';

it('lists the buckets of all pages, from the given start', async () => {
  const owner = { id: '1', displayName: '' };
  const listBuckets = async ({ startAfter = '' }: ListBucketsRequest) => {
    const name = `${startAfter}a`;
    const buckets = [{ name, owner, createdMs: 0, region: '', public: false }];
    return name.length < 3 ? { buckets, next: name } : { buckets };
  };
  const all = eachBucket({ listBuckets }, { owner, maxBuckets: 1, startAfter: 'b' });
  expect(await Array.fromAsync(all, ({ name }) => name)).toEqual(['ba', 'baa']);
});
