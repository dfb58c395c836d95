/** The names that MinIO's policies may use. */
import { wildcardMatcher } from '../grants.ts';

const words = (...lines: string[]): ReadonlySet<string> => new Set(lines.join(' ').split(' '));

/** Keys that every action has. MinIO also replaces them as variables. */
export const commonKeys = words(
  'aws:username aws:userid aws:principaltype aws:groups aws:SourceIp aws:SecureTransport aws:CurrentTime',
  'aws:EpochTime aws:Referer aws:UserAgent s3:authType s3:signatureversion s3:signatureAge',
  's3:x-amz-content-sha256 s3:LocationConstraint ldap:user ldap:username ldap:groups',
  'jwt:sub jwt:iss jwt:aud jwt:jti jwt:upn jwt:name jwt:groups jwt:given_name jwt:family_name jwt:middle_name',
  'jwt:nickname jwt:preferred_username jwt:profile jwt:picture jwt:website jwt:email jwt:gender jwt:birthdate',
  'jwt:phone_number jwt:address jwt:scope jwt:client_id',
);

const onStored = 'GetObject GetObjectVersion* *Object*Tagging Replicate*';
const sse = 'x-amz-server-side-encryption';

/** The other keys of S3, each with the patterns of the actions that have it. */
const actionsByKey: ReadonlyMap<string, readonly ((action: string) => boolean)[]> = new Map(
  Object.entries({
    'prefix delimiter max-keys': 'ListBucket ListBucketVersions',
    versionid: `${onStored} DeleteObject* PutObject *Retention PutObjectLegalHold`,
    ExistingObjectTag: `${onStored} GetObjectAttributes`,
    'RequestObjectTag RequestObjectTagKeys': 'PutObject Put*Tagging Bypass*',
    'x-amz-copy-source x-amz-metadata-directive x-amz-storage-class': 'PutObject',
    [`${sse} ${sse}-customer-algorithm ${sse}-aws-kms-key-id`]:
      'GetObject PutObject *ObjectRetention PutObjectLegalHold',
    'object-lock-mode object-lock-retain-until-date': 'PutObject PutObjectRetention Bypass*',
    'object-lock-remaining-retention-days': 'PutObjectRetention Bypass*',
    'object-lock-legal-hold': 'PutObject PutObjectLegalHold Bypass*',
  }).flatMap(([keys, actions]) => {
    const matchers = actions.split(' ').map((action) => wildcardMatcher(`s3:${action}`));
    return keys.split(' ').map((key) => [`s3:${key}`, matchers] as const);
  }),
);

function withoutTagName(key: string): string {
  return key.replace(/(?<=ObjectTag)\/.+/s, '');
}

/** Returns whether some action of S3 has a condition key. Case matters. */
export function isS3Key(key: string): boolean {
  return commonKeys.has(key) || actionsByKey.has(withoutTagName(key));
}

export function hasKey(action: string, key: string): boolean {
  return commonKeys.has(key) || actionsByKey.get(withoutTagName(key))?.some((has) => has(action)) === true;
}

const operators = words(
  'StringEquals StringNotEquals StringEqualsIgnoreCase StringNotEqualsIgnoreCase StringLike StringNotLike',
  'BinaryEquals IpAddress NotIpAddress Null Bool NumericGreaterThanIfExists',
  ...['Equals', 'NotEquals', 'LessThan', 'LessThanEquals', 'GreaterThan', 'GreaterThanEquals'].map(
    (order) => `Numeric${order} Date${order}`,
  ),
);

export function isOperator(name: string): boolean {
  return operators.has(name.replace(/^For(?:AllValues|AnyValue):/, ''));
}

const adminActions = words(
  '* AddUserToGroup AttachUserOrGroupPolicy BandwidthMonitor CancelBatchJob ConfigUpdate ConsoleLog',
  'CreatePolicy CreateServiceAccount CreateUser DataUsageInfo Decommission DeletePolicy DeleteUser',
  'DescribeBatchJob DisableGroup DisableUser EnableGroup EnableUser ExportBucketMetadata ExportIAM',
  'GetBucketQuota GetBucketTarget GetGroup GetPolicy GetUser Heal ImportBucketMetadata ImportIAM',
  'KMSCreateKey KMSKeyStatus ListBatchJobs ListGroups ListServiceAccounts ListTemporaryAccounts ListTier',
  'ListUserPolicies ListUsers OBDInfo Profiling Prometheus Rebalance RemoveServiceAccount',
  'RemoveUserFromGroup ReplicationDiff ServerInfo ServerTrace ServerUpdate ServiceFreeze ServiceRestart',
  'ServiceStop SetBucketQuota SetBucketTarget SetTier SiteReplicationAdd SiteReplicationDisable',
  'SiteReplicationInfo SiteReplicationOperation SiteReplicationRemove SiteReplicationResync StartBatchJob',
  'StorageInfo TopLocksInfo UpdatePolicyAssociation UpdateServiceAccount',
);
const kmsActions = words(
  '* API AssignPolicy AuditLog CreateKey DeleteIdentity DeleteKey DeletePolicy DescribeIdentity',
  'DescribePolicy DescribeSelfIdentity ErrorLog GetPolicy ImportKey KeyStatus ListIdentities ListKeys',
  'ListPolicies Metrics SetPolicy Status Version',
);

/** The actions outside S3. MinIO takes no other patterns for them. */
export const serviceActions: ReadonlySet<string> = new Set([
  ...[...adminActions].map((name) => `admin:${name}`),
  ...[...kmsActions].map((name) => `kms:${name}`),
  'sts:AssumeRoleWithWebIdentity',
]);
