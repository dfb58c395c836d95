import { given } from '../../base/given.ts';
import {
  encodeBucketEncryption,
  parseBucketEncryption,
  type BucketEncryption,
} from '../../backend/content/encryption/bucket_encryption.ts';
import { S3Error } from '../errors.ts';
import { invalidArgument } from '../request/parameters.ts';
import { readDocument } from '../xml/documents.ts';
import { element, parent, root } from '../xml/write.ts';

const documentName = 'ServerSideEncryptionConfiguration';

/**
 * Converts the document to the text that is stored in the bucket's settings. As in S3, the KMS key needn't exist yet:
 * it is looked up when an object is written.
 */
export function readBucketEncryption(xml: Uint8Array): string {
  return encodeBucketEncryption(readConfiguration(xml));
}

function readConfiguration(xml: Uint8Array): BucketEncryption {
  const document = readDocument(xml, documentName);
  const [rule, ...others] = document.all('Rule');
  if (rule === undefined || others.length > 0) throw new S3Error('MalformedXML');
  const blocked = 'BlockedEncryptionTypes';
  const types = rule.all(blocked).flatMap((list) => list.texts('EncryptionType'));
  if (types.some((type) => type.trim() !== 'NONE'))
    throw new S3Error('NotImplemented', '', { Element: blocked });
  const [byDefault, ...more] = rule.all('ApplyServerSideEncryptionByDefault');
  if (byDefault === undefined || more.length > 0) throw new S3Error('MalformedXML');
  const bucketKey = readFlag(rule.text('BucketKeyEnabled'));
  const keyId = byDefault.text('KMSMasterKeyID')?.trim();
  switch (byDefault.requiredText('SSEAlgorithm').trim()) {
    case 'aws:kms':
      return {
        type: 'aws:kms',
        ...given({ keyId: keyId === '' ? undefined : keyId, bucketKey }),
      };
    case 'AES256':
      if (keyId === undefined || keyId === '') return { type: 'AES256', ...given({ bucketKey }) };
      throw invalidArgument(
        'KMSMasterKeyID',
        keyId,
        'a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms',
      );
    case 'aws:kms:dsse':
      throw new S3Error('NotImplemented', '', { Element: 'SSEAlgorithm' });
    default:
      throw new S3Error('MalformedXML');
  }
}

function readFlag(text: string | undefined): boolean | undefined {
  if (text === undefined) return undefined;
  const flag = text.trim();
  if (flag !== 'true' && flag !== 'false') throw new S3Error('MalformedXML');
  return flag === 'true';
}

export function bucketEncryptionXml(text: string): string {
  const encryption = parseBucketEncryption(text);
  const kms = encryption.type === 'aws:kms' ? encryption : undefined;
  return root(
    documentName,
    parent(
      'Rule',
      parent(
        'ApplyServerSideEncryptionByDefault',
        element('SSEAlgorithm', encryption.type),
        element('KMSMasterKeyID', kms?.keyId),
      ),
      element('BucketKeyEnabled', encryption.bucketKey === true),
    ),
  );
}
