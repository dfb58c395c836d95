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

const allWords = new Map([
  ...[...actionWords].map(([action, words]) => [action.toLowerCase(), words] as const),
  ...Object.entries({
    '*': 'do everything',
    's3:*': 'do everything with buckets and objects',
    'iam:*': 'manage users and policies',
    's3:get*': 'read objects and settings',
    's3:list*': 'list',
    's3:listbucketmultipartuploads': 'list unfinished uploads',
    's3:listmultipartuploadparts': 'resume uploads',
    's3:getobjectattributes': 'read details',
    's3:getobjectversionattributes': 'read details',
    's3:getobjecttagging': 'read tags',
    's3:getobjectversiontagging': 'read tags',
    's3:putobjecttagging': 'set tags',
    's3:deleteobjecttagging': 'remove tags',
    's3:getbucketlocation': 'see the region',
    'iam:changepassword': 'change the password',
    'iam:createaccesskey': 'make keys',
    'iam:updateaccesskey': 'disable and enable keys',
    'iam:deleteaccesskey': 'delete keys',
  }),
]);

/** Returns the plain words for an action or a pattern. One that has none keeps its name. */
export function wordsOf(action: string): string {
  return allWords.get(action.toLowerCase()) ?? action;
}
