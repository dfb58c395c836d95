import { s3Arn } from '../../auth/policy/own_rights.ts';
import type {
  ReplicationConfiguration,
  ReplicationRule,
  RuleSpelling,
} from '../../backend/replication_configuration.ts';
import { tagElements } from '../request/tags.ts';
import { element, parent, root } from '../xml/write.ts';

export function remoteArn(name: string, partition: 's3d' | 'aws' = 's3d'): string {
  return `arn:${partition}:remote:::${name}`;
}

/** Returns the `<ReplicationConfiguration>` for the text of the bucket's setting. */
export function replicationConfigurationXml(setting: string): string {
  const { remote, hasAwsArn, rules } = JSON.parse(setting) as ReplicationConfiguration;
  const role = remoteArn(remote, hasAwsArn === true ? 'aws' : 's3d');
  return root('ReplicationConfiguration', element('Role', role), ...rules.map((rule) => ruleXml(rule)));
}

/** @param arn the destination's ARN, for another form than S3's */
export function ruleXml(rule: ReplicationRule, arn = s3Arn(rule.destination)): string {
  const { kmsKeyId } = rule;
  const criteria =
    (kmsKeyId === undefined ? '' : switchXml('SseKmsEncryptedObjects', true)) +
    switchXml('ReplicaModifications', rule.replicaModifications);
  return parent(
    'Rule',
    element('ID', rule.id),
    statusXml(rule.isEnabled),
    ...selectionXml(rule),
    switchXml('DeleteReplication', rule.deleteVersions),
    criteria === '' ? '' : parent('SourceSelectionCriteria', criteria),
    switchXml('ExistingObjectReplication', rule.existingObjects),
    parent(
      'Destination',
      element('Bucket', arn),
      element('StorageClass', rule.storageClass),
      kmsKeyId === undefined ? '' : parent('EncryptionConfiguration', element('ReplicaKmsKeyID', kmsKeyId)),
      disabledXml('ReplicationTime', 'Time', rule.spelling?.disabledTime),
      disabledXml('Metrics', 'EventThreshold', rule.spelling?.disabledMetrics),
    ),
  );
}

function selectionXml({ priority, prefix, tags, deleteMarkers, spelling }: ReplicationRule): string[] {
  if (priority === undefined) return [element('Prefix', prefix)];
  const hasPrefix = prefix !== '' || spelling?.hasEmptyPrefix === true;
  const conditions = [...(hasPrefix ? [element('Prefix', prefix)] : []), ...tagElements(tags)];
  const hasAnd = conditions.length > 1 || spelling?.hasNeedlessAnd === true;
  return [
    element('Priority', priority),
    parent('Filter', hasAnd ? parent('And', ...conditions) : conditions.join('')),
    switchXml('DeleteMarkerReplication', deleteMarkers),
  ];
}

function disabledXml(name: string, child: string, option: RuleSpelling['disabledTime']): string {
  if (option === undefined) return '';
  const time = option.minutes === undefined ? '' : parent(child, element('Minutes', option.minutes));
  return parent(name, statusXml(false), time);
}

function switchXml(name: string, isEnabled: boolean | undefined): string {
  return isEnabled === undefined ? '' : parent(name, statusXml(isEnabled));
}

function statusXml(isEnabled: boolean): string {
  return element('Status', isEnabled ? 'Enabled' : 'Disabled');
}
