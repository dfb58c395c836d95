/** Events as MinIO sends them. Its consumers read names and fields that S3's events don't have. */
import type { ObjectMetadata } from '../backend.ts';
import type { ReportedEvent } from '../object_changes.ts';
import type { NotificationRule } from './configuration.ts';
import { formEncoded, sequencer } from './event_json.ts';
import { minioEventName } from './minio_rules.ts';

/** The fields of a message that destinations read. */
export interface MinioEvent {
  readonly EventName: string;
  /** `BUCKET/KEY`, without encoding. */
  readonly Key: string;
  readonly Records: readonly [
    { readonly eventTime: string; readonly s3: { readonly bucket: { readonly name: string } } },
  ];
}

/** The store, as MinIO describes itself in an event. */
export interface MinioSite {
  /** Empty if clients may sign for any region. */
  readonly region: string;
  readonly deploymentId: string;
  readonly endpoint: string;
}

/** Returns whether the event removes its key in the format `namespace`. As in MinIO, a new delete marker doesn't. */
export function removesKey({ EventName }: MinioEvent): boolean {
  return EventName === 's3:ObjectRemoved:Delete';
}

export function minioEventJson(
  change: ReportedEvent,
  context: {
    readonly rule: NotificationRule;
    readonly region: string;
    readonly site?: MinioSite | undefined;
  },
): string {
  const { bucket, key, made, origin } = change;
  const eventName = minioEventName(change.event);
  const { id, isMinio = false } = context.rule;
  const site = isMinio ? context.site : undefined;
  const { region } = site ?? context;
  const principalId = (isMinio ? origin?.userName : origin?.principalId) ?? '';
  const host = origin?.sourceAddress ?? '';
  // Only this tells MinIO's consumers an expiry from a client's deletion.
  const ownAgent = change.event.startsWith('LifecycleExpiration:') ? 'Internal: [ILM-Expiry]' : '';
  const record = {
    eventVersion: '2.0',
    eventSource: 'minio:s3',
    awsRegion: region,
    eventTime: new Date(change.atMs).toISOString(),
    eventName,
    userIdentity: { principalId },
    requestParameters: { principalId, region, sourceIPAddress: host },
    responseElements: {
      'x-amz-id-2': origin?.hostId ?? '',
      'x-amz-request-id': origin?.requestId ?? '',
      'x-minio-deployment-id': site?.deploymentId,
      'x-minio-origin-endpoint': site?.endpoint,
    },
    s3: {
      s3SchemaVersion: '1.0',
      configurationId: isMinio ? 'Config' : id,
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
        // MinIO counts nanoseconds, and its consumers drop an event that seems older than the last one.
        sequencer: isMinio
          ? (BigInt(Math.floor(change.atMs)) * 1_000_000n).toString(16).toUpperCase()
          : sequencer(change.atMs),
      },
    },
    source: { host, port: '', userAgent: origin?.userAgent ?? ownAgent },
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
