/** Records what a store serves, so that MinIO and s3d can be compared. */
import { hash } from 'node:crypto';
import { compareKeys } from '../../../backend/migration/source.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { PlainClient } from './plain_client.ts';

/** The key of `fillMinio` that MinIO's listing may hide. */
export const hidden = { bucket: 'plain', key: 'large/hidden' };
const keptHeader =
  /^(?:etag|last-modified|content-(?:type|language|disposition)|cache-control|x-amz-(?:meta-|tagging-count|object-lock-))/;

/** Returns all versions with their IDs, times, ETags, headers and bytes. */
export async function served(client: PlainClient, buckets: readonly string[]): Promise<unknown[]> {
  const all = [];
  for (const bucket of buckets) {
    const versions = (await client.list(bucket))
      .filter(({ key }) => key !== hidden.key)
      .sort((a, b) => compareKeys(a.key, b.key) || compareKeys(a.id, b.id));
    const read = await mapConcurrently(versions, 8, async (version) => {
      if (version.etag === '') return version;
      const { headers, body } = await client.ok('GET', {
        bucket,
        key: version.key,
        query: { versionId: version.id },
      });
      const kept = Object.entries(headers).filter(([name]) => keptHeader.test(name));
      const until = headers['x-amz-object-lock-retain-until-date'];
      return {
        ...version,
        headers: {
          ...Object.fromEntries(kept),
          'x-amz-object-lock-retain-until-date': until && Date.parse(String(until)),
        },
        digest: hash('sha1', body),
      };
    });
    all.push({ bucket, read });
  }
  return all;
}
