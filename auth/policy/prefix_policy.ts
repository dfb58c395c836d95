import { PolicyError } from '../errors.ts';

export interface PrefixAccess {
  readonly bucket: string;
  /** A folder. A missing `/` at its end is added, so that `ann` doesn't open `anna/`. Default: the whole bucket. */
  readonly prefix?: string | undefined;
  /**
   * `write` includes `read`, and deleting. It can't delete earlier versions, so versioning still protects them.
   * `upload` can add and replace objects, but not read, list or delete them.
   */
  readonly access: 'read' | 'write' | 'upload';
}

const patternSyntax = /\*|\$\{/;

const read = {
  objects: [
    's3:GetObject',
    's3:GetObjectAttributes',
    's3:GetObjectTagging',
    's3:GetObjectVersion',
    's3:GetObjectVersionAttributes',
    's3:GetObjectVersionTagging',
  ],
  listings: ['s3:ListBucket', 's3:ListBucketVersions'],
};
const write = {
  objects: [
    ...read.objects,
    's3:PutObject',
    's3:PutObjectTagging',
    's3:DeleteObject',
    's3:DeleteObjectTagging',
    's3:AbortMultipartUpload',
    's3:ListMultipartUploadParts',
  ],
  listings: [...read.listings, 's3:ListBucketMultipartUploads'],
};
const upload = {
  objects: ['s3:PutObject', 's3:PutObjectTagging', 's3:AbortMultipartUpload', 's3:ListMultipartUploadParts'],
  listings: [],
};

/**
 * Returns the identity policy that gives access to one bucket or one of its folders. `?` and `$` in the prefix stand
 * for themselves.
 * @throws PolicyError if the bucket is no name, or the prefix begins with a slash or looks like a pattern.
 */
export function prefixPolicy({ bucket, prefix = '', access }: PrefixAccess): string {
  if (!/^[\w.-]{1,255}$/.test(bucket)) {
    throw new PolicyError(`'${bucket.slice(0, 64)}' is not the name of one bucket`);
  }
  if (prefix.startsWith('/')) throw new PolicyError(`a prefix must not begin with '/'; ${fixOf(prefix)}`);
  if (patternSyntax.test(prefix))
    throw new PolicyError(`a prefix is a folder, without * or variables; ${fixOf(prefix)}`);
  const folder = prefix === '' || prefix.endsWith('/') ? prefix : `${prefix}/`;
  const keys = `${folder.replace(/[?$]/g, (character) => `\${${character}}`)}*`;
  const arn = `arn:aws:s3:::${bucket}`;
  const { objects, listings } = { read, write, upload }[access];
  const inFolder = folder === '' ? {} : { Condition: { StringLike: { 's3:prefix': keys } } };
  const statements = [
    { Sid: 'Objects', Effect: 'Allow', Action: objects, Resource: `${arn}/${keys}` },
    { Sid: 'Listings', Effect: 'Allow', Action: listings, Resource: arn, ...inFolder },
    { Sid: 'Location', Effect: 'Allow', Action: 's3:GetBucketLocation', Resource: arn },
  ].filter(({ Action }) => Action.length > 0);
  return JSON.stringify({ Version: '2012-10-17', Statement: statements }, undefined, 2);
}

/** Returns whether these are the actions on objects of the access `write`. */
export function isWriteAccess(actions: readonly string[]): boolean {
  return actions.join() === write.objects.join();
}

function fixOf(prefix: string): string {
  const folder = prefix.slice(0, 1024).replace(/^\/+|(?<![/*])[/*]+$/g, '');
  if (patternSyntax.test(folder)) return 'only a policy document can have a pattern';
  return folder === '' ? 'leave it out to give access to the whole bucket' : `write '${folder}/'`;
}
