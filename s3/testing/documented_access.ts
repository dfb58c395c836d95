import { createHash } from 'node:crypto';

/** Request of an operation, for a bucket that has an object with the key `k`. */
export interface DocumentedRequest {
  readonly method: string;
  /** Request target after the bucket's name, such as `/k?acl`. */
  readonly target: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** Names of what a request needs in addition to the object `k`. */
export interface Prepared {
  readonly bucket: string;
  /** ID of a version of `k` under GOVERNANCE retention. */
  readonly versionId: string;
  /** ID of an upload to `k` that was started with the headers `newObject`. */
  readonly uploadId: string;
}

/** The permissions that AWS documents for one operation. */
export interface DocumentedAccess {
  readonly operation: string;
  readonly request: (names: Prepared) => DocumentedRequest;
  /** Actions that the caller needs on the key `k`, each without `s3:`. */
  readonly onObject?: string;
  /** Actions that the caller needs on the bucket. */
  readonly onBucket?: string;
  /** Actions that only the caller's own policy can grant, because there is no bucket yet. */
  readonly ownPolicy?: string;
  /** Condition keys of the first action, with the values that the operation uses. */
  readonly keys?: (names: Prepared) => Readonly<Record<string, string>>;
  readonly anonymous?: boolean;
}

const untilMs = Date.UTC(2099, 0, 1);
const until = new Date(untilMs).toISOString();

/** Headers for a new object that need a permission each, and the condition keys that test them. */
export const newObject: Readonly<Record<string, string>> = {
  'x-amz-acl': 'public-read',
  'x-amz-tagging': 'team=red',
  'x-amz-object-lock-mode': 'GOVERNANCE',
  'x-amz-object-lock-retain-until-date': until,
  'x-amz-object-lock-legal-hold': 'OFF',
  'x-amz-storage-class': 'STANDARD',
  'x-amz-website-redirect-location': '/other',
};
const newObjectActions =
  'PutObject PutObjectAcl PutObjectTagging PutObjectRetention PutObjectLegalHold' as const;
const newObjectKeys = {
  's3:x-amz-acl': 'public-read',
  's3:RequestObjectTag/team': 'red',
  's3:RequestObjectTagKeys': 'team',
  's3:object-lock-mode': 'GOVERNANCE',
  's3:object-lock-retain-until-date': until,
  's3:object-lock-legal-hold': 'OFF',
  's3:x-amz-storage-class': 'STANDARD',
  's3:x-amz-website-redirect-location': '/other',
};
/** Headers that an operation ignores. If a condition key got its value from them, clients could choose it. */
const ignored = {
  'x-amz-acl': 'private',
  'x-amz-tagging': 'team=blue',
  'x-amz-object-lock-mode': 'COMPLIANCE',
  'x-amz-object-lock-retain-until-date': '2030-01-01T00:00:00Z',
  'x-amz-object-lock-legal-hold': 'ON',
  'x-amz-storage-class': 'GLACIER',
};

const xml = (root: string, inside: string): string => `<${root}>${inside}</${root}>`;
const tagging = xml('Tagging', xml('TagSet', xml('Tag', '<Key>team</Key><Value>red</Value>')));
const digested = (body: string): Pick<DocumentedRequest, 'headers' | 'body'> => ({
  body,
  headers: { 'content-md5': createHash('md5').update(body).digest('base64') },
});
const get = (target: string) => (): DocumentedRequest => ({ method: 'GET', target });
const put =
  (target: string, body = '') =>
  (): DocumentedRequest => ({ method: 'PUT', target, body });
const del = (target: string) => (): DocumentedRequest => ({ method: 'DELETE', target });
const ofVersion = ({ versionId }: Prepared): Readonly<Record<string, string>> => ({
  's3:VersionId': versionId,
});

/** Returns the rows of a setting that is read, replaced and deleted by sub-resource. */
function setting(
  subresource: string,
  rows: Readonly<Partial<Record<'GET' | 'PUT' | 'DELETE', readonly [operation: string, action: string]>>>,
): DocumentedAccess[] {
  return Object.entries(rows).map(([method, [operation, onBucket]]) => ({
    operation,
    onBucket,
    request: () => ({ method, target: `?${subresource}`, ...(method === 'PUT' ? digested('<x/>') : {}) }),
  }));
}

const formBody = [
  ['key', 'k'],
  ['acl', 'public-read'],
  ['tagging', tagging],
  ['file', 'x'],
]
  .map(([name, value]) => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`)
  .join('');

/**
 * Operations with the actions and condition keys that AWS documents for them:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html and
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
 */
export const documentedAccess: readonly DocumentedAccess[] = [
  {
    operation: 'GetObject',
    request: get('/k'),
    onObject: 'GetObject',
    keys: () => ({ 's3:ExistingObjectTag/team': 'red' }),
  },
  {
    operation: 'GetObject',
    request: ({ versionId }) => ({ method: 'GET', target: `/k?versionId=${versionId}` }),
    onObject: 'GetObjectVersion',
    keys: ofVersion,
  },
  { operation: 'HeadObject', request: () => ({ method: 'HEAD', target: '/k' }), onObject: 'GetObject' },
  {
    operation: 'GetObjectAttributes',
    request: () => ({
      method: 'GET',
      target: '/k?attributes',
      headers: { 'x-amz-object-attributes': 'ETag' },
    }),
    onObject: 'GetObjectAttributes GetObject',
    keys: () => ({ 's3:ExistingObjectTag/team': 'red' }),
  },
  {
    operation: 'GetObjectAttributes',
    request: ({ versionId }) => ({
      method: 'GET',
      target: `/k?attributes&versionId=${versionId}`,
      headers: { 'x-amz-object-attributes': 'ETag' },
    }),
    onObject: 'GetObjectVersionAttributes GetObjectVersion',
    keys: ofVersion,
  },
  {
    operation: 'PutObject',
    request: () => ({ method: 'PUT', target: '/k', headers: newObject, body: 'x' }),
    onObject: newObjectActions,
    keys: () => ({ ...newObjectKeys, 's3:ObjectCreationOperation': 'true' }),
  },
  ...['if-match', 'if-none-match'].map((condition) => ({
    operation: 'PutObject',
    request: () => ({ method: 'PUT', target: '/k', headers: { [condition]: '"e"' }, body: 'x' }),
    onObject: 'PutObject GetObject',
    keys: (): Record<string, string> => (condition === 'if-match' ? { 's3:if-match': '"e"' } : {}),
  })),
  {
    operation: 'PutObject',
    request: () => ({ method: 'PUT', target: '/k', headers: { 'if-none-match': '*' }, body: 'x' }),
    onObject: 'PutObject',
    keys: () => ({ 's3:if-none-match': '*' }),
  },
  {
    operation: 'PostObject',
    anonymous: true,
    request: () => ({
      method: 'POST',
      target: '',
      headers: { 'content-type': 'multipart/form-data; boundary=b' },
      body: `${formBody}--b--\r\n`,
    }),
    onObject: 'PutObject PutObjectAcl PutObjectTagging',
    keys: () => ({ 's3:x-amz-acl': 'public-read', 's3:RequestObjectTag/team': 'red' }),
  },
  {
    operation: 'CopyObject',
    request: ({ bucket, versionId }) => ({
      method: 'PUT',
      target: '/k',
      headers: {
        ...newObject,
        'x-amz-tagging-directive': 'REPLACE',
        'x-amz-copy-source': `${bucket}/k?versionId=${versionId}`,
      },
    }),
    onObject: `${newObjectActions} GetObjectVersion`,
    keys: ({ bucket }) => ({ ...newObjectKeys, 's3:x-amz-copy-source': `${bucket}/k` }),
  },
  {
    operation: 'CopyObject',
    request: ({ bucket }) => ({
      method: 'PUT',
      target: '/k',
      headers: { 'x-amz-copy-source': `${bucket}/k`, 'x-amz-metadata-directive': 'REPLACE' },
    }),
    onObject: 'PutObject GetObject GetObjectTagging PutObjectTagging',
  },
  {
    operation: 'RenameObject',
    request: () => ({ method: 'PUT', target: '/k?renameObject', headers: { 'x-amz-rename-source': 'k' } }),
    onObject: 'PutObject GetObject DeleteObject',
  },
  {
    operation: 'DeleteObject',
    request: () => ({ method: 'DELETE', target: '/k', headers: { 'if-match': '*' } }),
    onObject: 'DeleteObject',
    keys: () => ({ 's3:if-match': '*', 's3:ExistingObjectTag/team': 'red' }),
  },
  {
    operation: 'DeleteObject',
    request: ({ versionId }) => ({
      method: 'DELETE',
      target: `/k?versionId=${versionId}`,
      headers: { 'x-amz-bypass-governance-retention': 'true' },
    }),
    onObject: 'DeleteObjectVersion BypassGovernanceRetention',
    keys: ofVersion,
  },
  {
    operation: 'DeleteObjects',
    request: () => ({
      method: 'POST',
      target: '?delete',
      ...digested(xml('Delete', xml('Object', '<Key>k</Key><ETag>"e"</ETag>'))),
    }),
    onObject: 'DeleteObject GetObject',
    keys: () => ({ 's3:if-match': '"e"' }),
  },
  {
    operation: 'DeleteObjects',
    request: ({ versionId }) => {
      const { body, headers } = digested(
        xml('Delete', xml('Object', `<Key>k</Key><VersionId>${versionId}</VersionId>`)),
      );
      return {
        method: 'POST',
        target: '?delete',
        body: body ?? '',
        headers: { ...headers, 'x-amz-bypass-governance-retention': 'true' },
      };
    },
    onObject: 'BypassGovernanceRetention DeleteObjectVersion',
    keys: ofVersion,
  },
  { operation: 'GetObjectAcl', request: get('/k?acl'), onObject: 'GetObjectAcl' },
  {
    operation: 'GetObjectAcl',
    request: ({ versionId }) => ({ method: 'GET', target: `/k?acl&versionId=${versionId}` }),
    onObject: 'GetObjectVersionAcl',
    keys: ofVersion,
  },
  {
    operation: 'PutObjectAcl',
    request: () => ({ method: 'PUT', target: '/k?acl', headers: { 'x-amz-acl': 'public-read' } }),
    onObject: 'PutObjectAcl',
    keys: () => ({ 's3:x-amz-acl': 'public-read' }),
  },
  {
    operation: 'PutObjectAcl',
    request: ({ versionId }) => ({
      method: 'PUT',
      target: `/k?acl&versionId=${versionId}`,
      headers: { 'x-amz-acl': 'public-read' },
    }),
    onObject: 'PutObjectVersionAcl',
    keys: ofVersion,
  },
  { operation: 'GetObjectTagging', request: get('/k?tagging'), onObject: 'GetObjectTagging' },
  {
    operation: 'PutObjectTagging',
    request: () => ({ method: 'PUT', target: '/k?tagging', headers: ignored, body: tagging }),
    onObject: 'PutObjectTagging',
    keys: () => ({ 's3:RequestObjectTag/team': 'red', 's3:RequestObjectTagKeys': 'team' }),
  },
  { operation: 'DeleteObjectTagging', request: del('/k?tagging'), onObject: 'DeleteObjectTagging' },
  {
    operation: 'RestoreObject',
    request: () => ({ method: 'POST', target: '/k?restore', body: xml('RestoreRequest', '<Days>1</Days>') }),
    onObject: 'RestoreObject',
  },
  { operation: 'GetObjectRetention', request: get('/k?retention'), onObject: 'GetObjectRetention' },
  {
    operation: 'PutObjectRetention',
    request: ({ versionId }) => ({
      method: 'PUT',
      target: `/k?retention&versionId=${versionId}`,
      headers: { ...ignored, 'x-amz-bypass-governance-retention': 'true' },
      body: xml(
        'Retention',
        `<Mode>GOVERNANCE</Mode><RetainUntilDate>2098-01-01T00:00:00Z</RetainUntilDate>`,
      ),
    }),
    onObject: 'PutObjectRetention BypassGovernanceRetention',
    keys: (names) => ({
      ...ofVersion(names),
      's3:object-lock-mode': 'GOVERNANCE',
      's3:object-lock-retain-until-date': '2098-01-01T00:00:00.000Z',
    }),
  },
  { operation: 'GetObjectLegalHold', request: get('/k?legal-hold'), onObject: 'GetObjectLegalHold' },
  {
    operation: 'PutObjectLegalHold',
    request: () => ({
      method: 'PUT',
      target: '/k?legal-hold',
      headers: ignored,
      body: xml('LegalHold', '<Status>OFF</Status>'),
    }),
    onObject: 'PutObjectLegalHold',
    keys: () => ({ 's3:object-lock-legal-hold': 'OFF' }),
  },
  {
    operation: 'CreateMultipartUpload',
    request: () => ({ method: 'POST', target: '/k?uploads', headers: newObject }),
    onObject: newObjectActions,
    keys: () => newObjectKeys,
  },
  {
    operation: 'UploadPart',
    request: ({ uploadId }) => ({
      method: 'PUT',
      target: `/k?partNumber=1&uploadId=${uploadId}`,
      headers: ignored,
      body: 'x',
    }),
    onObject: 'PutObject',
    keys: () => ({ ...newObjectKeys, 's3:ObjectCreationOperation': 'false' }),
  },
  {
    operation: 'UploadPartCopy',
    request: ({ uploadId, bucket }) => ({
      method: 'PUT',
      target: `/k?partNumber=1&uploadId=${uploadId}`,
      headers: { ...ignored, 'x-amz-copy-source': `${bucket}/k` },
    }),
    onObject: 'PutObject GetObject',
    keys: ({ bucket }) => ({ ...newObjectKeys, 's3:x-amz-copy-source': `${bucket}/k` }),
  },
  {
    operation: 'ListParts',
    request: ({ uploadId }) => ({ method: 'GET', target: `/k?uploadId=${uploadId}` }),
    onObject: 'ListMultipartUploadParts',
  },
  {
    operation: 'CompleteMultipartUpload',
    request: ({ uploadId }) => ({
      method: 'POST',
      target: `/k?uploadId=${uploadId}`,
      headers: ignored,
      body: xml('CompleteMultipartUpload', xml('Part', '<PartNumber>1</PartNumber><ETag>e</ETag>')),
    }),
    onObject: 'PutObject',
    keys: () => newObjectKeys,
  },
  {
    operation: 'AbortMultipartUpload',
    request: ({ uploadId }) => ({ method: 'DELETE', target: `/k?uploadId=${uploadId}` }),
    onObject: 'AbortMultipartUpload',
  },

  {
    operation: 'ListObjects',
    request: get('?prefix=k&delimiter=%2F&max-keys=5'),
    onBucket: 'ListBucket',
    keys: () => ({ 's3:prefix': 'k', 's3:delimiter': '/', 's3:max-keys': '5' }),
  },
  {
    operation: 'ListObjectsV2',
    request: get('?list-type=2&prefix=k&delimiter=%2F&max-keys=5'),
    onBucket: 'ListBucket',
    keys: () => ({ 's3:prefix': 'k', 's3:delimiter': '/', 's3:max-keys': '5' }),
  },
  {
    operation: 'ListObjectVersions',
    request: get('?versions&prefix=k&delimiter=%2F&max-keys=5'),
    onBucket: 'ListBucketVersions',
    keys: () => ({ 's3:prefix': 'k', 's3:delimiter': '/', 's3:max-keys': '5' }),
  },
  { operation: 'ListMultipartUploads', request: get('?uploads'), onBucket: 'ListBucketMultipartUploads' },
  { operation: 'HeadBucket', request: () => ({ method: 'HEAD', target: '' }), onBucket: 'ListBucket' },
  { operation: 'GetBucketLocation', request: get('?location'), onBucket: 'GetBucketLocation' },
  {
    operation: 'GetBucketAccelerateConfiguration',
    request: get('?accelerate'),
    onBucket: 'GetAccelerateConfiguration',
  },
  ...setting('replication', {
    GET: ['GetBucketReplication', 'GetReplicationConfiguration'],
    PUT: ['PutBucketReplication', 'PutReplicationConfiguration'],
    DELETE: ['DeleteBucketReplication', 'PutReplicationConfiguration'],
  }),
  ...Object.entries({
    Analytics: '?analytics',
    IntelligentTiering: '?intelligent-tiering',
    Inventory: '?inventory',
    Metrics: '?metrics',
  }).flatMap(([kind, query]) => {
    const onBucket = `Get${kind}Configuration`;
    return [
      { operation: `ListBucket${kind}Configurations`, request: get(query), onBucket },
      { operation: `GetBucket${kind}Configuration`, request: get(`${query}&id=1`), onBucket },
    ];
  }),
  { operation: 'GetBucketVersioning', request: get('?versioning'), onBucket: 'GetBucketVersioning' },
  {
    operation: 'PutBucketVersioning',
    request: put('?versioning', xml('VersioningConfiguration', '<Status>Enabled</Status>')),
    onBucket: 'PutBucketVersioning',
  },
  { operation: 'GetBucketAcl', request: get('?acl'), onBucket: 'GetBucketAcl' },
  {
    operation: 'PutBucketAcl',
    request: () => ({ method: 'PUT', target: '?acl', headers: { 'x-amz-acl': 'public-read' } }),
    onBucket: 'PutBucketAcl',
    keys: () => ({ 's3:x-amz-acl': 'public-read' }),
  },
  { operation: 'GetBucketPolicyStatus', request: get('?policyStatus'), onBucket: 'GetBucketPolicyStatus' },
  ...setting('policy', {
    GET: ['GetBucketPolicy', 'GetBucketPolicy'],
    PUT: ['PutBucketPolicy', 'PutBucketPolicy'],
    DELETE: ['DeleteBucketPolicy', 'DeleteBucketPolicy'],
  }),
  ...setting('cors', {
    GET: ['GetBucketCors', 'GetBucketCORS'],
    PUT: ['PutBucketCors', 'PutBucketCORS'],
    DELETE: ['DeleteBucketCors', 'PutBucketCORS'],
  }),
  ...setting('encryption', {
    GET: ['GetBucketEncryption', 'GetEncryptionConfiguration'],
    PUT: ['PutBucketEncryption', 'PutEncryptionConfiguration'],
    DELETE: ['DeleteBucketEncryption', 'PutEncryptionConfiguration'],
  }),
  ...setting('lifecycle', {
    GET: ['GetBucketLifecycleConfiguration', 'GetLifecycleConfiguration'],
    PUT: ['PutBucketLifecycleConfiguration', 'PutLifecycleConfiguration'],
    DELETE: ['DeleteBucketLifecycle', 'PutLifecycleConfiguration'],
  }),
  ...setting('logging', {
    GET: ['GetBucketLogging', 'GetBucketLogging'],
    PUT: ['PutBucketLogging', 'PutBucketLogging'],
  }),
  ...setting('notification', {
    GET: ['GetBucketNotificationConfiguration', 'GetBucketNotification'],
    PUT: ['PutBucketNotificationConfiguration', 'PutBucketNotification'],
  }),
  ...setting('object-lock', {
    GET: ['GetObjectLockConfiguration', 'GetBucketObjectLockConfiguration'],
    PUT: ['PutObjectLockConfiguration', 'PutBucketObjectLockConfiguration'],
  }),
  ...setting('ownershipControls', {
    GET: ['GetBucketOwnershipControls', 'GetBucketOwnershipControls'],
    PUT: ['PutBucketOwnershipControls', 'PutBucketOwnershipControls'],
    DELETE: ['DeleteBucketOwnershipControls', 'PutBucketOwnershipControls'],
  }),
  ...setting('publicAccessBlock', {
    GET: ['GetPublicAccessBlock', 'GetBucketPublicAccessBlock'],
    PUT: ['PutPublicAccessBlock', 'PutBucketPublicAccessBlock'],
    DELETE: ['DeletePublicAccessBlock', 'PutBucketPublicAccessBlock'],
  }),
  ...setting('requestPayment', {
    GET: ['GetBucketRequestPayment', 'GetBucketRequestPayment'],
    PUT: ['PutBucketRequestPayment', 'PutBucketRequestPayment'],
  }),
  ...setting('tagging', {
    GET: ['GetBucketTagging', 'GetBucketTagging'],
    PUT: ['PutBucketTagging', 'PutBucketTagging'],
    DELETE: ['DeleteBucketTagging', 'PutBucketTagging'],
  }),
  ...setting('website', {
    GET: ['GetBucketWebsite', 'GetBucketWebsite'],
    PUT: ['PutBucketWebsite', 'PutBucketWebsite'],
    DELETE: ['DeleteBucketWebsite', 'DeleteBucketWebsite'],
  }),
  { operation: 'DeleteBucket', request: del(''), onBucket: 'DeleteBucket' },

  { operation: 'ListBuckets', request: get(''), ownPolicy: 'ListAllMyBuckets' },
  {
    operation: 'CreateBucket',
    request: () => ({
      method: 'PUT',
      target: '-new',
      body: '<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>',
      headers: {
        'x-amz-acl': 'public-read',
        'x-amz-object-ownership': 'BucketOwnerPreferred',
        'x-amz-bucket-object-lock-enabled': 'true',
      },
    }),
    ownPolicy:
      'CreateBucket PutBucketAcl PutBucketOwnershipControls PutBucketObjectLockConfiguration PutBucketVersioning PutBucketTagging',
  },
];
