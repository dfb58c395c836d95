/** Events as MinIO sends them to brokers. Its consumers read names and fields that S3's events don't have. */
import type { ObjectMetadata } from '../backend.ts';
import type { ObjectChange, ObjectEvent } from '../object_changes.ts';
import type { NotificationRule } from './configuration.ts';
import { formEncoded, sequencer } from './event_json.ts';

/** The fields of a message that destinations read. */
export interface MinioEvent {
  readonly EventName: string;
  /** `BUCKET/KEY`, without encoding. */
  readonly Key: string;
  readonly Records: readonly [
    { readonly eventTime: string; readonly s3: { readonly bucket: { readonly name: string } } },
  ];
}

/** Returns MinIO's name of an event. It reports what a lifecycle rule removes like any other deletion. */
export function minioEventName(event: ObjectEvent | `Bucket${string}`): string {
  return `s3:${event.replace('LifecycleExpiration:', 'ObjectRemoved:')}`;
}

/** Returns whether the event removes its key in the format `namespace`. As in MinIO, a new delete marker doesn't. */
export function removesKey({ EventName }: MinioEvent): boolean {
  return EventName === 's3:ObjectRemoved:Delete';
}

export function minioEventJson(
  change: ObjectChange,
  { rule, region }: { readonly rule: NotificationRule; readonly region: string },
): string {
  const { bucket, key, made, origin } = change;
  const eventName = minioEventName(change.event);
  const principalId = origin?.principalId ?? '';
  const host = origin?.sourceAddress ?? '';
  const record = {
    eventVersion: '2.0',
    eventSource: 'minio:s3',
    awsRegion: region,
    eventTime: new Date(change.atMs).toISOString(),
    eventName,
    userIdentity: { principalId },
    requestParameters: { principalId, region, sourceIPAddress: host },
    responseElements: { 'x-amz-id-2': origin?.hostId ?? '', 'x-amz-request-id': origin?.requestId ?? '' },
    s3: {
      s3SchemaVersion: '1.0',
      configurationId: rule.id,
      bucket: {
        name: bucket.name,
        ownerIdentity: { principalId: bucket.owner.id },
        arn: `arn:aws:s3:::${bucket.name}`,
      },
      object: {
        key: formEncoded(key).replaceAll('/', '%2F'),
        size: made?.sizeBytes,
        eTag: made?.etag,
        ...(made?.metadata && metadataFields(made.metadata)),
        versionId: change.versionId,
        sequencer: sequencer(change.atMs),
      },
    },
    source: { host, port: '', userAgent: origin?.userAgent ?? '' },
  };
  return JSON.stringify({ EventName: eventName, Key: `${bucket.name}/${key}`, Records: [record] });
}

function metadataFields({ system, user }: ObjectMetadata): object {
  const contentType = system.contentType ?? 'binary/octet-stream';
  // Consumers look the names up in Go's spelling of headers.
  const entries = Object.entries(user).map(([name, value]): [string, string] => [
    `x-amz-meta-${name}`.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase()),
    value,
  ]);
  return { contentType, userMetadata: { 'content-type': contentType, ...Object.fromEntries(entries) } };
}
