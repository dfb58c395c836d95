import type { Subject } from './row.ts';

export const requests = {
  title: 'Requests and answers',
  differences: {
    keyNames: {
      request:
        'A key with a leading slash, with `//`, or with a segment that is `.`, `..` or longer than 255 bytes',
      aws: "It is a key like any other. In a copy's source, `+` is a space",
      minio:
        "Leading slashes are stripped, and the others get 400. Such a key that is stored already means itself. While both `/x` and `x` exist, removing `/x` needs `If-Match` or a version ID. In a copy's source, `+` is a plus",
    },
    ignoredVersionId: {
      request: 'An empty `versionId`; one in a request for an ACL',
      aws: '400; it names the version',
      minio: 'It counts as absent',
    },
    uuidVersionIds: {
      request: 'An unknown UUID as `versionId`',
      aws: '400, unless the bucket has moved in',
      minio: 'The version is missing',
    },
    bucketExists: {
      request: 'CreateBucket for a bucket that the caller has; an anonymous one that its policy allows',
      aws: '200 in the region `us-east-1`; 403',
      minio: '409 `BucketAlreadyOwnedByYou`',
    },
    awsSettings: {
      request: "Setting a bucket's CORS rules, website, access log, payer, ownership or public access block",
      aws: 'Allowed by policy',
      minio:
        '501. Administrators can set them in the console or with `s3d admin apply`, and those that are set apply',
    },
    unconfiguredFeatures: {
      request: 'SSE-S3 without a master key; a storage class such as `STANDARD_IA` that the config lacks',
      aws: 'Accepted',
      minio: '501; 400, except for `REDUCED_REDUNDANCY`',
    },
    stricterInput: {
      request:
        "Tags that aren't ASCII; a range that ends before its start; a list in `If-Match`; a marker outside the prefix; changing tags with signature version 2; a folder in parts; an encryption context without padding; deleting replication rules that a bucket lacks; metadata above 2 KiB with each `x-amz-meta-` counted",
      aws: 'Accepted',
      minio: 'Refused',
    },
    sourceConditions: {
      request: "Conditions on both the ETag and the time of a copy's source",
      aws: 'The ETag decides',
      minio: 'All must hold',
    },
    copies: {
      request:
        'A copy without a storage class or new metadata; a copy onto itself that changes only tags, or repeats its class',
      aws: 'It is `STANDARD`; 400 and 200',
      minio: 'It keeps `REDUCED_REDUNDANCY`; 200 and 400',
    },
    tagsInMetadata: {
      request: 'A copy with `x-amz-tagging` that replaces only the metadata',
      aws: "It gets the source's tags",
      minio: "It gets the request's tags if its source has none",
    },
    endedUploads: {
      request: 'Aborting an upload that has ended; completing one again',
      aws: '404; 200',
      minio: '204; 404',
    },
    completionConditions: {
      request:
        'Completing an upload with a condition that holds, if the key has changed since the upload began',
      aws: '409 `ConditionalRequestConflict`',
      minio: 'It is completed',
    },
    completionChecksums: {
      request:
        "Completing an upload with a wrong checksum type and no value, or with a part's checksum in an algorithm that the upload didn't choose",
      aws: "400 `BadDigest`. If the upload chose no algorithm, a part's checksum must be the one that it was sent with, or else gets 400 `InvalidPart`",
      minio:
        'They are ignored. A part that has only such a checksum gets 400 `InvalidPart`, if the upload chose an algorithm',
    },
    patientAnswers: {
      request: 'A slow copy or completion of an upload',
      aws: 'After 1 second, status 200 is sent without a version ID, and an error follows in the body',
      minio: 'That happens only after 20 seconds',
    },
    longPartLists: {
      request: 'A page of ListParts',
      aws: 'It has up to 1,000 parts',
      minio: 'It has up to 10,000',
    },
    formTypes: {
      request: 'A form without a content type',
      aws: '`binary/octet-stream`',
      minio: "The type of the key's extension",
    },
    errorCodes: {
      request: 'An error that MinIO names otherwise, such as a full quota',
      aws: "AWS's status and code",
      minio: "MinIO's",
    },
    answerFields: {
      request: 'The headers and fields of answers',
      aws: "AWS's",
      minio:
        'They have `nosniff`, HSTS, metadata in plain UTF-8, no version ID `null`, and `NextMarker` in each truncated listing',
    },
    forwardedLocation: {
      request:
        "The `Location` of a form or a completed upload, behind a proxy that isn't in `[proxy] trusted`",
      aws: "It has the scheme of the proxy's connection",
      minio: 'It also has `https` if `X-Forwarded-Proto`, `X-Forwarded-Scheme` or `Forwarded` says so',
    },
    defaultCors: {
      request: 'A web page that `[minio] cors_origins` allows',
      aws: 'It can use existing buckets. With `*`, it must send no credentials',
      minio: 'It can send any request, also with credentials',
    },
    kmsKeys: {
      request: 'The key ID of SSE-KMS',
      aws: "It is the key's name, AWS's ARN or `alias/aws/s3`. A bucket's default may name no key, or a missing one",
      minio:
        'It is the name or `arn:aws:kms:NAME`, and answers have the latter. A new default must name a key that exists',
    },
  },
  deviations: {
    twoFaults: {
      request: 'A request with two faults, such as a missing key and a bad header',
      minio: 'It names one',
      s3d: 'It can name the other',
      reason: 'Both refuse it, and S3 defines no order',
    },
    generalCodes: {
      request: 'Some malformed values and documents',
      minio: '`InvalidArgument`, `InvalidRequest`, `MalformedXML` or 500',
      s3d: '400, with any of these codes. In a bucket that has moved in, a malformed version ID gets 404',
      reason: 'They tell a client the same',
    },
    unlistedChecksums: {
      request: 'Completing an upload that chose an algorithm, without the checksums of its parts',
      minio: '400 `InvalidPart`',
      s3d: 'It is completed',
      reason: 'Each part was verified when it arrived, and its ETag identifies it',
    },
    ignoredMistakes: {
      request: 'An invalid legal hold or `encoding-type`; a form with too much metadata',
      minio: 'Some are accepted',
      s3d: '400',
      reason: 'The client would believe that it was obeyed',
    },
    refusedNames: {
      request: 'A key or prefix that PutObject refuses, in another operation',
      minio: '400, 404 or success, by operation. DeleteObjects can delete `a/b` for `a//b`',
      s3d: '400',
      reason: 'One rule keeps such keys out',
    },
    unknownSettings: {
      request: 'Changing a setting that MinIO lacks, such as the public access block',
      minio: 'It takes most for CreateBucket or DeleteBucket',
      s3d: '501. DeleteBucketWebsite works as in AWS',
      reason: 'Deleting a setting must not delete the bucket',
    },
    matchOfMissing: {
      request: 'A write with `If-Match` to a missing key',
      minio: 'It writes',
      s3d: '404',
      reason: 'The condition is false, and the write would undo a deletion',
    },
    httpConditions: {
      request:
        '`If-Modified-Since` in the future or beside a condition on the ETag; a list in `If-None-Match`; a suffix of an empty object',
      minio: '304; it never matches; 206',
      s3d: 'As HTTP says',
      reason: 'A cache must not keep old content',
    },
    copyOntoItself: {
      request: 'A copy onto itself',
      minio: 'While versioning is suspended, it edits even a version that has an ID',
      s3d: 'It writes a new version, as any copy does',
      reason: 'Stored versions are never edited',
    },
    unknownGrants: {
      request: 'A bucket policy that allows an action which MinIO lacks, other than those for ACLs',
      minio: 'It ignores the action',
      s3d: '400. The switch leaves out the statement, and reports that',
      reason: 'The action could have a meaning here',
    },
    movedChecksums: {
      request: 'The checksum that a client gave an object before the switch',
      minio: 'It is returned',
      s3d: 'It is missing, or is one that s3d has computed',
      reason: "The move verifies content by MinIO's own hashes, and doesn't carry these over",
    },
    missingBuckets: {
      request: 'Some settings and empty listings of a missing bucket',
      minio: 'It answers as if the bucket existed',
      s3d: '404 `NoSuchBucket`',
      reason: 'A mistyped name must not look like an empty bucket',
    },
    tagsOfCopies: {
      request: 'A copy with invalid tags in `x-amz-tagging` that replaces only the metadata',
      minio: 'Accepted',
      s3d: '400',
      reason: 'No other request can store such tags',
    },
    settingsOfUploads: {
      request: 'Versioning or the default retention changes during an upload in parts',
      minio: 'The settings at its start count',
      s3d: 'Those at its completion count',
      reason: 'An old upload must not replace a version that is now kept',
    },
    skippedRetention: {
      request: 'A form, or a write with a legal hold, to a bucket with a default retention',
      minio: 'The object has no retention',
      s3d: 'It gets the default',
      reason: 'The default must hold for every upload',
      isHole: true,
    },
    encodedMetadata: {
      request: 'Metadata in the encoding of RFC 2047',
      minio: 'It comes back as sent',
      s3d: 'It comes back as UTF-8',
      reason: 'Both dialects store the decoded text',
    },
    moreFields: {
      request:
        'Fields of AWS, such as default checksums, regions, `Expires` of a copy, and headers of errors',
      minio: 'Some are missing',
      s3d: 'They are sent',
      reason: 'Clients of S3 know them',
    },
    fewerFields: {
      request:
        "`X-XSS-Protection`, `x-minio-error-desc`, an object's headers with 304, 412 or 416, sizes of delete markers, attributes of parts without checksums",
      minio: 'They are sent',
      s3d: 'Those that AWS lacks are missing',
      reason: 'No client of S3 needs them',
    },
    otherValues: {
      request:
        'Owners, messages, the form of new version IDs, the spelling of `Location`, the class in ListParts, and the lists in CORS headers',
      minio: 'Its own',
      s3d: 'Its own',
      reason: 's3d has accounts, and the rest means the same',
    },
    pageFields: {
      request: 'Markers, page sizes and encodings in listings',
      minio: 'Markers name its cache, and large page sizes are repeated',
      s3d: 'As in AWS',
      reason: 'Clients pass markers back unread',
    },
    deletedFolders: {
      request: 'Listing a folder whose objects all have delete markers',
      minio: 'It can still be listed',
      s3d: 'It is gone',
      reason: 'It holds nothing that can be read',
    },
    keysBelowObjects: {
      request: 'Listing `a/b` while the object `a` exists',
      minio: 'It is hidden',
      s3d: 'It is listed',
      reason: 'A backup would miss it',
    },
    listingShortcuts: {
      request:
        'A listing of one key whose prefix is a key; a marker inside a folder; pages with another delimiter than `/`',
      minio: 'It can skip or repeat names',
      s3d: 'As in AWS',
      reason: 'A listing must be complete',
    },
    partMarkers: {
      request: "ListParts with a marker that is the last part, or isn't a part",
      minio: 'The server crashes; it lists from the first part',
      s3d: 'It lists the parts after the marker',
      reason: 'Any uploader could stop the server',
      isHole: true,
    },
    endlessParts: {
      request: "The last page of parts in GetObjectAttributes, if the parts' numbers have gaps",
      minio: '`IsTruncated` is true',
      s3d: 'It is false',
      reason: 'A client that follows the pages would never end',
    },
    uploadListings: {
      request: 'ListMultipartUploads',
      minio: 'The prefix must be a whole key. Without one, it lists the uploads of all buckets',
      s3d: "It lists the bucket's uploads with that prefix",
      reason: 'Keys of other buckets must stay secret',
      isHole: true,
    },
    keySpellings: {
      request: 'A policy excludes a KMS key by its name, and a write names its ARN, or the reverse',
      minio: 'It is allowed',
      s3d: '403',
      reason: 'Both mean the same key',
      isHole: true,
    },
    emptyKeyId: {
      request: 'An empty key ID of SSE-KMS, in a `Null` condition',
      minio: 'It is present',
      s3d: 'It is absent',
      reason: 'It names no key',
    },
    movedPlainObjects: {
      request: 'An unencrypted object in a bucket that has a default encryption at the switch',
      minio: 'It stays unencrypted',
      s3d: 'It gets the default',
      reason: 'The move writes it again',
    },
    shownEncryption: {
      request:
        'In a bucket without a default of SSE-KMS, an object that had SSE-KMS before the switch, or that `MINIO_KMS_AUTO_ENCRYPTION` encrypts',
      minio: 'It shows `aws:kms`',
      s3d: 'It shows `AES256`',
      reason: 'The same master key protects it',
    },
    encryptionContext: {
      request: 'The context of SSE-KMS',
      minio: 'Answers repeat it. It may be `null`',
      s3d: "Answers lack it, and the switch doesn't carry it over. It must be an object",
      reason: 'No reader needs it',
    },
  },
} satisfies Subject;
