import { malformedXml, readXml, type XmlElement } from './read.ts';

/** Child elements by name. A star marks those that may stand several times; all others may stand once. */
export interface Elements {
  readonly [name: string]: Elements | typeof text;
}

/** Content of an element without children. */
const text = 'text';

const tags: Elements = { 'Tag*': { Key: text, Value: text } };
const grants: Elements = {
  'Grant*': {
    Grantee: { Type: text, ID: text, DisplayName: text, EmailAddress: text, URI: text },
    Permission: text,
  },
};
const lifecycleConditions: Elements = {
  Prefix: text,
  ObjectSizeGreaterThan: text,
  ObjectSizeLessThan: text,
};
const notification: Elements = {
  Id: text,
  'Event*': text,
  Filter: { S3Key: { 'FilterRule*': { Name: text, Value: text } } },
};

/**
 * Elements of all documents that clients send, as in https://docs.aws.amazon.com/AmazonS3/latest/API/. Some of them are
 * features that don't exist here: whoever reads the document refuses these by name.
 */
export const documents = {
  AccessControlPolicy: { Owner: { ID: text, DisplayName: text }, AccessControlList: grants },
  BucketLoggingStatus: {
    LoggingEnabled: {
      TargetBucket: text,
      TargetPrefix: text,
      TargetGrants: grants,
      TargetObjectKeyFormat: { SimplePrefix: {}, PartitionedPrefix: { PartitionDateSource: text } },
    },
  },
  CompleteMultipartUpload: {
    'Part*': {
      PartNumber: text,
      ETag: text,
      ChecksumCRC32: text,
      ChecksumCRC32C: text,
      ChecksumCRC64NVME: text,
      ChecksumMD5: text,
      ChecksumSHA1: text,
      ChecksumSHA256: text,
      ChecksumSHA512: text,
      ChecksumXXHASH64: text,
      ChecksumXXHASH3: text,
      ChecksumXXHASH128: text,
    },
  },
  CORSConfiguration: {
    'CORSRule*': {
      ID: text,
      'AllowedOrigin*': text,
      'AllowedMethod*': text,
      'AllowedHeader*': text,
      'ExposeHeader*': text,
      MaxAgeSeconds: text,
    },
  },
  CreateBucketConfiguration: {
    LocationConstraint: text,
    Location: { Name: text, Type: text },
    Bucket: { DataRedundancy: text, Type: text },
    Tags: tags,
  },
  Delete: {
    'Object*': { Key: text, VersionId: text, ETag: text, LastModifiedTime: text, Size: text },
    Quiet: text,
  },
  LegalHold: { Status: text },
  LifecycleConfiguration: {
    'Rule*': {
      ID: text,
      Status: text,
      Prefix: text,
      Filter: {
        ...lifecycleConditions,
        Tag: { Key: text, Value: text },
        And: { ...lifecycleConditions, ...tags },
      },
      Expiration: { Days: text, Date: text, ExpiredObjectDeleteMarker: text },
      NoncurrentVersionExpiration: { NoncurrentDays: text, NewerNoncurrentVersions: text },
      AbortIncompleteMultipartUpload: { DaysAfterInitiation: text },
      'Transition*': { Days: text, Date: text, StorageClass: text },
      'NoncurrentVersionTransition*': {
        NoncurrentDays: text,
        NewerNoncurrentVersions: text,
        StorageClass: text,
      },
    },
  },
  NotificationConfiguration: {
    'TopicConfiguration*': { ...notification, Topic: text },
    'QueueConfiguration*': { ...notification, Queue: text },
    'CloudFunctionConfiguration*': { ...notification, CloudFunction: text },
    EventBridgeConfiguration: {},
  },
  ObjectLockConfiguration: {
    ObjectLockEnabled: text,
    Rule: { DefaultRetention: { Mode: text, Days: text, Years: text } },
  },
  OwnershipControls: { Rule: { ObjectOwnership: text } },
  PublicAccessBlockConfiguration: {
    BlockPublicAcls: text,
    IgnorePublicAcls: text,
    BlockPublicPolicy: text,
    RestrictPublicBuckets: text,
  },
  ReplicationConfiguration: {
    Role: text,
    'Rule*': {
      ID: text,
      Status: text,
      Priority: text,
      Prefix: text,
      Filter: { Prefix: text, Tag: { Key: text, Value: text }, And: { Prefix: text, ...tags } },
      DeleteMarkerReplication: { Status: text },
      // An extension of MinIO, which its SDKs send.
      DeleteReplication: { Status: text },
      ExistingObjectReplication: { Status: text },
      SourceSelectionCriteria: {
        SseKmsEncryptedObjects: { Status: text },
        ReplicaModifications: { Status: text },
      },
      Destination: {
        Bucket: text,
        StorageClass: text,
        Account: text,
        AccessControlTranslation: { Owner: text },
        EncryptionConfiguration: { ReplicaKmsKeyID: text },
        Metrics: { Status: text, EventThreshold: { Minutes: text } },
        ReplicationTime: { Status: text, Time: { Minutes: text } },
      },
    },
  },
  RequestPaymentConfiguration: { Payer: text },
  Retention: { Mode: text, RetainUntilDate: text },
  ServerSideEncryptionConfiguration: {
    Rule: {
      ApplyServerSideEncryptionByDefault: { SSEAlgorithm: text, KMSMasterKeyID: text },
      BucketKeyEnabled: text,
      BlockedEncryptionTypes: { 'EncryptionType*': text },
    },
  },
  TagResourceRequest: { Tags: tags },
  Tagging: { TagSet: tags },
  VersioningConfiguration: { Status: text, MfaDelete: text },
  WebsiteConfiguration: {
    RedirectAllRequestsTo: { HostName: text, Protocol: text },
    IndexDocument: { Suffix: text },
    ErrorDocument: { Key: text },
    RoutingRules: {
      'RoutingRule*': {
        Condition: { KeyPrefixEquals: text, HttpErrorCodeReturnedEquals: text },
        Redirect: {
          Protocol: text,
          HostName: text,
          ReplaceKeyPrefixWith: text,
          ReplaceKeyWith: text,
          HttpRedirectCode: text,
        },
      },
    },
  },
} satisfies Record<string, Elements>;

/**
 * Roots that released SDKs of AWS sent instead: the name of the type in their model, where it differs from that of the
 * element. Version 3.3 of the SDK for JavaScript sends all four.
 */
const otherRoots: Partial<Record<keyof typeof documents, string>> = {
  CompleteMultipartUpload: 'CompletedMultipartUpload',
  LegalHold: 'ObjectLockLegalHold',
  LifecycleConfiguration: 'BucketLifecycleConfiguration',
  Retention: 'ObjectLockRetention',
};

/**
 * Parses a request's document. An element that the document can't have, or has too often, is refused: if it were passed
 * over, the condition that keeps an object could be lost with it. Whether elements are missing is for the caller to
 * check, because S3 has several errors for that.
 * @param bytes the whole document; the caller has limited its size.
 * @param options.maxTags as for `readXml`
 * @returns the root element.
 * @throws S3Error MalformedXML that names the element
 */
export function readDocument(
  bytes: Uint8Array,
  name: keyof typeof documents,
  options: { readonly maxTags?: number } = {},
): XmlElement {
  const document = readXml(bytes, name, { ...options, otherRoot: otherRoots[name] });
  check(document, { name, elements: documents[name] });
  return document;
}

function check(element: XmlElement, expected: { readonly name: string; readonly elements: Elements }): void {
  const { elements } = expected;
  for (const name of element.names) {
    const isRepeatable = Object.hasOwn(elements, `${name}*`);
    const content =
      isRepeatable || Object.hasOwn(elements, name) ? elements[isRepeatable ? `${name}*` : name] : undefined;
    if (content === undefined) throw malformedXml(`${expected.name} has no element ${name.slice(0, 64)}`);
    const children = element.all(name);
    if (children.length > 1 && !isRepeatable)
      throw malformedXml(`${expected.name} has ${name} more than once`);
    if (content === text) continue;
    for (const child of children) check(child, { name, elements: content });
  }
}
