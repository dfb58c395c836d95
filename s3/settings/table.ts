import { encodeBucketEncryption } from '../../backend/content/encryption/bucket_encryption.ts';
import { corsConfigurationXml, readCorsConfiguration } from '../cors/configuration.ts';
import { loggingXml } from '../access_log/configuration.ts';
import { S3Error } from '../errors.ts';
import { readLifecycleConfiguration } from '../lifecycle/read_configuration.ts';
import { lifecycleConfigurationXml } from '../lifecycle/write_configuration.ts';
import { replicationConfigurationXml } from '../replication/write_configuration.ts';
import { maxBucketTags, readTagging, taggingXml } from '../request/tags.ts';
import { readWebsiteConfiguration, websiteXml } from '../website/configuration.ts';
import { readDocument } from '../xml/documents.ts';
import { element, root } from '../xml/write.ts';
import { bucketEncryptionXml, readBucketEncryption } from './encryption.ts';
import { readBucketLogging } from './logging.ts';
import { notificationXml, readNotificationConfiguration } from './notification.ts';
import { lockConfigurationXml, readLockConfiguration } from './object_lock.ts';
import { readBucketReplication } from './replication.ts';
import type { DocumentSetting } from './operations.ts';
import { ownershipControlsXml, readOwnershipControls } from './ownership.ts';
import { publicAccessBlockXml, readPublicAccessBlock } from './public_access_block.ts';

/**
 * Settings of a bucket that clients read, replace and delete as one XML document. `get`, `put` and `delete` each hold
 * the name of the operation in S3 and the action that the caller needs permission for.
 */
export const documentSettings: readonly DocumentSetting[] = [
  {
    subresource: 'cors',
    setting: 'cors',
    get: ['GetBucketCors', 's3:GetBucketCORS'],
    put: ['PutBucketCors', 's3:PutBucketCORS'],
    delete: ['DeleteBucketCors', 's3:PutBucketCORS'],
    // As in S3.
    maxBytes: 64 * 1024,
    read: readCorsConfiguration,
    write: corsConfigurationXml,
    absent: 'NoSuchCORSConfiguration',
  },
  {
    subresource: 'encryption',
    setting: 'encryption',
    get: ['GetBucketEncryption', 's3:GetEncryptionConfiguration'],
    put: ['PutBucketEncryption', 's3:PutEncryptionConfiguration'],
    delete: ['DeleteBucketEncryption', 's3:PutEncryptionConfiguration'],
    read: readBucketEncryption,
    write: bucketEncryptionXml,
    implied: (bucket) =>
      bucket.isEncryptedAtRest === true ? encodeBucketEncryption({ type: 'AES256' }) : undefined,
    absent: 'ServerSideEncryptionConfigurationNotFoundError',
  },
  {
    subresource: 'lifecycle',
    setting: 'lifecycle',
    get: ['GetBucketLifecycleConfiguration', 's3:GetLifecycleConfiguration'],
    put: ['PutBucketLifecycleConfiguration', 's3:PutLifecycleConfiguration'],
    delete: ['DeleteBucketLifecycle', 's3:PutLifecycleConfiguration'],
    // Enough for the 1,000 rules that a configuration can have.
    maxBytes: 1024 * 1024,
    read: readLifecycleConfiguration,
    write: lifecycleConfigurationXml,
    // Terraform waits until it reads back this default of S3.
    headers: { 'x-amz-transition-default-minimum-object-size': 'all_storage_classes_128K' },
    absent: 'NoSuchLifecycleConfiguration',
  },
  {
    subresource: 'logging',
    setting: 'logging',
    get: ['GetBucketLogging', 's3:GetBucketLogging'],
    put: ['PutBucketLogging', 's3:PutBucketLogging'],
    digestRequired: false,
    read: readBucketLogging,
    write: loggingXml,
    absent: () => root('BucketLoggingStatus'),
  },
  {
    subresource: 'notification',
    setting: 'notification',
    get: ['GetBucketNotificationConfiguration', 's3:GetBucketNotification'],
    put: ['PutBucketNotificationConfiguration', 's3:PutBucketNotification'],
    digestRequired: false,
    read: (xml, call) => readNotificationConfiguration(xml, call.services.notifications),
    write: notificationXml,
    absent: () => root('NotificationConfiguration'),
  },
  {
    subresource: 'object-lock',
    setting: 'object-lock',
    get: ['GetObjectLockConfiguration', 's3:GetBucketObjectLockConfiguration'],
    put: ['PutObjectLockConfiguration', 's3:PutBucketObjectLockConfiguration'],
    digestRequired: false,
    maxBytes: 64 * 1024,
    read: readLockConfiguration,
    write: lockConfigurationXml,
    absent: 'ObjectLockConfigurationNotFoundError',
  },
  {
    subresource: 'ownershipControls',
    setting: 'ownership',
    get: ['GetBucketOwnershipControls', 's3:GetBucketOwnershipControls'],
    put: ['PutBucketOwnershipControls', 's3:PutBucketOwnershipControls'],
    delete: ['DeleteBucketOwnershipControls', 's3:PutBucketOwnershipControls'],
    digestRequired: false,
    maxBytes: 16 * 1024,
    read: readOwnershipControls,
    write: ownershipControlsXml,
    absent: 'OwnershipControlsNotFoundError',
  },
  {
    subresource: 'publicAccessBlock',
    setting: 'public-access-block',
    get: ['GetPublicAccessBlock', 's3:GetBucketPublicAccessBlock'],
    put: ['PutPublicAccessBlock', 's3:PutBucketPublicAccessBlock'],
    delete: ['DeletePublicAccessBlock', 's3:PutBucketPublicAccessBlock'],
    digestRequired: false,
    maxBytes: 16 * 1024,
    read: readPublicAccessBlock,
    write: publicAccessBlockXml,
    absent: 'NoSuchPublicAccessBlockConfiguration',
  },
  {
    subresource: 'replication',
    setting: 'replication',
    get: ['GetBucketReplication', 's3:GetReplicationConfiguration'],
    put: ['PutBucketReplication', 's3:PutReplicationConfiguration'],
    delete: ['DeleteBucketReplication', 's3:PutReplicationConfiguration'],
    maxBytes: 1024 * 1024,
    read: readBucketReplication,
    write: replicationConfigurationXml,
    absent: 'ReplicationConfigurationNotFoundError',
  },
  {
    subresource: 'requestPayment',
    setting: 'request-payment',
    get: ['GetBucketRequestPayment', 's3:GetBucketRequestPayment'],
    put: ['PutBucketRequestPayment', 's3:PutBucketRequestPayment'],
    read: readRequestPayment,
    write: requestPaymentXml,
    absent: () => requestPaymentXml('BucketOwner'),
  },
  {
    subresource: 'tagging',
    setting: 'tagging',
    get: ['GetBucketTagging', 's3:GetBucketTagging'],
    put: ['PutBucketTagging', 's3:PutBucketTagging'],
    delete: ['DeleteBucketTagging', 's3:PutBucketTagging'],
    read: (xml) => {
      const tags = readTagging(xml, { maxTags: maxBucketTags });
      return tags.size === 0 ? undefined : JSON.stringify([...tags]);
    },
    write: (text) => taggingXml(JSON.parse(text) as [string, string][]),
    absent: 'NoSuchTagSet',
  },
  {
    subresource: 'website',
    setting: 'website',
    get: ['GetBucketWebsite', 's3:GetBucketWebsite'],
    put: ['PutBucketWebsite', 's3:PutBucketWebsite'],
    delete: ['DeleteBucketWebsite', 's3:DeleteBucketWebsite'],
    digestRequired: false,
    read: readWebsiteConfiguration,
    write: websiteXml,
    absent: 'NoSuchWebsiteConfiguration',
  },
];

/**
 * Accepts only `BucketOwner`, which is the default and isn't stored. This store bills nobody, so it can't make
 * requesters pay.
 */
function readRequestPayment(xml: Uint8Array): undefined {
  const payer = readDocument(xml, 'RequestPaymentConfiguration').requiredText('Payer').trim();
  if (payer === 'Requester') throw new S3Error('NotImplemented', '', { Element: 'Payer' });
  if (payer !== 'BucketOwner') throw new S3Error('MalformedXML');
  return undefined;
}

function requestPaymentXml(payer: string): string {
  return root('RequestPaymentConfiguration', element('Payer', payer));
}
