/** What the tests of events do with a running store. */
import {
  CreateBucketCommand,
  PutBucketLifecycleConfigurationCommand,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
  type Event,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { RefusedEvent } from '../../../admin/events/api.ts';
import type { Site } from '../../harness/replication/site.ts';

/** Creates a bucket with a rule for these events, by default for uploads and removals. */
export async function subscribe(
  s3: S3Client,
  {
    bucket: Bucket,
    arn,
    events,
  }: { readonly bucket: string; readonly arn: string; readonly events?: Event[] },
): Promise<void> {
  await s3.send(new CreateBucketCommand({ Bucket }));
  const QueueConfigurations = [
    { QueueArn: arn, Events: events ?? ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'] },
  ];
  await s3.send(
    new PutBucketNotificationConfigurationCommand({
      Bucket,
      NotificationConfiguration: { QueueConfigurations },
    }),
  );
}

/** Uploads `BUCKET/KEY`. Its event has the size, and in MinIO's format also the metadata. */
export async function upload(
  s3: S3Client,
  path: string,
  { size = 1, metadataBytes = 0 } = {},
): Promise<void> {
  const [Bucket, Key] = path.split('/');
  const Metadata = { filler: 'x'.repeat(metadataBytes) };
  await s3.send(new PutObjectCommand({ Bucket, Key, Body: 'x'.repeat(size), Metadata }));
}

/** Lets all objects of a bucket expire after a day. */
export async function expireAll(s3: S3Client, Bucket: string): Promise<void> {
  const Rules = [{ Status: 'Enabled', Filter: {}, Expiration: { Days: 1 } } as const];
  await s3.send(new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }));
}

export async function refusedEvents(site: Site): Promise<RefusedEvent[]> {
  const lines = (await site.admin('events', 'list', '-json')).split('\n').filter(Boolean);
  return lines.map((line) => JSON.parse(line) as RefusedEvent);
}
