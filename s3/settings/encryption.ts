import { given } from '../../base/given.ts';
import {
  encodeBucketEncryption,
  parseBucketEncryption,
  type EncryptionSetting,
} from '../../backend/content/encryption/bucket_encryption.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { readDocument } from '../xml/documents.ts';
import { malformedXml, type XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';
import { documentSetting } from './operations.ts';

/** With `true`, a PUT keeps nothing of the stored setting. A DELETE before it would leave a moment without protection. */
const replaceHeader = 'x-amz-s3d-replace';

export const encryption = documentSetting({
  name: 'encryption',
  subresource: 'encryption',
  get: ['GetBucketEncryption', 's3:GetEncryptionConfiguration'],
  put: ['PutBucketEncryption', 's3:PutEncryptionConfiguration'],
  delete: ['DeleteBucketEncryption', 's3:PutEncryptionConfiguration'],
  read(document, { headers, services, operation, isOwn }) {
    const setting = readConfiguration(document);
    const isOfClient = operation === 'PutBucketEncryption' && isOwn !== true;
    if (isOfClient && services.dialect().kmsKeys && setting.type === 'aws:kms' && setting.keyId === undefined)
      throw malformedXml('in the dialect minio, aws:kms needs a KMSMasterKeyID');
    return ({ settings }) => {
      const text = headers.get(replaceHeader) === 'true' ? undefined : settings.get('encryption');
      return encodeBucketEncryption({ ...keptParts(text, setting), ...setting });
    };
  },
  write: bucketEncryptionXml,
  implied: (bucket) =>
    bucket.isEncryptedAtRest === true ? encodeBucketEncryption({ type: 'AES256' }) : undefined,
  absent: 'ServerSideEncryptionConfigurationNotFoundError',
  document: {
    root: 'ServerSideEncryptionConfiguration',
    elements: {
      Rule: {
        ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'text', KMSMasterKeyID: 'text' },
        BucketKeyEnabled: 'text',
        BlockedEncryptionTypes: { 'EncryptionType*': 'text' },
      },
    },
  },
  apply: { key: 'encryption', merging: { kept: keptPlaces, replacing: { [replaceHeader]: 'true' } } },
  migration: { protects: true },
  export: { leftOut: 'default encryption', inUse: /<SSEAlgorithm>|>SSE-C</ },
  pair: { protects: true, rank: 5, stricter: (earlier, later) => later ?? earlier },
});

/** A client that sets only the default must not lift a block, and one that sets only a block must not end encryption. */
function keptParts(text: string | undefined, sent: EncryptionSetting): EncryptionSetting {
  if (text === undefined) return {};
  const { blocked, ...byDefault } = parseBucketEncryption(text);
  if (sent.type === undefined) return byDefault.type === undefined ? {} : byDefault;
  return sent.blocked === undefined && blocked === 'SSE-C' ? { blocked } : {};
}

function keptPlaces(text: string, document: string): (string | number)[][] {
  const { type, blocked } = keptParts(
    text,
    readConfiguration(readDocument(Buffer.from(document), encryption.document)),
  );
  if (type !== undefined) return [['Rules', 0, 'ApplyServerSideEncryptionByDefault']];
  return blocked === undefined ? [] : [['Rules', 0, 'BlockedEncryptionTypes']];
}

function readConfiguration(document: XmlElement): EncryptionSetting {
  const [rule, ...others] = document.all('Rule');
  if (rule === undefined || others.length > 0) throw new S3Error('MalformedXML');
  const setting: EncryptionSetting = { ...readDefault(rule), ...given({ blocked: readBlocked(rule) }) };
  if (setting.type === undefined && setting.blocked === undefined)
    throw malformedXml('a rule needs ApplyServerSideEncryptionByDefault or BlockedEncryptionTypes');
  return setting;
}

function readBlocked(rule: XmlElement): EncryptionSetting['blocked'] {
  const types = rule.all('BlockedEncryptionTypes').flatMap((list) => list.texts('EncryptionType'));
  const [type, ...others] = new Set(types.map((text) => text.trim()));
  if (others.length === 0 && (type === undefined || type === 'SSE-C' || type === 'NONE')) return type;
  throw malformedXml('EncryptionType must be either SSE-C or NONE');
}

/** As in S3, the KMS key needn't exist yet: it is looked up when an object is written. */
function readDefault(rule: XmlElement): EncryptionSetting {
  const [byDefault, ...more] = rule.all('ApplyServerSideEncryptionByDefault');
  if (more.length > 0) throw new S3Error('MalformedXML');
  const bucketKey = readFlag(rule.text('BucketKeyEnabled'));
  if (byDefault === undefined) return given({ bucketKey });
  const keyId = byDefault.text('KMSMasterKeyID')?.trim();
  switch (byDefault.choice('SSEAlgorithm', ['AES256', 'aws:kms', 'aws:kms:dsse'])) {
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
  }
}

function readFlag(text: string | undefined): boolean | undefined {
  if (text === undefined) return undefined;
  const flag = text.trim();
  if (flag !== 'true' && flag !== 'false') throw malformedXml('BucketKeyEnabled must be true or false');
  return flag === 'true';
}

function bucketEncryptionXml(text: string): string {
  const stored = parseBucketEncryption(text);
  const kms = stored.type === 'aws:kms' ? stored : undefined;
  return root(
    encryption.document.root,
    parent(
      'Rule',
      stored.type === undefined
        ? ''
        : parent(
            'ApplyServerSideEncryptionByDefault',
            element('SSEAlgorithm', stored.type),
            element('KMSMasterKeyID', kms?.keyId),
          ),
      element('BucketKeyEnabled', stored.bucketKey === true),
      stored.blocked === undefined
        ? ''
        : parent('BlockedEncryptionTypes', element('EncryptionType', stored.blocked)),
    ),
  );
}
