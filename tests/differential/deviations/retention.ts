import type { Step } from '../step.ts';
import type { Effects, Exchange, Predicates } from './difference.ts';

function isForced({ headers }: Step): boolean {
  return 'x-minio-force-delete' in headers;
}

function writesLockedFolder({ step, world }: Exchange): boolean {
  return (
    step.key.endsWith('/') &&
    /^(?:PutObject|PostObject|CopyObject|CompleteMultipartUpload)$/.test(step.operation) &&
    world.buckets.some(({ name, kind }) => name === step.bucket && kind === 'locked')
  );
}

export const retention: Predicates = {
  forcedDeletionRights: ({ step, aspect, s3d }) =>
    isForced(step) &&
    aspect === 'outcome' &&
    s3d === '403 AccessDenied' &&
    (step.actor.kind !== 'root' || step.signing.endsWith('v2')),
  forcedDeletionReach: ({ step, aspect }) =>
    isForced(step) && 'versionId' in step.query && /^header:x-amz-(?:version-id|delete-marker)$/.test(aspect),
  protectedFolders: (difference) =>
    writesLockedFolder(difference) && difference.aspect === 'header:x-amz-version-id',
  expiryOfVersions: ({ step, aspect, s3d }) =>
    aspect === 'header:x-amz-expiration' && s3d === '' && 'versionId' in step.query,
  governanceBypass: ({ step, minio, s3d }) =>
    step.operation === 'PutObjectRetention' &&
    'x-amz-bypass-governance-retention' in step.headers &&
    step.actor.kind !== 'root' &&
    minio === '200' &&
    s3d === '403 AccessDenied',
};

export const retentionEffects: Effects = {
  forcedDeletionReach: ({ step, world }) =>
    isForced(step) && ('versionId' in step.query || world.keys.some((key) => step.key.endsWith(`${key}/`))),
  protectedFolders: writesLockedFolder,
};
