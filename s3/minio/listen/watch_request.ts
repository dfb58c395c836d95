import type { WatchedChange } from '../../../backend/change_feed.ts';
import { eventMatches, isForeignEvent, isKnownEvent } from '../../../backend/notifications/configuration.ts';
import { minioEventName } from '../../../backend/notifications/minio_rules.ts';
import { invalidArgument, S3Error } from '../../errors.ts';
import type { Query } from '../../http/query.ts';

/** What a client asks of a watch. */
export interface AskedWatch {
  readonly prefix: string;
  readonly pingMs: number;
  readonly wants: (change: WatchedChange) => boolean;
}

const bucketEvents = ['s3:BucketCreated:*', 's3:BucketRemoved:*'];
/** Further events of MinIO. Its clients ask for some of them by default, but s3d never reports them. */
const unreported =
  /^s3:(?:(?:ObjectAccessed|ObjectTransition|Scanner):(?:\w+|\*)|ObjectCreated:(?:PutRetention|PutLegalHold|PutTagging|DeleteTagging)|ObjectRemoved:(?:NoOP|DeleteAllVersions)|LifecycleDelMarkerExpiration:Delete)$/;
const maxEvents = 64;
/** Proxies commonly close a connection after a minute of silence. */
const pingSeconds = { usual: 5, most: 30 };

/** Returns MinIO's name of an event. MinIO reports an expiration like any other deletion. */
export function eventName({ event }: WatchedChange): string {
  return minioEventName(event);
}

/** @throws S3Error InvalidArgument; NotImplemented if none of the events would ever arrive */
export function readWatchRequest(query: Query): AskedWatch {
  const events = [...new Set(query.all('events'))];
  if (events.length > maxEvents)
    throw invalidArgument('events', '', `At most ${maxEvents} events can be named.`);
  for (const name of events) {
    if (
      !isKnownEvent(name) &&
      !isForeignEvent(name) &&
      !bucketEvents.includes(name) &&
      !unreported.test(name)
    )
      throw invalidArgument('events', name, 'There is no event with this name.');
  }
  const reported = events.filter(
    (name) => bucketEvents.includes(name) || (isKnownEvent(name) && name.startsWith('s3:Object')),
  );
  if (reported.length === 0) {
    throw new S3Error(
      'NotImplemented',
      "A watch of s3d reports only objects and buckets that are created or removed. For other requests, use 's3d admin trace'",
    );
  }
  const [prefix, suffix] = [single(query, 'prefix'), single(query, 'suffix')];
  const ping = query.get('ping') ?? String(pingSeconds.usual);
  if (!/^[1-9]\d{0,8}$/.test(ping))
    throw invalidArgument('ping', ping, 'ping must be a number of seconds above 0.');
  return {
    prefix,
    pingMs: Math.min(Number(ping), pingSeconds.most) * 1000,
    wants: (change) => {
      if (!change.key.startsWith(prefix) || !change.key.endsWith(suffix)) return false;
      const name = eventName(change);
      return reported.some((asked) => eventMatches(asked, name));
    },
  };
}

function single(query: Query, name: string): string {
  const [value = '', other] = query.all(name);
  if (other !== undefined) throw invalidArgument(name, other, `A watch can have only one ${name}.`);
  return value;
}
