import { given } from '../../base/given.ts';
import { S3Error } from '../errors.ts';
import { readDocument } from '../xml/documents.ts';
import type { XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';

/** Which day goes into the keys of log objects: the day of the delivery or of the logged requests. */
type PartitionDateSource = 'DeliveryTime' | 'EventTime';

/** The `logging` setting of a bucket, stored as JSON. */
export interface LoggingTarget {
  readonly bucket: string;
  readonly prefix: string;
  /**
   * Source of the day in the keys of log objects, which then also contain account, region and bucket. If undefined, the
   * keys contain only the time of delivery.
   */
  readonly partitionedBy?: PartitionDateSource;
  /** Whether the owner named no format for the keys. */
  readonly isDefaultFormat?: boolean;
}

/** Maximum length of the prefix. The text after it needs the rest of the 1,024 bytes that a key can have. */
const maxPrefixBytes = 800;

/**
 * Parses a `<BucketLoggingStatus>`.
 * @returns undefined if it disables logging.
 * @throws S3Error MalformedXML, NotImplemented, InvalidArgument
 */
export function readLoggingStatus(xml: Uint8Array): LoggingTarget | undefined {
  const document = readDocument(xml, 'BucketLoggingStatus');
  const enabled = one(document, 'LoggingEnabled');
  if (enabled === undefined) return undefined;
  if (enabled.names.includes('TargetGrants')) {
    throw new S3Error('NotImplemented', '', { Element: 'TargetGrants' });
  }
  const bucket = enabled.requiredText('TargetBucket');
  const prefix = enabled.requiredText('TargetPrefix');
  if (Buffer.byteLength(prefix) > maxPrefixBytes) {
    throw new S3Error('InvalidArgument', 'The target prefix is too long.', { ArgumentName: 'TargetPrefix' });
  }
  const format = one(enabled, 'TargetObjectKeyFormat');
  if (format === undefined) return { bucket, prefix, isDefaultFormat: true };
  return { bucket, prefix, ...given({ partitionedBy: readFormat(format) }) };
}

function readFormat(format: XmlElement): PartitionDateSource | undefined {
  if (format.names.length !== 1) throw new S3Error('MalformedXML');
  const partition = one(format, 'PartitionedPrefix');
  if (partition === undefined) return undefined;
  const source = partition.text('PartitionDateSource') ?? 'DeliveryTime';
  if (source !== 'DeliveryTime' && source !== 'EventTime') throw new S3Error('MalformedXML');
  return source;
}

function one(within: XmlElement, name: string): XmlElement | undefined {
  const [first, ...more] = within.all(name);
  if (more.length > 0) throw new S3Error('MalformedXML');
  return first;
}

export function loggingOf(setting: string): LoggingTarget {
  return JSON.parse(setting) as LoggingTarget;
}

export function loggingXml(setting: string): string {
  const { bucket, prefix, partitionedBy, isDefaultFormat } = loggingOf(setting);
  const format =
    partitionedBy === undefined
      ? parent('SimplePrefix')
      : parent('PartitionedPrefix', element('PartitionDateSource', partitionedBy));
  return root(
    'BucketLoggingStatus',
    parent(
      'LoggingEnabled',
      element('TargetBucket', bucket),
      element('TargetPrefix', prefix),
      isDefaultFormat === true ? '' : parent('TargetObjectKeyFormat', format),
    ),
  );
}
