import { given } from '../../base/given.ts';
import type { ReportedEvent } from '../object_changes.ts';
import type { NotificationRule } from './configuration.ts';

/** Principal and address of changes that no request caused. Parsers of events accept this name in place of an address. */
const lifecycleOrigin = 's3.amazonaws.com';

/**
 * Returns the message for a destination in S3's format.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html
 */
export function eventJson(
  change: ReportedEvent,
  context: { readonly rule: NotificationRule; readonly region: string; readonly source?: string | undefined },
): string {
  const { bucket, key, made, origin, versionId } = change;
  const deletion = made === undefined;
  return JSON.stringify({
    // Receivers that were written for MinIO read these two.
    EventName: `s3:${change.event}`,
    Key: `${bucket.name}/${key}`,
    Records: [
      {
        eventVersion: '2.1',
        eventSource: context.source ?? 'aws:s3',
        awsRegion: context.region,
        eventTime: new Date(change.atMs).toISOString(),
        eventName: change.event,
        userIdentity: { principalId: origin === undefined ? lifecycleOrigin : `AWS:${origin.principalId}` },
        requestParameters: { sourceIPAddress: origin?.sourceAddress ?? lifecycleOrigin },
        responseElements: { 'x-amz-request-id': origin?.requestId ?? '', 'x-amz-id-2': origin?.hostId ?? '' },
        s3: {
          s3SchemaVersion: '1.0',
          configurationId: context.rule.id,
          bucket: {
            name: bucket.name,
            ownerIdentity: { principalId: bucket.owner.id },
            arn: `arn:aws:s3:::${bucket.name}`,
          },
          object: {
            key: formEncoded(key),
            ...(deletion ? {} : { size: made.sizeBytes, eTag: made.etag }),
            ...given({ versionId }),
            sequencer: sequencer(change.atMs),
          },
        },
      },
    ],
  });
}

/** Returns a text that is the same for the events of one key in one bucket, from an event's message. */
export function objectOfEvent(message: string): string {
  const { Records } = JSON.parse(message) as {
    Records?: readonly { s3: { bucket: { name: string }; object: { key: string } } }[];
  };
  const s3 = Records?.[0]?.s3;
  return `${s3?.bucket.name}/${s3?.object.key}`;
}

/** Returns the name of an event, its `BUCKET/KEY` and the account that owns its bucket, from the event's message. */
export function summaryOfEvent(message: string): Readonly<Record<'name' | 'path' | 'account', string>> {
  const { Key: path = '', Records } = JSON.parse(message) as {
    Key?: string;
    Records: readonly { eventName: string; s3: { bucket: { ownerIdentity: { principalId: string } } } }[];
  };
  const [record] = Records;
  return { name: record?.eventName ?? '', path, account: record?.s3.bucket.ownerIdentity.principalId ?? '' };
}

/** Returns a text that is greater for later changes of the same key. */
export function sequencer(atMs: number): string {
  return atMs.toString(16).toUpperCase().padStart(16, '0');
}

/** Encodes a key as in an HTML form, as S3 does in events: a space becomes a plus sign, slashes stay. */
export function formEncoded(key: string): string {
  return encodeURIComponent(key.toWellFormed())
    .replaceAll('%2F', '/')
    .replaceAll('%20', '+')
    .replace(/[!'()~]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);
}
