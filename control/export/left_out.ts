import { isAbsent, RequestError } from '../../s3/client/errors.ts';
import type { BucketClient } from '../../s3/client/bucket_client.ts';
import { settingsInOrder } from '../../s3/settings/table.ts';

/** In the order in which an archive names them. */
const settings = settingsInOrder(
  ['policy', 'acl', 'public-access-block', 'ownership', 'encryption', 'object-lock', 'versioning'],
  ['lifecycle', 'replication', 'cors', 'website', 'notification', 'logging', 'tagging'],
);

/** Bucket features that an archive omits, each with a pattern that matches its document if it is in use. */
const probes = [
  ...settings.flatMap((of) =>
    'subresource' in of && 'leftOut' in of.export ? [{ ...of.export, subresource: of.subresource }] : [],
  ),
  { leftOut: 'unfinished uploads', subresource: 'uploads', inUse: /<Upload>/ },
];

/** These are named without a look, because it would take a request for each version, or S3 has none for it. */
const always = [
  'ACLs and owners of objects',
  'checksums',
  ...settings.flatMap((of) => (!('subresource' in of) && 'leftOut' in of.export ? [of.export.leftOut] : [])),
];

/** Returns the names of what the bucket has and its archive will lack. What can't be read is named with "perhaps". */
export async function leftOutOf(client: BucketClient): Promise<string[]> {
  const found = await Promise.all(
    probes.map(async ({ leftOut: name, subresource, inUse }) => {
      try {
        const { text } = await client.send({ method: 'GET', query: { [subresource]: '' } });
        return inUse.test(text) ? [name] : [];
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        return isAbsent(error) ? [] : [`perhaps ${name}`];
      }
    }),
  );
  return [...found.flat(), ...always];
}
