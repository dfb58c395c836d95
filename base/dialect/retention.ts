import type { Subject } from './row.ts';

export const retention = {
  title: 'Deletion, versions and lifecycle',
  differences: {
    noNeedlessMarkers: {
      request: 'Deleting a key that is missing or deleted already, in a bucket with versioning',
      aws: 'It adds a delete marker',
      minio: 'It changes nothing',
    },
    terseDeletions: {
      request: 'The answer to a deletion whose version is `null` or missing',
      aws: 'It names the version',
      minio: 'It names none',
    },
    unversionedFolders: {
      request: 'Writing or deleting a key that ends with `/`, in a bucket with versioning',
      aws: 'It adds a version or a delete marker',
      minio: 'It replaces or removes the `null` version',
    },
    excludedPrefixes: {
      request: '`mc version enable` with `--excluded-prefixes` or `--exclude-folders`',
      aws: 'Refused, unless the bucket has exclusions already',
      minio:
        "Such keys get no new versions and aren't replicated. Deleting one removes only its `null` version",
    },
    minioLifecycle: {
      request: 'New lifecycle rules',
      aws: "They have S3's forms and meaning, unless the bucket's present rules were set in the dialect `minio`",
      minio: "They have [MinIO's](minio-api.md#lifecycle-rules), such as `--expire-all-object-versions`",
    },
    staleUploads: {
      request: 'An upload that nobody finishes, and that no lifecycle rule covers',
      aws: 'It stays',
      minio: 'It is aborted after a day without a new part (`[lifecycle] stale_upload_expiry`)',
    },
    strictForcedDeletions: {
      request: '`x-minio-force-delete` for an empty or missing bucket, or for one version',
      aws: 'It is an ordinary deletion',
      minio:
        'It is checked like any [forced deletion](minio-api.md#forced-deletions). A missing bucket counts as deleted',
    },
    deletionOfMovingBucket: {
      request: "Deleting an emptied bucket from MinIO's disks before `s3d admin migrate finish`",
      aws: '409 BucketNotEmpty',
      minio: "It is deleted. MinIO's files stay until `s3d admin migrate free`",
    },
    rulesOfMovingBucket: {
      request: "The source's lifecycle rules before `s3d admin migrate finish`",
      aws: "Clients don't see them, but can delete them",
      minio: 'Clients read, change and delete them',
    },
    blindForcedDeletions: {
      request: '`x-minio-force-delete` for a key, by a caller who may not list the folder of that name',
      aws: '403',
      minio: 'The rights to delete are enough',
    },
    fewerSettings: {
      request: 'Turning on Object Lock for an existing bucket; a lifecycle rule that only aborts uploads',
      aws: 'Accepted',
      minio: 'Refused, except from the console, `s3d admin apply` and migrations',
    },
    lockHeadersInAnyCase: {
      request: 'The mode or legal hold of a new object in lower case',
      aws: '400',
      minio: 'Accepted',
    },
    idleBypass: {
      request: 'DeleteObject with `x-amz-bypass-governance-retention`, in a bucket without Object Lock',
      aws: '400',
      minio: 'It deletes',
    },
  },
  deviations: {
    forcedDeletionRights: {
      request: 'A forced deletion of a folder or bucket',
      minio: "It checks only the request's own key or bucket",
      s3d: '403, unless the caller may delete each version in it. A signature must cover the header, which needs version 4',
      reason: 'A Deny would protect nothing',
      isHole: true,
    },
    forcedDeletionReach: {
      request: 'A forced deletion of `a/`, or of one version of `a`',
      minio: 'It deletes all versions of `a`, and everything below `a/`',
      s3d: 'It deletes only the folder, or only that version',
      reason: 'The request names nothing else',
    },
    forcedDeletionEvents: {
      request: 'Events of a forced deletion',
      minio: 'There are none for its objects',
      s3d: 'There is one for each version',
      reason: 'Listeners would miss the deletions',
    },
    forcedCreation: {
      request: '`x-minio-force-create` for a bucket that exists',
      minio: 'It drops all settings of the bucket',
      s3d: 'The bucket stays as it is. If the request asks for an Object Lock that it lacks, the answer is 409',
      reason: 'Whoever may create buckets could remove policies and locks',
      isHole: true,
    },
    protectedFolders: {
      request: 'A key that ends with `/`, in a bucket with Object Lock or replication',
      minio: 'It has one version, which a PUT replaces even under a legal hold',
      s3d: 'Each write adds a version, which a deletion hides with a marker unless it is locked',
      reason: 'Locks and replication need versions',
      isHole: true,
    },
    versionsInPairs: {
      request: 'Excluded prefixes, and deletions of missing keys, at paired sites',
      minio: 'As at a single site',
      s3d: 'Exclusions are refused, and so is pairing a store that has some. Each deletion adds a marker',
      reason: 'Every object must reach the other site, and the deleted one may be on its way',
    },
    governanceBypass: {
      request: 'Shortening a retention in the mode GOVERNANCE, with the header that bypasses it',
      minio: 'One of `s3:PutObjectRetention` and `s3:BypassGovernanceRetention` is enough',
      s3d: 'It needs both',
      reason: 'Whoever may lock objects could unlock them',
      isHole: true,
    },
    activeUploads: {
      request: 'An upload that still gets parts after a day',
      minio: 'It is aborted, because its age counts from its start',
      s3d: 'It stays',
      reason: 'Its client is still at work',
    },
    expiryOfVersions: {
      request: 'GET or HEAD with a version ID, under a lifecycle rule',
      minio: 'The answer has `x-amz-expiration`',
      s3d: 'Only answers without a version ID have it',
      reason: 'The date depends on the newer versions, which each such request would have to read',
    },
    expiryDuringMove: {
      request: 'An object under a lifecycle rule of MinIO, before `s3d admin migrate finish`',
      minio: 'It expires, and answers have `x-amz-expiration`',
      s3d: 'It stays, and answers lack the header. `health` has a note',
      reason: 'No rule deletes anything before the copy is verified',
    },
    lifecycleForms: {
      request: 'Lifecycle rules with `AbortIncompleteMultipartUpload`, or with only `DelMarkerExpiration`',
      minio: 'These actions have no effect',
      s3d: 'They work. `s3d admin migrate finish` asks before it starts such a `DelMarkerExpiration`',
      reason: 'A rule must do what it says',
    },
    lifecycleLimits: {
      request:
        'A lifecycle rule with an unknown element or two unrelated prefixes, or one that keeps over 1,000 versions',
      minio: 'It is accepted',
      s3d: '400',
      reason: 'An ignored element may be what protects an object, and each deletion checks all kept versions',
    },
  },
} satisfies Subject;
