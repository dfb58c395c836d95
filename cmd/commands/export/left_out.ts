import { isAbsent, RequestError } from '../../../s3/client/errors.ts';
import type { BucketClient } from '../../../s3/client/bucket_client.ts';

/** Bucket features that an archive omits: the name, the sub-resource, and a pattern that matches if the feature is in use. */
const probes: readonly (readonly [name: string, subresource: string, sign: RegExp])[] = [
  ['bucket policy', 'policy', /Statement/],
  ['bucket ACL', 'acl', /<Grant>[^]*<Grant>|<URI>/],
  ['public access block', 'publicAccessBlock', />true</],
  ['ownership controls', 'ownershipControls', /BucketOwner/],
  ['default encryption', 'encryption', /<SSEAlgorithm>/],
  ['default retention', 'object-lock', /<DefaultRetention>/],
  ['suspension of versioning', 'versioning', /Suspended/],
  ['lifecycle rules', 'lifecycle', /<Rule>/],
  ['replication rules', 'replication', /<Rule>/],
  ['CORS rules', 'cors', /<CORSRule>/],
  ['website', 'website', /<IndexDocument>|<RedirectAllRequestsTo>/],
  ['notifications', 'notification', /<Event>/],
  ['access logging', 'logging', /<TargetBucket>/],
  ['bucket tags', 'tagging', /<Tag>/],
  ['unfinished uploads', 'uploads', /<Upload>/],
];

/** These are named without a look, because it would take a request for each version, or S3 has none for it. */
const always = ['ACLs and owners of objects', 'checksums', 'any quota'];

/** Returns the names of what the bucket has and its archive will lack. What can't be read is named with "perhaps". */
export async function leftOutOf(client: BucketClient): Promise<string[]> {
  const found = await Promise.all(
    probes.map(async ([name, subresource, sign]) => {
      try {
        const { text } = await client.send({ method: 'GET', query: { [subresource]: '' } });
        return sign.test(text) ? [name] : [];
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        return isAbsent(error) ? [] : [`perhaps ${name}`];
      }
    }),
  );
  return [...found.flat(), ...always];
}
