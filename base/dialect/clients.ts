import type { Subject } from './row.ts';

export const clients = {
  title: "MinIO's clients",
  differences: {
    bucketFolders: {
      request: '`mkdir DIR/NAME` while `s3d server DIR` runs on one folder',
      aws: "The bucket is made at the next start, unless the store was made on MinIO's disk",
      minio: 'The bucket is made at once. Deleting it removes the empty folder',
    },
    signatureV2: {
      request: 'A request with signature version 2',
      aws: 'Only forms and presigned URLs are accepted, unless `signature_v2` is set',
      minio: 'All are accepted, unless `signature_v2` is set',
    },
    largeWrites: {
      request: 'One PUT, part or copy of more than 5 GiB',
      aws: 'Refused, except for replicas and migrations',
      minio: 'Accepted up to 128 GiB',
    },
    listedCustomerMetadata: {
      request: 'A listing with `metadata=true` of an object with SSE-C',
      aws: 'Its headers are left out, because reading them needs the key',
      minio: 'They are listed',
    },
    snowball: {
      request: 'A PUT of a tar with `x-amz-meta-snowball-auto-extract: true`',
      aws: '501',
      minio: 'Each file becomes an object',
    },
    fanOut: {
      request: 'A form with the field `x-minio-fanout-list`',
      aws: '501',
      minio: 'The file is stored under each key of the list',
    },
    veeamFiles: {
      request: "A read of Veeam's `system.xml` or `capacity.xml` (SOSAPI)",
      aws: 'They are ordinary keys',
      minio: 'The store writes the answer. A stored object of that name is read by its `versionId`',
    },
    minioDocuments: {
      request: "Replication rules with MinIO's ARNs, and transitions without `Days`",
      aws: "MinIO's clients get these forms, by their user agent",
      minio: 'Every client gets them',
    },
    bareUploadListings: {
      request: 'ListMultipartUploads',
      aws: 'It has owners, classes and next markers, and begins after `key-marker`',
      minio:
        'Owners and classes are empty, the last page has no next markers, and a `key-marker` that is the prefix skips nothing',
    },
    bareAttributeChecksums: {
      request: 'The composite checksum in GetObjectAttributes',
      aws: 'It ends with the number of parts',
      minio: 'It has no such ending',
    },
    formErrors: {
      request: 'A form that is posted to an object, has a field without a name, or fails a condition',
      aws: '501 for the first, and the usual errors of forms',
      minio: "MethodNotAllowed, MalformedPOSTRequest, and MinIO's wording",
    },
    consolePaths: {
      request:
        "`/`, `/login`, `/browser` and `/minio/health/\u2026` at the console's port, without credentials",
      aws: '401, but `/` leads a browser to the console',
      minio: 'The pages lead a browser to the console. A health check gets 200 while the store serves',
    },
  },
  deviations: {
    unsignedSubresources: {
      request:
        "Signature version 2 that doesn't cover a newer sub-resource, such as `?object-lock` or `?replication`",
      minio: 'Accepted',
      s3d: '403, except for a GET of `object-lock`, `attributes` or `policyStatus` that is signed in its header',
      reason: 'Whoever holds the request could turn it into another operation',
      isHole: true,
    },
    validOlderSignatures: {
      request: "boto3's signature version 2 on a listing, or on a presigned URL of a session",
      minio: 'Refused',
      s3d: 'Accepted',
      reason: 'MinIO accepts the same signature with a slash after the bucket, or with the token in a header',
    },
    hugeWrites: {
      request: 'One PUT, part or copy of more than 128 GiB',
      minio: 'Accepted up to 5 TiB',
      s3d: 'Refused',
      reason: 'One write is one shard on each disk, whose size has a limit. Use more parts',
    },
    missingExtensions: {
      request:
        "Files within a ZIP, Select, `lambdaArn`, `x-minio-meta-*`, and a write that names its version's ID, time or ETag",
      minio: 'They work',
      s3d: '501',
      reason: "s3d doesn't have them. [MinIO's API](minio-api.md#extensions-of-s3) has the list",
    },
    copiesFromMinio: {
      request: "A write without a version ID by MinIO's replication or batch jobs",
      minio: "It is a replica, with its source's time and ETag",
      s3d: 'It is an ordinary write',
      reason: 'These jobs send the same headers to AWS, and a refusal would stop their copies',
    },
    snowballRights: {
      request: 'A file in a snowball tar whose key the caller may not write',
      minio: 'Stored',
      s3d: '403',
      reason: "MinIO checks only the archive's own key",
      isHole: true,
    },
    snowballTimes: {
      request: 'The time of a file in a snowball tar',
      minio: "It becomes the object's time",
      s3d: 'The object has the time of its upload',
      reason: 'Times order the versions, and lifecycle rules delete by them',
    },
    snowballFormats: {
      request: 'A snowball tar in bzip2 or LZ4, or with sparse files or version IDs',
      minio: 'Unpacked',
      s3d: '501',
      reason: 's3d reads plain tars, gzip, zstd, S2 and Snappy',
    },
    fanOutRights: {
      request:
        'A fan-out list that is added to a form for one key, or names a key that the signer may not write; an unsigned list from a public address',
      minio: 'All keys are written',
      s3d: 'AccessDenied; only new keys are written',
      reason: 'Whoever holds a form could overwrite the whole bucket',
      isHole: true,
    },
    consoleProbes: {
      request: "A health check at the console's port while the store can't serve",
      minio: '200',
      s3d: '503, also for `live`. Check liveness at the S3 port, or at `/health/live`',
      reason: 'Services that wait for the store would start too early',
    },
    maintenanceCheck: {
      request: '`/minio/health/cluster?maintenance=true`',
      minio: 'It says whether the host may be stopped',
      s3d: '501. Use `s3d admin heal status`',
      reason: 'A 200 that only means "healthy now" could cost the quorum',
    },
    deploymentId: {
      request: 'The deployment ID',
      minio: 'It stays the same',
      s3d: 'It changes at the switch',
      reason: "It is the ID of s3d's own store",
    },
  },
} satisfies Subject;
