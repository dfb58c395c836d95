import { bob } from '../../s3/testing/harness.ts';
import type { Table } from './table.ts';

const enabled = { Status: 'Enabled' };
const unknownElement = '400 MalformedXML';
const lists = '(Analytics|IntelligentTiering|Inventory|Metrics)';
const neverSet = 'A request that sets it is refused.';
const noArchive = 'No object is archived.';

export const s3Table: Table = {
  refused: {
    '*.(ObjectLockEventHold|Retention.EventHold)': ['ON'],
    '*.ObjectLockEventHoldDuration(Days|Years)': [1],
    '*.(EventHoldDuration|DefaultEventHold)': [{ Days: 1 }],
    'AbortMultipartUpload.IfMatchInitiatedTime': [new Date(0)],
    'CreateBucket.BucketNamespace': ['account-regional'],
    'CreateBucket.*.Bucket': [{ Type: 'Directory' }],
    'CreateBucket.*.Location': [{ Type: 'LocalZone' }],
    'PutBucketLogging.*.TargetGrants': [[{ Permission: 'READ' }]],
    'PutBucketNotificationConfiguration.*.EventBridgeConfiguration': [{}],
    'PutBucketReplication.*.Account': [bob.accountId],
    'PutBucketReplication.*.AccessControlTranslation': [{ Owner: 'Destination' }],
    'PutBucketReplication.*.(Metrics|ReplicationTime)': [enabled],
    'PutBucketReplication.*.Not': [{ Prefix: 'a' }, unknownElement],
    'PutBucketReplication.*.UseSourceMultiRegionKey': [enabled, unknownElement],
    'PutBucketRequestPayment.*.Payer': ['Requester'],
    'PutBucketVersioning.*.MFADelete': ['Enabled'],
    'PutObject.WriteOffsetBytes': [0],
    'RestoreObject.RestoreRequest': [{ Days: 1 }, '403 InvalidObjectState'],
  },
  ignored: {
    '*.RequestPayer': 'It agrees to charges, and there are none.',
    '*.MFA': 'It proves a second factor, and no bucket can require one.',
    '*.OptionalObjectAttributes': `It asks for the state of a restore. ${noArchive}`,
    'CopyObject.AnnotationDirective': 'No object has annotations, so both values give the same copy.',
    'Put(Bucket|Object)Acl.*.DisplayName': 'The ID names the account.',
    'Put(Bucket|Object)Acl.*.Grantee.Type': 'It follows from the element that names the grantee.',
    'Put(BucketReplication|ObjectLockConfiguration).Token': 'Object lock can be enabled without a token.',
    'PutBucketNotificationConfiguration.SkipDestinationValidation': 'No test event is ever sent.',
    'PutBucketPolicy.ConfirmRemoveSelfBucketAccess': 'The root can always replace the policy.',
    'RestoreObject.ChecksumAlgorithm': 'The operation fails whatever its body is.',
    [`(Get|List)Bucket${lists}*.(Id|ContinuationToken)`]: 'No bucket has such a configuration.',
  },
  absent: {
    '*.RequestCharged': 'Nothing is charged.',
    '*.(ArchiveStatus|Restore|RestoreStatus|RestoreOutputPath)': noArchive,
    '*.(AbortDate|AbortRuleId)': 'It only announces a lifecycle rule, which applies all the same.',
    '*.(BucketArn|BucketLocationName|BucketLocationType)': 'It describes a directory bucket.',
    '*.SSEKMSEncryptionContext': 'It only repeats the request.',
    '*.*EventHold*': neverSet,
    '*.(TargetGrants|EventBridgeConfiguration|Not|UseSourceMultiRegionKey)': neverSet,
    'Destination.(Account|AccessControlTranslation)': neverSet,
    'GetBucketAccelerateConfiguration.Status': neverSet,
    [`(Get|List)Bucket${lists}*.*(Configuration|List|Token)`]: neverSet,
    '(GetObject|HeadObject|GetObjectAttributes).DeleteMarker':
      'It comes only with an error, which has no output.',
    '(Get|Head)Object.MissingMeta': 'Only objects of older releases have names that no header can carry.',
    'Grantee.EmailAddress': 'A grant is stored with the ID of its account.',
    '(MultipartUpload|(Create|Abort)MultipartUpload|UploadPart*|ListParts).VersionId':
      'An upload gets its version when it is completed.',
    'MultipartUpload.Checksum(Algorithm|Type)': 'ListParts tells it to a client that resumes the upload.',
    'PutObject.Size': 'It answers an append, which is refused.',
  },
  guards: {
    '*.Expected(Source|)BucketOwner': [bob.accountId, '403'],
    '*.ContentMD5': [Buffer.alloc(16).toString('base64'), '400 BadDigest'],
    '*.(CopySource|)IfMatch': ['"other"', '412'],
    '*.(CopySourceIfUnmodifiedSince|IfUnmodifiedSince|IfMatchLastModifiedTime)': [new Date(1000), '412'],
    '(PutObject|CopyObject|CompleteMultipartUpload).(CopySource|)IfNoneMatch': ['*', '412'],
    '*.Grant(Read|Write|FullControl)*': ['id="nobody"', '400 InvalidArgument'],
    'DeleteObject.IfMatchSize': [999, '412'],
    'CompleteMultipartUpload.MpuObjectSize': [999, '400'],
  },
};
