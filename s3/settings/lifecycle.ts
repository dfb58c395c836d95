import {
  areMinioRules,
  decodeLifecycle,
  deletesAllVersions,
  encodeLifecycle,
  idleRuleNote,
  onlyAborts,
  withMinimumSize,
} from '../../backend/lifecycle/rules.ts';
import { minimumSizeHeader, readMinimumSize } from '../lifecycle/minimum_size.ts';
import { readLifecycleConfiguration } from '../lifecycle/read_configuration.ts';
import { lifecycleConfigurationXml } from '../lifecycle/write_configuration.ts';
import { isMinioClient } from '../request/minio_client.ts';
import { tags, type Elements } from '../xml/documents.ts';
import { readXml, type XmlElement } from '../xml/read.ts';
import { parent } from '../xml/write.ts';
import { itemsOfBoth, withIds } from './decisions.ts';
import { documentSetting } from './operations.ts';
import { acceptedParts, partsOf, xmlOf, type XmlPart } from './parts.ts';
import type { MigrationSource } from './setting.ts';
import type { Bucket } from '../../backend/backend.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { S3Error } from '../errors.ts';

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
  read: (document, call) => (bucket) => {
    const isMinio = takesMinioRules(bucket, call.services.dialect());
    // mc leaves out `Days` if it is 0.
    const defaultDays = isMinio || isMinioClient(call) ? 0 : undefined;
    const rules = decodeLifecycle(readLifecycleConfiguration(document, { defaultDays, isMinio }));
    if (bucket.settings.has('object-lock') && rules.some(deletesAllVersions))
      throw new S3Error(
        'InvalidArgument',
        "A bucket with Object Lock can't have rules that delete all versions.",
      );
    const hadSuch = decodeLifecycle(bucket.settings.get('lifecycle') ?? '[]').some(onlyAborts);
    if (call.services.dialect().fewerSettings && call.isOwn !== true && !hadSuch && rules.some(onlyAborts))
      throw new S3Error(
        'InvalidArgument',
        'In the dialect minio, a rule needs an expiration or a transition. Unfinished uploads expire without one.',
      );
    return encodeLifecycle(withMinimumSize(rules, readMinimumSize(call.headers, bucket)));
  },
  write: lifecycleConfigurationXml,
  header: minimumSizeHeader,
  absent: 'NoSuchLifecycleConfiguration',
  document: {
    root: 'LifecycleConfiguration',
    otherRoot: 'BucketLifecycleConfiguration',
    elements: {
      ExpiryUpdatedAt: 'text',
      'Rule*': {
        ID: 'text',
        Status: 'text',
        Prefix: 'text',
        Filter: {
          ...conditions,
          Tag: { Key: 'text', Value: 'text' },
          And: { ...conditions, ...tags },
        },
        Expiration: {
          Days: 'text',
          Date: 'text',
          ExpiredObjectDeleteMarker: 'text',
          ExpiredObjectAllVersions: 'text',
        },
        DelMarkerExpiration: { Days: 'text' },
        NoncurrentVersionExpiration: {
          NoncurrentDays: 'text',
          NewerNoncurrentVersions: 'text',
          MaxNoncurrentVersions: 'text',
        },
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
  migration: { protects: false, adapt: carriedRules },
  export: { leftOut: 'lifecycle rules', inUse: /<Rule>/ },
  pair: { protects: true, rank: 7, stricter: itemsOfBoth },
});

/** An edit of one rule must not change the meaning of the others, so MinIO's stay such after a change of the dialect. */
export function takesMinioRules({ settings }: Bucket, dialect: Dialect): boolean {
  return dialect.minioLifecycle || areMinioRules(decodeLifecycle(settings.get('lifecycle') ?? '[]'));
}

const transitions = ['Transition', 'NoncurrentVersionTransition'];

/** Leaves out the rules that this store refuses, so that the others delete no more than at the source. */
async function carriedRules(text: string, source: MigrationSource): Promise<string | undefined> {
  const { root, otherRoot } = lifecycle.document;
  const theirs = readXml(Buffer.from(text), root, { otherRoot });
  // MinIO adds the time of the last change. Any other element may restrict the rules, and gets them refused.
  const rest = theirs.contentXml('Rule', 'ExpiryUpdatedAt');
  const documentOf = (rules: readonly XmlPart[]): string => parent(root, rest, xmlOf(rules));
  const rules = partsOf(theirs, 'Rule').flatMap((rule) => withoutTransitions(rule, source) ?? []);
  const accepted = await acceptedParts(rules, documentOf, source);
  // In MinIO, the first rule that keeps a number of versions shields its keys from later ones.
  const counting = rules.filter(({ xml }) => xml.includes('NoncurrentVersions>'));
  const lost = counting.findIndex((rule) => !accepted.includes(rule));
  const unshielded = lost < 0 ? [] : counting.slice(lost).filter((rule) => accepted.includes(rule));
  for (const { name } of unshielded)
    source.note(`${name} is left out (it could delete versions that an earlier rule kept)`);
  const kept = accepted.filter((rule) => !unshielded.includes(rule));
  for (const { name, element } of kept)
    if (wasIdle(element, theirs.all('Rule'))) source.note(`${name} ${idleRuleNote}`);
  return kept.length === 0 ? undefined : documentOf(kept);
}

/** MinIO applies `DelMarkerExpiration` only to folders that it visits for another action. */
function wasIdle(rule: XmlElement, rules: readonly XmlElement[]): boolean {
  const isEnabled = (one: XmlElement): boolean => one.text('Status') === 'Enabled';
  if (!isEnabled(rule) || !rule.names.includes('DelMarkerExpiration')) return false;
  const prefixOf = (xml: string): string => /<Prefix>([^<]+)/.exec(xml)?.[1] ?? '';
  const prefix = prefixOf(rule.contentXml());
  return !rules.filter(isEnabled).some((other) => {
    const xml = other.contentXml('DelMarkerExpiration');
    return (
      /(?:Days|NoncurrentVersions)>[1-9]|DeleteMarker>true|<StorageClass>/.test(xml) &&
      prefix.startsWith(prefixOf(xml))
    );
  });
}

/** Returns undefined if the rule does nothing else. */
function withoutTransitions(rule: XmlPart, { note }: MigrationSource): XmlPart | undefined {
  const { name, element } = rule;
  if (!element.names.some((child) => transitions.includes(child))) return rule;
  note(`the transitions of ${name} are left out, because they name the source's storage classes`);
  const doesMore = element.names.some(
    (child) => !['ID', 'Status', 'Prefix', 'Filter', ...transitions].includes(child),
  );
  return doesMore ? { ...rule, xml: parent('Rule', element.contentXml(...transitions)) } : undefined;
}
