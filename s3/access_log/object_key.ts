import type { Owner } from '../../backend/backend.ts';
import type { LoggingTarget } from '../settings/logging.ts';

/** A bucket with access logging enabled. */
export interface LoggedBucket {
  readonly bucket: string;
  readonly owner: Owner;
  readonly region: string;
  readonly target: LoggingTarget;
}

/**
 * Returns the key of a log object in the format that the bucket's owner chose.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/ServerLogs.html#server-log-keyname-format
 */
export function logObjectKey(
  source: LoggedBucket,
  made: {
    /** Time of delivery in milliseconds since 1970. */
    readonly atMs: number;
    /** Day of the logged requests, such as `2026-02-06`. Undefined if the key contains the time of delivery. */
    readonly eventDay: string | undefined;
    readonly unique: string;
  },
): string {
  const iso = new Date(made.atMs).toISOString();
  const { prefix, partitionedBy } = source.target;
  const time = iso.slice(11, 19).replaceAll(':', '-');
  if (partitionedBy === undefined) return `${prefix}${iso.slice(0, 10)}-${time}-${made.unique}`;
  const day = made.eventDay ?? iso.slice(0, 10);
  const name = `${day}-${made.eventDay === undefined ? time : '00-00-00'}-${made.unique}`;
  return `${prefix}${source.owner.id}/${source.region}/${source.bucket}/${day.replaceAll('-', '/')}/${name}`;
}
