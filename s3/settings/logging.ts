import type { Bucket, Owner } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { given } from '../../base/given.ts';
import { mayDeliver } from '../access/log_delivery.ts';
import { refusedArgument, S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { grants } from '../xml/documents.ts';
import type { XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';
import { onlyReported } from './decisions.ts';
import { documentSetting } from './operations.ts';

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

export const logging = documentSetting({
  name: 'logging',
  subresource: 'logging',
  logName: 'LOGGING_STATUS',
  get: ['GetBucketLogging', 's3:GetBucketLogging'],
  put: ['PutBucketLogging', 's3:PutBucketLogging'],
  digestRequired: false,
  read: readBucketLogging,
  write: loggingXml,
  absent: () => root('BucketLoggingStatus'),
  document: {
    root: 'BucketLoggingStatus',
    elements: {
      LoggingEnabled: {
        TargetBucket: 'text',
        TargetPrefix: 'text',
        TargetGrants: grants,
        TargetObjectKeyFormat: { SimplePrefix: {}, PartitionedPrefix: { PartitionDateSource: 'text' } },
      },
    },
  },
  apply: { key: 'logging' },
  migration: onlyReported('BucketLoggingStatus'),
  export: { leftOut: 'access logging', inUse: /<TargetBucket>/ },
  pair: { protects: false },
});

/**
 * Checks that the target bucket accepts logs, then converts the document to the text that is stored in the settings.
 */
async function readBucketLogging(document: XmlElement, call: Call): Promise<string | undefined> {
  const target = readLoggingStatus(document);
  if (target === undefined) return undefined;
  const source = await call.services.backend.headBucket({
    bucket: call.bucket,
    signal: call.signal,
    authorize: () => undefined,
  });
  await checkTarget(call, { owner: source.owner, target });
  return JSON.stringify(target);
}

/**
 * Checks that the target bucket exists, belongs to the same account and accepts the logs. The target may be the logged
 * bucket itself: writing log objects isn't logged, so there is no endless loop.
 */
async function checkTarget(
  call: Call,
  { owner, target }: { readonly owner: Owner; readonly target: LoggingTarget },
): Promise<void> {
  const found = await targetBucket(call, target.bucket);
  if (found === undefined) throw unusable('The target bucket for logging does not exist', target);
  if (found.owner.id !== owner.id) {
    throw unusable('The owner for the bucket to be logged and the target bucket must be the same.', target);
  }
  const source = { bucket: call.bucket, owner };
  if (mayDeliver(found, { source, prefix: target.prefix, policies: call.services.policies })) return;
  throw unusable(
    "You must let logging.s3.amazonaws.com put objects by the target bucket's policy, or give the log-delivery group " +
      'WRITE permission to it',
    target,
  );
}

async function targetBucket(call: Call, bucket: string): Promise<Bucket | undefined> {
  try {
    return await call.services.backend.headBucket({
      bucket,
      signal: call.signal,
      authorize: () => undefined,
    });
  } catch (error) {
    if (error instanceof BackendError && error.code === 'NoSuchBucket') return undefined;
    throw error;
  }
}

function unusable(message: string, target: LoggingTarget): S3Error {
  return new S3Error('InvalidTargetBucketForLogging', message, { TargetBucket: target.bucket });
}

/**
 * Parses a `<BucketLoggingStatus>`.
 * @returns undefined if it disables logging.
 * @throws S3Error MalformedXML, NotImplemented, InvalidArgument
 */
function readLoggingStatus(document: XmlElement): LoggingTarget | undefined {
  const enabled = one(document, 'LoggingEnabled');
  if (enabled === undefined) return undefined;
  if (enabled.names.includes('TargetGrants')) {
    throw new S3Error('NotImplemented', '', { Element: 'TargetGrants' });
  }
  const bucket = enabled.requiredText('TargetBucket');
  const prefix = enabled.requiredText('TargetPrefix');
  if (Buffer.byteLength(prefix) > maxPrefixBytes) {
    throw refusedArgument('TargetPrefix', 'The target prefix is too long.');
  }
  const format = one(enabled, 'TargetObjectKeyFormat');
  if (format === undefined) return { bucket, prefix, isDefaultFormat: true };
  return { bucket, prefix, ...given({ partitionedBy: readFormat(format) }) };
}

function readFormat(format: XmlElement): PartitionDateSource | undefined {
  if (format.names.length !== 1) throw new S3Error('MalformedXML');
  const partition = one(format, 'PartitionedPrefix');
  if (partition === undefined) return undefined;
  if (!partition.names.includes('PartitionDateSource')) return 'DeliveryTime';
  return partition.choice('PartitionDateSource', ['DeliveryTime', 'EventTime']);
}

function one(within: XmlElement, name: string): XmlElement | undefined {
  const [first, ...more] = within.all(name);
  if (more.length > 0) throw new S3Error('MalformedXML');
  return first;
}

export function loggingOf(setting: string): LoggingTarget {
  return JSON.parse(setting) as LoggingTarget;
}

function loggingXml(setting: string): string {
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
