/**
 * Where the stores differ from S3. Recorded from MinIO 2025-01-20 with one drive, SeaweedFS 4.18 and Garage 2.2.0.
 * `tests/e2e/stand_ins.test.ts` fails if a program behaves otherwise. All three take the key `/x` for `x`.
 */
import type { Refusal } from './wire.ts';

export type StandInKind = 'minio' | 'seaweedfs' | 'garage';

const quirks = {
  // Keys

  /** While `a` has any version, even a delete marker, no listing shows `a/b`. It can still be read. */
  objectHidesFolder: ['minio'],
  /** A key or prefix with `//`, or with `.` or `..` between slashes, is refused. */
  refusesOddPaths: ['minio'],
  /** A key that ends in `/` has only the version `null`. */
  foldersHaveNoHistory: ['minio'],
  /** Objects are files in directories, and `a//b` is `a/b`. `filer_bucket.ts` and `filer_listings.ts` have the effects. */
  keepsFiles: ['seaweedfs'],
  /** The signature must cover the path as it is sent. A client that signs `%2A` can't send `*`. */
  signsRawPath: ['garage'],

  // Versions

  /** There are no versions, locks or tags. Their headers are ignored. A PUT is answered with a version ID all the same. */
  plainObjectsOnly: ['garage'],
  /** Until versioning is set, a request with any version ID reads or deletes the current object. */
  ignoresIdsWithoutVersioning: ['seaweedfs', 'garage'],
  /** A version ID must be a UUID, with or without its hyphens. */
  idsAreUuids: ['minio'],
  /** A DELETE adds no marker to an absent key, or on top of another marker. It answers with the ID of the earlier one. */
  savesMarkers: ['minio'],
  /** With versioning enabled, deleting the marker `null` puts it on top instead, where it hides the current object. */
  renewsNullMarker: ['minio'],
  /** With versioning suspended, a DELETE succeeds without any effect if the key has a marker `null`, however old. */
  keepsNullMarker: ['minio'],
  /** With versioning suspended, the deletion of a marker doesn't say that it was one. */
  quietWhenSuspended: ['minio'],
  /** Changing the tags of the version `null` of `a/b` overwrites the object `b` with it, or fails if there is none. */
  tagsWrongFile: ['seaweedfs'],
  /** A read of a delete marker is answered like that of an absent key. */
  hidesMarkers: ['seaweedfs'],
  /** Answers don't name the version `null`, unless a read finds a marker. */
  omitsNullId: ['minio'],
  /** The deletion of an unknown version is answered with its ID. */
  echoesDeletedId: ['seaweedfs'],
  /** Times in listings, and the ends of retentions, are rounded down to seconds. */
  wholeSeconds: ['seaweedfs'],

  // Reads and writes

  /** A write ignores `If-Match` and `If-None-Match`. */
  ignoresWriteConditions: ['garage'],
  /** A write ignores `If-Match` if there is no object. */
  absentMatchesAll: ['minio'],
  /** A read compares `If-Match` with the current version, whichever it asks for. */
  matchesCurrentVersion: ['seaweedfs'],
  headIgnoresRange: ['seaweedfs', 'garage'],
  headIgnoresPart: ['seaweedfs'],
  /** An object that was written with one PUT is said to have one part. */
  countsSinglePart: ['seaweedfs', 'garage'],
  /** The object of a multipart upload has the time at which the upload began. */
  datesUploadsByStart: ['garage'],
  acceptsSmallParts: ['garage'],
  abortsUnknownUploads: ['minio', 'seaweedfs'],
  /** An upload can be completed again while its object is current. */
  completesAgain: ['seaweedfs'],
  /** Without a key service, a write that asks for encryption is refused. */
  refusesEncryption: ['minio'],
  ignoresEncryption: ['garage'],

  // Locks

  /** Any bucket with versioning can get object lock, and a retention can be set even before that. */
  locksLater: ['seaweedfs'],
  /** A retention or legal hold for the version `null` is acknowledged, but has no effect. */
  ignoresLockOfNull: ['seaweedfs'],
  /** A retention can't be removed. */
  keepsRetention: ['seaweedfs'],
  /** Setting a retention or legal hold gives the version the present time, and drops its content type. */
  lockRewritesVersion: ['seaweedfs'],
  /** A read of a version with a retention says that its legal hold is off. */
  showsHoldWithRetention: ['seaweedfs'],

  // Buckets and listings

  /** A PUT of an object creates its bucket, without versioning. */
  putCreatesBucket: ['seaweedfs'],
  /** A bucket is deleted with its objects, unless one is locked. */
  deletesFullBuckets: ['seaweedfs'],
  /** The marker for the next page is a key with a suffix, and a marker outside the prefix is refused. */
  ownMarkers: ['minio'],
  /** A listing of one object ends after the key that equals its prefix. A listing of uploads has only that key. */
  takesPrefixForKey: ['minio'],
} as const satisfies Record<string, readonly StandInKind[]>;

export type Quirk = keyof typeof quirks;

export function hasQuirk(kind: StandInKind, quirk: Quirk): boolean {
  return (quirks[quirk] as readonly StandInKind[]).includes(kind);
}

const likeS3 = {
  bucketExists: '409 BucketAlreadyOwnedByYou',
  absentVersion: '404 NoSuchVersion',
  absentPart: '416 InvalidPartNumber',
  tagsOfAbsentPlainObject: '404 NoSuchKey',
  unmetCondition: '412 PreconditionFailed',
  wrongDigest: '400 BadDigest',
  locked: '403 AccessDenied',
  pastRetention: '400 InvalidRequest',
  noRetention: '404 NoSuchObjectLockConfiguration',
  noLegalHold: '404 NoSuchObjectLockConfiguration',
  suspensionWithLock: '409 InvalidBucketState',
} as const;

export interface Dialect extends Readonly<Record<keyof typeof likeS3, Refusal>> {
  readonly server?: string;
  readonly defaultContentType?: string;
  /** Where `encoding-type=url` differs from the encoding in signatures. */
  readonly listingEscapes: Readonly<Record<string, string>>;
}

export const dialects: Readonly<Record<StandInKind, Dialect>> = {
  minio: {
    ...likeS3,
    server: 'MinIO',
    defaultContentType: 'binary/octet-stream',
    listingEscapes: { '%20': '+', '%2A': '*', '~': '%7E' },
    locked: '400 InvalidRequest',
    pastRetention: '400 MalformedXML',
    noRetention: '400 NoSuchObjectLockConfiguration',
    noLegalHold: '400 NoSuchObjectLockConfiguration',
    suspensionWithLock: '400 InvalidBucketState',
  },
  seaweedfs: {
    ...likeS3,
    server: 'SeaweedFS 30GB 4.18',
    defaultContentType: 'application/octet-stream',
    listingEscapes: { '%20': '+' },
    bucketExists: '409 BucketAlreadyExists',
    absentVersion: '404 NoSuchKey',
    absentPart: '400 InvalidPart',
    tagsOfAbsentPlainObject: '500 InternalError',
    noRetention: '404 ObjectLockConfigurationNotFoundError',
    noLegalHold: '404 NoSuchObjectLegalHold',
  },
  garage: {
    ...likeS3,
    listingEscapes: { '/': '%2F' },
    bucketExists: '200',
    absentPart: '400 InvalidPart',
    unmetCondition: '412',
    wrongDigest: '400 InvalidDigest',
  },
};

/** A refusal, a document, or a listing of objects from a store that doesn't know the subresource. */
type Unset = Refusal | `<${string}` | 'listing';

const acl =
  '<AccessControlPolicy><Owner><ID>admin</ID></Owner><AccessControlList><Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>admin</ID></Grantee><Permission>FULL_CONTROL</Permission></Grant></AccessControlList></AccessControlPolicy>';

const unsetLikeS3 = {
  acl,
  cors: '404 NoSuchCORSConfiguration',
  encryption: '404 ServerSideEncryptionConfigurationNotFoundError',
  lifecycle: '404 NoSuchLifecycleConfiguration',
  'object-lock': '404 ObjectLockConfigurationNotFoundError',
  policy: '404 NoSuchBucketPolicy',
  requestPayment: '<RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>',
  tagging: '404 NoSuchTagSet',
} as const;

/** The answers for settings that a bucket doesn't have. All other subresources get `501 NotImplemented`. */
export const unsetSettings: Readonly<Record<StandInKind, Readonly<Record<string, Unset>>>> = {
  minio: {
    ...unsetLikeS3,
    acl: `<${acl.slice(1).replace('admin', '').replace('<ID>admin</ID>', '')}`,
    location: '<LocationConstraint/>',
    logging: '<BucketLoggingStatus/>',
    notification: '<NotificationConfiguration/>',
    replication: '404 ReplicationConfigurationNotFoundError',
    website: '404 NoSuchWebsiteConfiguration',
  },
  seaweedfs: {
    ...unsetLikeS3,
    location: '<CreateBucketConfiguration/>',
    logging: 'listing',
    notification: 'listing',
    ownershipControls:
      '<OwnershipControls><Rule><ObjectOwnership></ObjectOwnership></Rule></OwnershipControls>',
    replication: 'listing',
    website: 'listing',
  },
  garage: { acl, cors: '404', lifecycle: '404', location: '<LocationConstraint/>', website: '204' },
};
