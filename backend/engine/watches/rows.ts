/** Rows of watches. README.md describes them. */
import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { Bucket, RequestOrigin } from '../../backend.ts';
import type { WatchedChange } from '../../change_feed.ts';
import type { ChangeObserver } from '../../object_changes.ts';
import {
  arrayOf,
  boolean,
  bytes,
  converted,
  integer,
  mapOf,
  number,
  optional,
  text,
} from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';
import type { EngineContext } from '../context.ts';

export const feedRows = defineRow({
  key: 'watch:feed:',
  kind: 'feed of watches',
  version: 1,
  fields: { untilMs: integer },
});

export const accountRows = defineRow({
  key: 'watch:account:',
  kind: 'watched account',
  version: 1,
  fields: { feeds: arrayOf(text) },
});

/** Its key is also the prefix of all rows that belong to feeds. */
export const markRows = defineRow({
  key: 'watch:of:',
  kind: 'mark of a feed',
  version: 1,
  fields: { name: text, account: text },
});

export const changeRows = defineRow<WatchedChange>({
  key: 'watch:of:',
  kind: 'watched change',
  version: 1,
  fields: {
    // A newer version may have more events. No watch of this version asks for them.
    event: converted(text, { read: (name) => name as WatchedChange['event'], write: (name) => name }),
    bucket: text,
    bucketId: bytes,
    account: text,
    hadPolicy: boolean,
    key: text,
    atMs: number,
    versionId: optional(text),
    sizeBytes: optional(number),
    etag: optional(text),
    isUnlisted: optional(boolean),
    origin: optional(
      mapOf<Omit<RequestOrigin, 'userName'>>({
        requestId: text,
        hostId: optional(text),
        principalId: text,
        sourceAddress: text,
        userAgent: optional(text),
      }),
    ),
  },
});

export function accountMarks(feed: string): typeof markRows {
  return markRows.at(feed, '/a');
}

export function bucketMarks(feed: string): typeof markRows {
  return markRows.at(feed, '/b');
}

export function changesOf(feed: string): StateRow<WatchedChange> {
  return changeRows.at(feed, '/c');
}

const timeBytes = 6;
const uniqueBytes = 6;
const positionBytes = timeBytes + 8 + uniqueBytes;

/** Returns the store's time at which a row of `changesOf` was made. */
export function timeOfChange(key: Uint8Array): number {
  return Buffer.from(key).readUIntBE(key.length - positionBytes, timeBytes);
}

export function storeTimeMs(context: Pick<EngineContext, 'state' | 'clock'>): number {
  return Math.floor(context.state.timeMs() ?? context.clock());
}

/** Returns the IDs of the feeds that get the bucket's changes. */
export function feedsOf(bucket: Pick<Bucket, 'settings'>): string[] {
  return bucket.settings.get('watch')?.split(',') ?? [];
}

type Ports = Pick<EngineContext, 'state' | 'clock' | 'randomBytes'>;
type KnownBucket = Bucket & { readonly id: Uint8Array };

/** Returns the operations that tell each of the bucket's feeds of a change. */
function tell(
  context: Ports,
  bucket: KnownBucket,
  change: Omit<WatchedChange, 'bucket' | 'bucketId' | 'account' | 'hadPolicy'>,
): Operation[] {
  // The store's time orders the changes of different gateways, and the monotonic clock those of one millisecond.
  const position = Buffer.alloc(positionBytes);
  position.writeUIntBE(storeTimeMs(context), 0, timeBytes);
  position.writeBigUInt64BE(process.hrtime.bigint(), timeBytes);
  position.set(context.randomBytes(uniqueBytes), positionBytes - uniqueBytes);
  const row = {
    ...change,
    bucket: bucket.name,
    bucketId: bucket.id,
    account: bucket.owner.id,
    hadPolicy: bucket.settings.has('policy'),
  };
  return feedsOf(bucket).map((feed) => changesOf(feed).at(position).put(row));
}

/** Returns the operations that tell the bucket's feeds of its creation or removal. */
export function tellOfBucket(
  context: Ports,
  bucket: KnownBucket,
  event: 'BucketCreated:*' | 'BucketRemoved:*',
): Operation[] {
  if (!bucket.settings.has('watch')) return [];
  return tell(context, bucket, { event, key: '', atMs: Math.floor(context.clock()) });
}

/** Returns the observer that tells feeds of the changes of objects. It calls `onWatched` if it does. */
export function watchObserver(context: Ports, onWatched: () => void): ChangeObserver {
  const none = { operations: [] };
  return ({ bucket, event, key, atMs, versionId, made, isUnlisted, isDiscard, origin, foreign }) => {
    if (!bucket.settings.has('watch') || isDiscard === true) return none;
    // Listings show the objects of a migration before they arrive, and don't show the state of replication.
    if (foreign === 'import' || foreign === 'content' || event.startsWith('Replication:')) return none;
    onWatched();
    const more = given({ versionId, sizeBytes: made?.sizeBytes, etag: made?.etag, isUnlisted, origin });
    return { operations: tell(context, bucket, { event, key, atMs, ...more }) };
  };
}
