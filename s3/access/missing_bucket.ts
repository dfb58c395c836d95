import { BackendError } from '../../backend/errors.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';

/** Operations for which MinIO looks for the bucket before it checks the caller's rights. */
const lookingFirst =
  /^(?:DeleteObjects|PutBucketTagging|PutObjectRetention|(?:Get|Delete)ObjectTagging|Website\w+)$/;

/** Returns the error to answer with. In MinIO, only a caller who would be allowed learns that a bucket is missing. */
export function hidingMissingBucket(
  { services, caller: sender, operation, access, bucket }: Call,
  error: unknown,
): unknown {
  const isMissing = error instanceof BackendError && error.code === 'NoSuchBucket';
  if (!isMissing || !services.dialect().missingThings || lookingFirst.test(operation)) return error;
  const { allowsTarget, allowsSource, form } = access;
  const caller = form?.caller ?? sender;
  if (caller.kind === 'anonymous') return new S3Error('AccessDenied');
  if (caller.credential.isSite === true) return error;
  const name = error.details['BucketName'] ?? bucket;
  const imagined = {
    name,
    owner: caller.owner,
    region: services.region,
    createdMs: 0,
    public: false,
    settings: new Map(),
  };
  return (name === bucket ? allowsTarget : allowsSource)?.(imagined) === false
    ? new S3Error('AccessDenied')
    : error;
}
