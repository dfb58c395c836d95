/** Tells whether two different refusals are both right, because the request has two faults. */
import { isMinioKey } from '../../../s3/dialect/key_names.ts';
import type { Difference } from './difference.ts';

export const generalErrors =
  /^(?:400 (?:InvalidArgument|InvalidRequest|MalformedXML|XMinioAdminInvalidArgument)|500 InternalError|[45]00)$/;

/** The outcomes of each fault, and what a request with that fault shows. */
const faults: readonly (readonly [outcome: RegExp, evidence: RegExp])[] = [
  [/^403(?: AccessDenied)?$/, /^(?!root)/],
  [/^403 (?:SignatureDoesNotMatch|InvalidAccessKeyId)$/, /^unknown|v2 (?:Put|Delete)ObjectTagging/],
  [/^404 NoSuchBucket$/, /missing|deleted-bucket/],
  [/^40[45](?: NoSuchKey| NoSuchVersion| MethodNotAllowed)?$/, /Object|Copy|if-match/],
  [/^404 NoSuchUpload$/, /uploadId/],
  [/^(?:304|412)/, /if-/],
  [/^416/, /range|partNumber/],
  [/^400 (?:InvalidPart|EntityTooSmall)$/, /Complete|"partNumber":"0"/],
  [/^400 InvalidPartOrder$/, /<PartNumber>3/],
  [/^400 (?:BadDigest|XAmzContentChecksumMismatch)$/, /content-md5|checksum/],
  [/^400 InvalidTag$/, /tagging/],
  [/^400 InvalidStorageClass$/, /storage-class/],
  [/^400 MetadataTooLarge$/, /x{2000}/],
  [/^40[09] (?:IllegalVersioning\w+|InvalidBucketState)$/, /PutBucket/],
  [/^400 InvalidBucketName$/, /CreateBucket/],
  [
    /^400 (?:XMinioInvalid\w+Name|KeyTooLongError)$/,
    /odd-key|Copy|CreateMultipart|\/\/|prefix|marker|start-after/,
  ],
  [/^501/, /encryption|marker|acl|cors|publicAccessBlock|ownershipControls/],
  [
    generalErrors,
    /Copy|Complete|List|-lock|retention|legal-hold|partNumber|"bad"|odd-key|Color|PutBucket|force-delete|bm9uZQ/,
  ],
];

export function hasOddKey({ step: { key } }: Difference): boolean {
  return key !== '' && (!isMinioKey(key.replace(/^\/+/, '')) || key.length > 1024);
}

export function hasTwoFaults(difference: Difference): boolean {
  const { step, world, minio, s3d } = difference;
  // Whether a reader learns that an object is missing is a decision about access.
  if (
    /^(?:Get|Head)Object$/.test(step.operation) &&
    /^403(?: AccessDenied)?,404(?: NoSuchKey)?$/.test([minio, s3d].sort().join()) &&
    !step.bucket.endsWith('missing')
  )
    return false;
  const request = [
    ...[
      step.actor.kind,
      step.signing,
      step.operation,
      step.bucket,
      JSON.stringify([step.query, step.headers]),
      step.body.slice(0, 100),
    ],
    hasOddKey(difference) ? 'odd-key' : '',
    world.buckets.some(({ wasDeleted }) => wasDeleted) ? 'deleted-bucket' : '',
  ].join(' ');
  const [theirs, ours] = [minio, s3d].map((text) =>
    faults.find(([outcome, evidence]) => outcome.test(text) && evidence.test(request)),
  );
  return theirs !== undefined && ours !== undefined && theirs !== ours && !s3d.startsWith('500');
}
