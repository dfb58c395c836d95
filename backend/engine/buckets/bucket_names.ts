import { bucketNameMistake } from '../../../base/text/bucket_name.ts';
import { refuse } from '../context.ts';

/** @throws BackendError InvalidBucketName */
export function checkBucketName(name: string): void {
  if (!isBucketName(name))
    refuse('InvalidBucketName', 'The specified bucket is not valid.', { BucketName: name });
}

export function isBucketName(name: string): boolean {
  return bucketNameMistake(name) === undefined;
}
