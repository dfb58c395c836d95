import { element, succeeded, type Step } from '../step.ts';
import type { Difference, Effects, Exchange, Predicates } from './difference.ts';
import { generalErrors, hasOddKey, hasTwoFaults } from './faults.ts';
import { listings } from './listings.ts';

function outcomes({ aspect, minio, s3d }: Difference, pattern: RegExp): boolean {
  return aspect === 'outcome' && pattern.test(`${minio} -> ${s3d}`);
}

function copiesOntoItself({ operation, headers, bucket, key }: Step): boolean {
  const segments = (path: string): string => path.split('/').filter(Boolean).join('/');
  const [source = ''] = (headers['x-amz-copy-source'] ?? '').split('?');
  return operation === 'CopyObject' && segments(decodeURIComponent(source)) === segments(`${bucket}/${key}`);
}

function completesOldUpload({ step, world }: Exchange): boolean {
  return (
    step.method === 'POST' &&
    world.uploads.some(({ id, predatesSettings }) => id === step.query['uploadId'] && predatesSettings)
  );
}

const awsFields =
  /checksum-?(?:crc|sha|type|algorithm)|x-amz-(?:copy-source-version-id|bucket-region|access-point-alias|website-redirect|transition-default)|^header:expires$|^xml:ObjectSize$|Bucket(?:Region|Arn)$/i;
const minioFields =
  /^header:(?:x-xss-protection|x-minio-error-desc)$|^xml:(?:DeleteMarker\.(?:Size|StorageClass)$|ObjectParts\.|Part\.Checksum)/;

export const requests: Predicates = {
  ...listings,
  moreFields: ({ aspect, minio, s3d, answers, step }) =>
    (/^xml:Deleted\.(?:DeleteMarker|VersionId)/.test(aspect) &&
      step.body.includes('<VersionId>') &&
      minio.length < s3d.length) ||
    (minio === '' &&
      (awsFields.test(aspect) ||
        (aspect.startsWith('header:') && (!succeeded(answers.minio) || step.method === 'OPTIONS')) ||
        (aspect === 'header:x-amz-version-id' && /(?:Acl|Tagging|Attributes)$/.test(step.operation)) ||
        (aspect.startsWith('header:x-amz-object-lock') && step.signing.endsWith('v2')) ||
        (aspect === 'header:x-amz-expiration' && step.signing === 'form'))),
  fewerFields: ({ aspect, minio, s3d, answers }) =>
    s3d === '' &&
    (minioFields.test(aspect) ||
      (aspect.startsWith('header:') && (minio === 'null' || [304, 412, 416].includes(answers.minio.status)))),
  otherValues: ({ aspect, minio, s3d, step }) =>
    (aspect === 'xml:StorageClass' && step.operation === 'ListParts') ||
    /(?:Owner|Initiator)\.(?:ID|DisplayName)$|Error\.Message$|access-control-(?:allow-methods|expose-headers)$/.test(
      aspect,
    ) ||
    (/^(?:header:l|xml:L)ocation$/.test(aspect) &&
      decodeURIComponent(minio) === decodeURIComponent(s3d).replace(/\/$/, '')),
  httpConditions: (difference) => {
    const { headers } = difference.step;
    return (
      (outcomes(difference, /^304 -> (?:20[06]|412)/) &&
        ('if-modified-since' in headers ||
          ('if-none-match' in headers && difference.s3d.startsWith('412')))) ||
      (outcomes(difference, /^20[06] -> (?:304|412)/) &&
        Object.entries(headers).some(
          ([name, value]) => name.endsWith('if-none-match') && value.includes(','),
        )) ||
      (outcomes(difference, /^206 -> 200$/) && difference.answers.s3d.headers['content-length'] === '0')
    );
  },
  matchOfMissing: (difference) =>
    /^P/.test(difference.step.method) &&
    outcomes(
      difference,
      difference.step.headers['if-match']?.includes(',') ? /^200 -> 412/ : /^200 -> 404 NoSuchKey$/,
    ) &&
    'if-match' in difference.step.headers,
  ignoredMistakes: (difference) => {
    const { operation, headers, query } = difference.step;
    return (
      outcomes(difference, /^20\d -> 400/) &&
      (headers['x-amz-object-lock-legal-hold'] === 'MAYBE' ||
        (operation === 'PostObject' && difference.s3d.endsWith('MetadataTooLarge')) ||
        (operation === 'ListMultipartUploads' && query['encoding-type'] === 'hex'))
    );
  },
  refusedNames: (difference) =>
    (outcomes(difference, /^200 -> 400/) &&
      Object.values(difference.step.query).some((text) => text.length > 1024)) ||
    (difference.aspect === 'header:x-minio-error-code' && hasOddKey(difference)) ||
    (outcomes(difference, /-> 400(?: XMinioInvalid\w+Name| KeyTooLongError)?$/) && hasOddKey(difference)) ||
    (outcomes(difference, /^40.* -> 400 (?:XMinioInvalid\w+Name|KeyTooLongError)$/) &&
      'x-amz-copy-source' in difference.step.headers) ||
    (difference.step.operation === 'DeleteObjects' &&
      difference.aspect.startsWith('xml:Error.') &&
      /XMinioInvalid|KeyTooLong/.test(difference.answers.s3d.body)),
  unknownSettings: (difference) =>
    /^(?:Put|Delete)Bucket(?:Website|Logging|Accelerate|RequestPayment|PublicAccessBlock|OwnershipControls)$/.test(
      difference.step.operation,
    ) &&
    outcomes(
      difference,
      difference.step.operation === 'DeleteBucketWebsite'
        ? /^200 -> (?:204|403|404)/
        : /-> 501 NotImplemented$/,
    ),
  settingsOfUploads: (difference) =>
    difference.aspect === 'header:x-amz-version-id' && completesOldUpload(difference),
  unknownGrants: (difference) =>
    outcomes(difference, /^204 -> 400 MalformedPolicy$/) && /s3:getobject|admin:/.test(difference.step.body),
  movedChecksums: ({ phase, aspect, s3d, step }) =>
    phase !== 'new' && s3d === '' && /^(?:Get|Head)Object/.test(step.operation) && /checksum/i.test(aspect),
  missingBuckets: (difference) => {
    const {
      step: { operation, bucket, query },
      world,
    } = difference;
    const { prefix = '', 'start-after': after = '' } = query;
    const isUnchecked =
      /Bucket(?:Tagging|ObjectLock|Versioning|Lifecycle)$/.test(operation) ||
      prefix.startsWith('/') ||
      (after > prefix && !after.startsWith(prefix)) ||
      query['max-keys'] === '0';
    return (
      isUnchecked &&
      outcomes(difference, /-> 404 NoSuchBucket$/) &&
      !world.buckets.some(({ name, wasDeleted }) => name === bucket && !wasDeleted)
    );
  },
  copyOntoItself: ({ step, aspect, minio, s3d, world }) =>
    copiesOntoItself(step) &&
    (/checksum|etag/i.test(aspect) ||
      // MinIO names an old version, so it has edited that one.
      (aspect === 'header:x-amz-version-id' && s3d === '' && world.versions.some(({ id }) => id === minio))),
  tagsOfCopies: (difference) =>
    outcomes(difference, /^200 -> 400 InvalidTag$/) &&
    difference.step.headers['x-amz-metadata-directive'] === 'REPLACE' &&
    difference.step.headers['x-amz-tagging-directive'] !== 'REPLACE',
  endlessParts: ({ aspect, minio, s3d, answers }) =>
    aspect === 'xml:ObjectParts.IsTruncated' &&
    minio === 'true' &&
    s3d === 'false' &&
    answers.minio.body.match(/<Part>/g)?.length === Number(element(answers.minio, 'PartsCount')),
  generalCodes: ({ aspect, minio, s3d, step, phase }) =>
    (aspect === 'outcome' && phase !== 'new' && step.query['versionId'] === 'bad' && s3d.startsWith('404')) ||
    (aspect === 'header:x-minio-error-code' &&
      [minio, s3d].every((code) => generalErrors.test(`400 ${code}`))) ||
    (aspect === 'outcome' && generalErrors.test(minio) && generalErrors.test(s3d) && s3d.startsWith('400')),
  twoFaults: (difference) => difference.aspect === 'outcome' && hasTwoFaults(difference),
};

export const requestEffects: Effects = {
  copyOntoItself: ({ step }) => copiesOntoItself(step),
  refusedNames: ({ step, answers }) =>
    step.operation === 'DeleteObjects' &&
    answers.s3d.body.includes('XMinioInvalid') &&
    /\/\/|\.\/|\.\./.test(step.body),
  settingsOfUploads: completesOldUpload,
  skippedRetention: ({ step, world }) =>
    (step.signing === 'form' || 'x-amz-object-lock-legal-hold' in step.headers) &&
    world.buckets.some(({ name, hasDefaultRetention }) => name === step.bucket && hasDefaultRetention),
};
