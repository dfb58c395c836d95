import { s3Arn } from '../../auth/policy/own_rights.ts';
import type { ReplicationConfiguration, ReplicationRule } from '../../backend/replication_configuration.ts';
import { tagElements } from '../request/tags.ts';
import { element, parent, root } from '../xml/write.ts';

export function remoteArn(name: string): string {
  return `arn:s3d:remote:::${name}`;
}

/** Returns the `<ReplicationConfiguration>` for the text of the bucket's setting. */
export function replicationConfigurationXml(setting: string): string {
  const { remote, rules } = JSON.parse(setting) as ReplicationConfiguration;
  return root('ReplicationConfiguration', element('Role', remoteArn(remote)), ...rules.map(ruleXml));
}

function ruleXml(rule: ReplicationRule): string {
  const { kmsKeyId } = rule;
  const criteria =
    (kmsKeyId === undefined ? '' : switchXml('SseKmsEncryptedObjects', true)) +
    switchXml('ReplicaModifications', rule.replicaModifications);
  return parent(
    'Rule',
    element('ID', rule.id),
    statusXml(rule.isEnabled),
    ...selectionXml(rule),
    criteria === '' ? '' : parent('SourceSelectionCriteria', criteria),
    switchXml('ExistingObjectReplication', rule.existingObjects),
    parent(
      'Destination',
      element('Bucket', s3Arn(rule.destination)),
      element('StorageClass', rule.storageClass),
      kmsKeyId === undefined ? '' : parent('EncryptionConfiguration', element('ReplicaKmsKeyID', kmsKeyId)),
    ),
  );
}

function selectionXml({ priority, prefix, tags, deleteMarkers }: ReplicationRule): string[] {
  if (priority === undefined) return [element('Prefix', prefix)];
  const conditions = [...(prefix === '' ? [] : [element('Prefix', prefix)]), ...tagElements(tags)];
  return [
    element('Priority', priority),
    parent('Filter', conditions.length > 1 ? parent('And', ...conditions) : conditions.join('')),
    switchXml('DeleteMarkerReplication', deleteMarkers),
  ];
}

function switchXml(name: string, isEnabled: boolean | undefined): string {
  return isEnabled === undefined ? '' : parent(name, statusXml(isEnabled));
}

function statusXml(isEnabled: boolean): string {
  return element('Status', isEnabled ? 'Enabled' : 'Disabled');
}
