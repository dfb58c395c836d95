import type { ObjectMetadata } from '../../../backend/backend.ts';
import type { WatchedChange } from '../../../backend/change_feed.ts';
import { sequencer } from '../../../backend/notifications/event_json.ts';
import { ownText } from '../../../base/files/text_file.ts';
import { writeMetadata } from '../../request/metadata.ts';
import type { Shown } from './watch_access.ts';
import { eventName } from './watch_request.ts';

/** Returns one line of a watch in MinIO's format. Unlike a notification, it has the key without encoding. */
export function watchRecord(
  change: WatchedChange,
  { shown, region }: { readonly shown: Shown; readonly region: string },
): string {
  const origin = shown.origin ? change.origin : undefined;
  const principalId = origin?.principalId ?? '';
  const host = origin?.sourceAddress ?? '';
  const record = {
    eventVersion: '2.0',
    eventSource: 'minio:s3',
    awsRegion: region,
    eventTime: new Date(change.atMs).toISOString(),
    eventName: eventName(change),
    userIdentity: { principalId },
    requestParameters: { principalId, region, sourceIPAddress: host },
    responseElements: { 'x-amz-id-2': origin?.hostId ?? '', 'x-amz-request-id': origin?.requestId ?? '' },
    s3: {
      s3SchemaVersion: '1.0',
      configurationId: 'Config',
      bucket: {
        name: change.bucket,
        ownerIdentity: { principalId: change.account },
        arn: `arn:aws:s3:::${change.bucket}`,
      },
      object: {
        key: change.key,
        size: change.sizeBytes,
        eTag: change.etag,
        ...(shown.metadata && metadataFields(shown.metadata)),
        versionId: shown.version ? change.versionId : undefined,
        sequencer: sequencer(change.atMs),
      },
    },
    source: { host, port: '', userAgent: (shown.userAgent ? change.origin?.userAgent : undefined) ?? '' },
  };
  return `${JSON.stringify({ Records: [record] })}\n`;
}

function metadataFields(metadata: ObjectMetadata): object {
  const headers: Record<string, string> = {};
  writeMetadata(metadata, headers);
  // mc looks the user's names up in Go's spelling of headers.
  const entries = Object.entries(headers).map(([name, value]): [string, string] => [
    name.startsWith('x-amz-meta-') ? name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase()) : name,
    ownText(Buffer.from(value, 'latin1')),
  ]);
  return { contentType: headers['content-type'], userMetadata: Object.fromEntries(entries) };
}
