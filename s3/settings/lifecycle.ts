import type { Table } from '../../base/text/declaration_problems.ts';
import { readLifecycleConfiguration } from '../lifecycle/read_configuration.ts';
import { lifecycleConfigurationXml } from '../lifecycle/write_configuration.ts';
import { fromXml, toXml } from '../xml/aws_json.ts';
import { tags, type Elements } from '../xml/documents.ts';
import { withIds } from './decisions.ts';
import { documentSetting } from './operations.ts';
import type { MigrationSource } from './setting.ts';

const conditions: Elements = {
  Prefix: 'text',
  ObjectSizeGreaterThan: 'text',
  ObjectSizeLessThan: 'text',
};

export const lifecycle = documentSetting({
  name: 'lifecycle',
  subresource: 'lifecycle',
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
  document: {
    root: 'LifecycleConfiguration',
    otherRoot: 'BucketLifecycleConfiguration',
    elements: {
      'Rule*': {
        ID: 'text',
        Status: 'text',
        Prefix: 'text',
        Filter: {
          ...conditions,
          Tag: { Key: 'text', Value: 'text' },
          And: { ...conditions, ...tags },
        },
        Expiration: { Days: 'text', Date: 'text', ExpiredObjectDeleteMarker: 'text' },
        NoncurrentVersionExpiration: { NoncurrentDays: 'text', NewerNoncurrentVersions: 'text' },
        AbortIncompleteMultipartUpload: { DaysAfterInitiation: 'text' },
        'Transition*': { Days: 'text', Date: 'text', StorageClass: 'text' },
        'NoncurrentVersionTransition*': {
          NoncurrentDays: 'text',
          NewerNoncurrentVersions: 'text',
          StorageClass: 'text',
        },
      },
    },
  },
  apply: { key: 'lifecycle', prepare: withIds('ID') },
  migration: { protects: false, adapt: withoutTransitions },
  export: { leftOut: 'lifecycle rules', inUse: /<Rule>/ },
});

/** Transitions name the source's tiers and classes. Rules that do nothing else are left out. */
function withoutTransitions(text: string, { note }: MigrationSource): string | undefined {
  const { document } = lifecycle;
  const { Rules: theirs = [] } = fromXml(text, document) as { Rules?: Table[] };
  if (theirs.every((rule) => (rule['Transitions'] ?? rule['NoncurrentVersionTransitions']) === undefined))
    return text;
  note("transitions are not carried over, because they name the source's storage classes");
  const actions = ['Expiration', 'NoncurrentVersionExpiration', 'AbortIncompleteMultipartUpload'];
  const Rules = theirs
    .filter((rule) => actions.some((action) => action in rule))
    .map(({ Transitions: _current, NoncurrentVersionTransitions: _noncurrent, ...rule }) => rule);
  return Rules.length === 0 ? undefined : toXml({ Rules }, { document, place: 'lifecycle' });
}
