/** Notes on the differences from S3, for docs/reference/s3.md. */

/** Notes by the name of their operation. */
export const operationNotes: Readonly<Record<string, string>> = {
  CompleteMultipartUpload:
    "With a condition, it answers 409 if the key was written or deleted since the upload began. It doesn't notice that in a served directory, nor an object that came and went without versioning. Checksums of parts may be left out. If the upload chose no algorithm, those that the parts were sent with may be listed. After a second the answer begins early, as in S3, and lacks the headers of version ID and encryption.",
  CopyObject:
    "A copy that [shares its source's bytes](undo.md#copies-without-bytes) also has its ETag and parts. After a second the answer begins early, as in S3, and lacks the headers of version ID and encryption. Tags from the source can make a policy deny the copy, but don't meet a condition that requires them: send them with `x-amz-tagging-directive: REPLACE`.",
  CreateBucket:
    "New buckets have ACLs (`ObjectWriter`) and no public access block, unlike those of S3 since 2023; both can be set. Creating one's own bucket again in us-east-1 keeps its ACL, which S3 resets. It gets 409 if it asks for an object lock that the bucket lacks.",
  DeleteObjects:
    'Ignores `x-amz-bypass-governance-retention` in a bucket without object lock, where S3 answers 400, because programs that empty buckets always send it.',
  GetBucketLogging: 'Adds the default `PartitionDateSource`.',
  GetBucketNotificationConfiguration: 'The names of filters are spelt as they were sent.',
  GetObject:
    'For a minute after a write, `If-Range` with a date returns the whole object, because two versions of the same second have the same date. With an ETag, it works at once. A wrong SSE-C key gets 400, where S3 answers 403.',
  GetObjectAttributes: 'Returns a composite checksum with its `-N`, as Ceph does. S3 leaves that out.',
  PostObject: 'The log shows the upload without its key and access key ID.',
  PutBucketAcl: '`aws-exec-read` gets 501.',
  PutBucketEncryption:
    '`aws:kms:dsse` is refused (501). New buckets allow SSE-C. A block of it, or a default, stays if the rule omits it, unless the request has `x-amz-s3d-replace: true`. `NONE` lifts a block. A bucket key is remembered, but changes nothing.',
  PutBucketLifecycleConfiguration:
    "Transitions have no order of classes and no minimum age. One pass a day looks at every version under the rules' prefixes.",
  PutBucketLogging:
    "Logs have no records of lifecycle deletions or of deliveries, and may lack requests that were refused before their bucket was looked up. Records end before S3's last field, the source region.",
  PutBucketNotificationConfiguration:
    'Sends no test event. EventBridge, and events of tagging, ACLs, restoring and replication time control get 501.',
  PutBucketOwnershipControls:
    'Listings show the owner that an object was written with, also after `BucketOwnerEnforced` was set.',
  PutBucketPolicy:
    'A policy that locks out a key other than root needs no `x-amz-confirm-remove-self-bucket-access`.',
  PutBucketReplication:
    "`Role` names a remote, which isn't called before the first version is sent. `Account`, `AccessControlTranslation`, `Metrics` and `ReplicationTime` get 501.",
  PutObject: 'The storage classes GLACIER and DEEP_ARCHIVE get 400 InvalidStorageClass.',
  PutObjectAcl: '`aws-exec-read` gets 501.',
  UploadPart:
    "Ignores encryption headers other than the client's key. An SSE-KMS part that is sent again gets the same ETag, so whoever may list and replace the parts of an open upload can test guesses of their content.",
  RenameObject:
    'S3 has it only for directory buckets. Here it works in [any bucket that never had versioning](undo.md#renameobject).',
};

/** Differences that concern many operations. */
export const generalNotes: readonly string[] = [
  'An operation that is missing answers 501 NotImplemented. It is never taken for another one.',
  '[IAM](iam.md) and [STS](../use/temporary.md) are served on the same port.',
  "Of S3 Control, there are TagResource, UntagResource and ListTagsForResource, for buckets. They need [their own actions, or those of S3's calls for tags](condition-keys.md#tags-of-buckets).",
  "A bucket that [serves a directory](../use/buckets.md#serving-a-directory) has no events, and answers 501 for versions, object lock, lifecycle rules and object tags. A copy into it leaves the source's tags behind.",
  "Each version of a key is later than the one before. After a write by a gateway whose clock was ahead, the key's Last-Modified stays in the future, and lifecycle rules wait for that date.",
];
