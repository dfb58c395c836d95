import { isBucketName } from '../../backend/engine/buckets/bucket_names.ts';
import { UsageError } from '../../server/errors.ts';
import type { Given } from './given.ts';

/** The actions that everybody may take on a bucket and on its objects. */
interface Rights {
  readonly bucket: readonly string[];
  readonly objects: readonly string[];
}

export interface DefaultBucket {
  readonly name: string;
  readonly rights: readonly Rights[];
}

const download = { bucket: ['GetBucketLocation', 'ListBucket'], objects: ['GetObject'] };
const upload = {
  bucket: ['GetBucketLocation', 'ListBucketMultipartUploads'],
  objects: ['AbortMultipartUpload', 'DeleteObject', 'ListMultipartUploadParts', 'PutObject'],
};

/** The words of `mc anonymous set`, with the rights that it gives. */
export const anonymousRights: ReadonlyMap<string, readonly Rights[]> = new Map([
  ['none', []],
  ['private', []],
  ['download', [download]],
  ['upload', [upload]],
  ['public', [download, upload]],
]);

/**
 * Parses a list such as `photos:download,reports`.
 * @throws UsageError
 */
export function parseDefaultBuckets(given: Given | undefined): DefaultBucket[] {
  const items = given?.value.split(/[,;\s]+/).filter((item) => item !== '') ?? [];
  const buckets = items.map((item) => {
    const [name = '', policy = 'none', ...rest] = item.split(':');
    const rights = anonymousRights.get(policy);
    if (isBucketName(name) && rights !== undefined && rest.length === 0) return { name, rights };
    throw new UsageError(
      `${given?.name}: '${item}' is not a bucket's name, with or without one of :${[...anonymousRights.keys()].join(', :')}`,
    );
  });
  const twice = buckets.find(({ name }, at) => buckets.findIndex((other) => other.name === name) < at);
  if (twice !== undefined) throw new UsageError(`${given?.name}: '${twice.name}' is given twice`);
  return buckets;
}

/** Adds a private bucket for each name that the list lacks. */
export function withFolders(buckets: readonly DefaultBucket[], names: readonly string[]): DefaultBucket[] {
  const missing = new Set(names).difference(new Set(buckets.map(({ name }) => name)));
  return [...buckets, ...[...missing].map((name) => ({ name, rights: [] }))];
}

/** Returns a file for `[apply]` that declares the buckets. */
export function declarationText(buckets: readonly DefaultBucket[]): string {
  const declared = buckets.map(
    (one) => [one.name, one.rights.length === 0 ? {} : { policy: policyOf(one) }] as const,
  );
  return JSON.stringify({ buckets: Object.fromEntries(declared) });
}

function policyOf({ name, rights }: DefaultBucket): object {
  const statement = (level: keyof Rights, resource: string): object => ({
    Effect: 'Allow',
    Principal: { AWS: ['*'] },
    Action: [...new Set(rights.flatMap((one) => one[level]))].map((action) => `s3:${action}`),
    Resource: [`arn:aws:s3:::${resource}`],
  });
  return { Version: '2012-10-17', Statement: [statement('bucket', name), statement('objects', `${name}/*`)] };
}
