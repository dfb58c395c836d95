import type { Bucket } from '../../backend/backend.ts';
import { replicationOf, type ReplicationConfiguration } from '../../backend/replication_configuration.ts';
import { ownDecision } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import {
  hasMinioForm,
  isTargetRemoteOf,
  minioFormXml,
  readMinioForm,
  withKeptKeys,
  withoutUnaskedDeletions,
} from '../replication/minio_form.ts';
import { readReplicationConfiguration } from '../replication/read_configuration.ts';
import { remoteArn, replicationConfigurationXml } from '../replication/write_configuration.ts';
import { tags } from '../xml/documents.ts';
import type { XmlElement } from '../xml/read.ts';
import { onlyReported, withIds } from './decisions.ts';
import { documentSetting } from './operations.ts';

export const replication = documentSetting({
  name: 'replication',
  subresource: 'replication',
  controlsAccess: true,
  get: ['GetBucketReplication', 's3:GetReplicationConfiguration'],
  put: ['PutBucketReplication', 's3:PutReplicationConfiguration'],
  delete: ['DeleteBucketReplication', 's3:PutReplicationConfiguration'],
  maxBytes: 1024 * 1024,
  read: readBucketReplication,
  write: replicationConfigurationXml,
  forMinio: {
    write: (text) => minioFormXml(JSON.parse(text) as ReplicationConfiguration),
    deleteStatus: 200,
  },
  absent: 'ReplicationConfigurationNotFoundError',
  document: {
    root: 'ReplicationConfiguration',
    elements: {
      Role: 'text',
      'Rule*': {
        ID: 'text',
        Status: 'text',
        Priority: 'text',
        Prefix: 'text',
        Filter: { Prefix: 'text', Tag: { Key: 'text', Value: 'text' }, And: { Prefix: 'text', ...tags } },
        DeleteMarkerReplication: { Status: 'text' },
        // An extension of MinIO, for the deletions of versions.
        DeleteReplication: { Status: 'text' },
        ExistingObjectReplication: { Status: 'text' },
        SourceSelectionCriteria: {
          SseKmsEncryptedObjects: { Status: 'text' },
          ReplicaModifications: { Status: 'text' },
        },
        Destination: {
          Bucket: 'text',
          StorageClass: 'text',
          Account: 'text',
          AccessControlTranslation: { Owner: 'text' },
          EncryptionConfiguration: { ReplicaKmsKeyID: 'text' },
          Metrics: { Status: 'text', EventThreshold: { Minutes: 'text' } },
          ReplicationTime: { Status: 'text', Time: { Minutes: 'text' } },
        },
      },
    },
  },
  apply: { key: 'replication', prepare: withIds('ID') },
  migration: onlyReported('ReplicationConfiguration'),
  export: { leftOut: 'replication rules', inUse: /<Rule>/ },
  pair: { skipped: 'The pair gives each site a rule that leads to the other one.' },
});

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketReplication.html */
function readBucketReplication(document: XmlElement, call: Call): (bucket: Bucket) => string {
  const ofMinio =
    (call.services.minioReplication !== undefined || call.services.dialect().minioDocuments) &&
    hasMinioForm(document)
      ? readMinioForm(document)
      : undefined;
  const configuration = ofMinio ?? readReplicationConfiguration(document);
  const arn = remoteArn(configuration.remote);
  const isOwnTarget = ofMinio !== undefined && isTargetRemoteOf(call.bucket, configuration.remote);
  if (!mayUseRemote(call, { arn, isOwnTarget })) {
    throw new S3Error(
      'AccessDenied',
      `Only administrators, and users of their account with iam:PassRole on ${arn}, may use this remote.`,
    );
  }
  return ({ settings }) => {
    if (settings.get('versioning') !== 'Enabled') {
      throw new S3Error(
        'InvalidRequest',
        "Versioning must be 'Enabled' on the bucket to apply a replication configuration.",
      );
    }
    if (ofMinio === undefined) return JSON.stringify(configuration);
    const before = replicationOf({ settings });
    const asked = withoutUnaskedDeletions(configuration, before);
    if (asked !== configuration) {
      call.services.logger.warn(
        { bucket: call.bucket },
        "a new replication rule has mc's default flags, so it doesn't replicate deletions of versions; 'mc replicate update --replicate' turns that on",
      );
    }
    return JSON.stringify(withKeptKeys(asked, before));
  };
}

/**
 * Rules write wherever the remote's key can. As in AWS, `iam:PassRole` doesn't cross accounts: a tenant who manages the
 * users of its own account could grant it to itself. Whoever may set a bucket's targets in MinIO's API may also use them.
 */
function mayUseRemote(
  call: Call,
  { arn, isOwnTarget }: { readonly arn: string; readonly isOwnTarget: boolean },
): boolean {
  if (call.caller.kind === 'anonymous') return false;
  const { admin, accountId } = call.caller.credential;
  if (!admin && !call.services.adminAccounts.includes(accountId)) return false;
  const asked = { action: 'iam:PassRole', resource: arn, owner: call.caller.owner };
  const decision = ownDecision(call, asked);
  if (decision !== 'implicitDeny' || !isOwnTarget) return decision === 'allowed';
  const minioAction = 'admin:SetBucketTarget';
  return (
    ownDecision(call, { ...asked, action: minioAction, resource: '*' }) !== 'explicitDeny' &&
    ownDecision(call, { ...asked, minioAction }) === 'allowed'
  );
}
