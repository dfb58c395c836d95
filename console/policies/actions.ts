/** Plain words for the most frequent actions. Each fits after "may". */
export const actionWords: ReadonlyMap<string, string> = new Map([
  ['s3:GetObject', 'download objects'],
  ['s3:PutObject', 'upload objects'],
  ['s3:DeleteObject', 'delete objects'],
  ['s3:ListBucket', 'list objects'],
  ['s3:GetObjectVersion', 'download old versions'],
  ['s3:DeleteObjectVersion', 'delete versions for good'],
  ['s3:ListBucketVersions', 'list versions'],
  ['s3:AbortMultipartUpload', 'cancel uploads'],
  ['s3:ListAllMyBuckets', 'list the buckets'],
  ['s3:CreateBucket', 'create buckets'],
  ['s3:DeleteBucket', 'delete buckets'],
  ['s3:PutBucketPolicy', 'change bucket policies'],
  ['sts:AssumeRole', 'assume a role'],
]);
