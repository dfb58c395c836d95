/** MinIO's elements of a `<VersioningConfiguration>`, which exclude keys from versioning. */
import type { Bucket } from '../../backend/backend.ts';
import { isPaired } from '../../backend/replication_configuration.ts';
import { unversionedKeysOf, type UnversionedKeys } from '../../backend/unversioned_keys.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { malformedXml, type XmlElement } from '../xml/read.ts';
import { element, parent } from '../xml/write.ts';
import type { LocalSetting } from './setting.ts';

const maxPrefixes = 10;
const maxPrefixBytes = 1024;
const withVersioning = { skipped: 'It is part of the document of versioning.' };

/** It can't be part of `versioning`, whose text earlier releases compare as a whole. */
export const unversioned: LocalSetting = {
  name: 'unversioned',
  apply: withVersioning,
  migration: withVersioning,
  export: withVersioning,
  pair: { skipped: 'In a pair, all keys have versions.' },
};

/** Returns the setting's text, or undefined if the document excludes nothing. */
export function readExclusions(
  configuration: XmlElement,
  { call, bucket }: { readonly call: Call; readonly bucket: Bucket },
): string | undefined {
  const used = configuration.names.find((name) => name.startsWith('Exclude'));
  if (used === undefined) return undefined;
  if (!call.services.dialect().excludedPrefixes && !bucket.settings.has('unversioned'))
    throw malformedXml(`${used} needs the dialect minio`);
  const isEnabled = configuration.text('Status')?.trim() === 'Enabled';
  const prefixes = configuration.all('ExcludedPrefixes').map((one) => one.requiredText('Prefix'));
  const folders =
    configuration.names.includes('ExcludeFolders') &&
    configuration.choice('ExcludeFolders', ['true', 'false']) === 'true';
  if (prefixes.length === 0 && !folders) return undefined;
  if (
    (!isEnabled && prefixes.length > 0) ||
    prefixes.length > maxPrefixes ||
    prefixes.some((one) => Buffer.byteLength(one) > maxPrefixBytes)
  ) {
    throw new S3Error(
      'IllegalVersioningConfigurationException',
      `Only enabled versioning can exclude prefixes: up to ${maxPrefixes}, of ${maxPrefixBytes} bytes each.`,
    );
  }
  if (bucket.settings.has('object-lock'))
    throw new S3Error('InvalidBucketState', 'The bucket has Object Lock, so all its keys need versions.');
  if (isPaired(bucket))
    throw new S3Error('InvalidBucketState', 'Keys without versions would not reach the paired site.');
  return JSON.stringify({ prefixes, folders } satisfies UnversionedKeys);
}

export function exclusionsXml(bucket: Pick<Bucket, 'settings'>): string {
  const { prefixes = [], folders = false } = unversionedKeysOf(bucket) ?? {};
  const listed = prefixes.map((prefix) => parent('ExcludedPrefixes', element('Prefix', prefix)));
  return listed.join('') + (folders ? element('ExcludeFolders', true) : '');
}
