import { matchesWildcard } from '../../../auth/policy/grants.ts';
import { factsOf } from '../facts.ts';
import type { Difference, Predicates } from './difference.ts';

interface Statement {
  readonly Effect?: string;
  readonly Action: string | string[];
  readonly Resource?: string | string[];
  readonly Condition?: object;
}

/** Returns whether only s3d refuses access, to the request or to a key of DeleteObjects. */
function isClosed({ aspect, minio, s3d }: Difference): boolean {
  return (
    aspect === 'xml:Error.Key' || (aspect === 'outcome' && s3d.startsWith('403') && !minio.startsWith('403'))
  );
}

function statementsOf({ step: { actor, bucket, headers }, world }: Difference): Statement[] {
  const buckets = world.buckets.filter(
    ({ name }) => name === bucket || headers['x-amz-copy-source']?.includes(name),
  );
  const texts =
    actor.kind === 'anonymous'
      ? buckets.map(({ policy = '' }) => policy)
      : [...actor.policies, ...(actor.parent?.policies ?? [])];
  return texts
    .filter((text) => text.startsWith('{'))
    .flatMap((text) => (JSON.parse(text) as { Statement: Statement[] }).Statement);
}

function denies(difference: Difference, action: string): boolean {
  return denialsOf(difference, action).length > 0;
}

function denialsOf(difference: Difference, action: string): Statement[] {
  return statementsOf(difference).filter(
    ({ Effect, Action }) =>
      Effect === 'Deny' && [Action].flat().some((pattern) => matchesWildcard(pattern, `s3:${action}`)),
  );
}

/** Returns whether a Deny has a pattern for buckets that MinIO never matches, because it appends a slash to their names. */
function deniesByBucketEnd(difference: Difference): boolean {
  return statementsOf(difference).some(
    ({ Effect, Resource = [] }) => Effect === 'Deny' && [Resource].flat().some((arn) => arn.endsWith('-?')),
  );
}

function tests(difference: Difference, key: RegExp): boolean {
  return statementsOf(difference).some(({ Condition = {} }) => key.test(JSON.stringify(Condition)));
}

function closed(when: (difference: Difference, step: Difference['step']) => boolean) {
  return (difference: Difference): boolean => isClosed(difference) && when(difference, difference.step);
}

const refusesByDeny = closed((one, { operation, actor, query }) => {
  if ((one.step.key === '' || /Acl|Attributes/.test(operation)) && deniesByBucketEnd(one)) return true;
  if (operation === 'ListObjectVersions')
    return denies(one, 'ListBucket') || denies(one, 'ListBucketVersions');
  if (operation === 'GetObjectAttributes') return 'versionId' in query && denies(one, 'GetObject');
  return (
    /^DeleteObjects?$/.test(operation) && actor.kind === 'anonymous' && denies(one, 'DeleteObjectVersion')
  );
});

/** Returns whether ListBuckets lacks only buckets that a Deny names by their end. If it hides all, the request is refused. */
function omitsDeniedBuckets(difference: Difference): boolean {
  if (!/^xml:Buckets\.Bucket\.(?:Name|CreationDate)$/.test(difference.aspect)) return false;
  const namesOf = (side: 'minio' | 's3d'): Set<string> =>
    new Set(factsOf(difference.answers[side], difference).get('xml:Buckets.Bucket.Name')?.split('\n'));
  const [theirs, ours] = [namesOf('minio'), namesOf('s3d')];
  const patterns = ['ListBucket', 'GetBucketLocation']
    .flatMap((action) => denialsOf(difference, action))
    .flatMap(({ Resource = [] }) => Resource)
    .filter((arn) => arn.endsWith('-?'));
  const isHidden = (name: string): boolean =>
    patterns.some((arn) => matchesWildcard(arn, `arn:aws:s3:::${name}`));
  return ours.size < theirs.size && ours.isSubsetOf(theirs) && [...theirs.difference(ours)].every(isHidden);
}

export const access: Predicates = {
  forgedAddress: closed(
    (one, { headers }) =>
      tests(one, /SourceIp/) && ['x-forwarded-for', 'x-real-ip', 'forwarded'].some((name) => name in headers),
  ),
  evadedDeny: (one) => refusesByDeny(one) || omitsDeniedBuckets(one),
  evadedCondition: closed((one, { operation }) => {
    if (operation === 'DeleteObjects') return tests(one, /versionid/);
    return (
      /Copy|UploadPart|Complete|Attributes|PostObject/.test(operation) &&
      tests(one, /ObjectTag|x-amz-|object-lock|versionid/)
    );
  }),
  anonymousPolicyChange: closed(
    (_, { operation, actor }) =>
      actor.kind === 'anonymous' && /^(?:Put|Delete)\w+(?:Policy|Acl)$/.test(operation),
  ),
  lockWithoutRight: closed(
    ({ minio }, { operation, headers, actor }) =>
      minio.startsWith('2') &&
      actor.kind !== 'root' &&
      (operation === 'PutObjectRetention'
        ? 'x-amz-bypass-governance-retention'
        : 'x-amz-object-lock-legal-hold') in headers,
  ),
  earlyRefusal: closed(
    ({ answers: { minio } }, { operation, actor }) =>
      actor.kind === 'anonymous' &&
      (operation === 'DeleteObjects'
        ? minio.body.includes('AccessDenied') && !minio.body.includes('<Deleted>')
        : operation === 'PostObject' && minio.status === 400),
  ),
  anonymousPageType: ({ step: { actor, query }, s3d }) =>
    actor.kind === 'anonymous' &&
    s3d.startsWith('400') &&
    /html|xml/.test(query['response-content-type'] ?? ''),
  refusalBodies: ({ step: { operation }, minio, s3d, answers }) =>
    operation === 'DeleteObjects'
      ? s3d === '404 NoSuchBucket' && answers.minio.body.includes('AccessDenied')
      : operation === 'GetBucketPolicyStatus' && minio === '403' && s3d.startsWith('403'),
  publicWrites: ({ aspect, step, world }) =>
    aspect === 'xml:IsPublic' &&
    world.buckets.some(({ name, policy }) => name === step.bucket && Boolean(policy)),
  policyText: ({ step, aspect, answers, world }) => {
    // Only the case of the fields' names may have changed.
    const sent = world.buckets
      .find(({ name }) => name === step.bucket)
      ?.policy?.replaceAll('"effect"', '"Effect"');
    return step.operation === 'GetBucketPolicy' && aspect === 'body' && answers.s3d.body === sent;
  },
  sessionAnswer: ({ step, aspect, minio }) =>
    step.operation === 'AssumeRole' &&
    minio === '' &&
    /AssumedRoleUser|PackedPolicySize|cache-control|x-amzn-requestid/.test(aspect),
  existenceBeforeRights: closed(
    ({ minio }, { operation }) =>
      /^40[45]/.test(minio) && /^(?:(?:Get|Delete)ObjectTagging|PutObjectRetention)$/.test(operation),
  ),
};
