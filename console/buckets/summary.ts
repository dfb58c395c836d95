import { useLayoutEffect } from 'preact/hooks';
import type { AccountBucket, AccountBucketPage, BucketPlace } from '../../admin/account/buckets_api.ts';
import type { Session } from '../api/session.ts';
import { useLoaded, type Loaded } from '../ui/hooks.ts';

const maxPages = 50;
const maxNamed = 3;
const changeEvent = 's3d-bucket-change';

export interface Reachable {
  readonly buckets: readonly AccountBucket[];
  readonly mayCreate: boolean;
  readonly isComplete: boolean;
}

/** Returns the buckets that the person can reach. This needs no right to list all buckets. */
export async function reachableBuckets(session: Session, signal?: AbortSignal): Promise<Reachable> {
  const buckets: AccountBucket[] = [];
  let query = '';
  for (let pages = 1; ; pages++) {
    const page = await session.json<AccountBucketPage>(`/account/buckets${query}`, signal && { signal });
    buckets.push(...page.buckets);
    if (page.next_marker === null || pages === maxPages)
      return { buckets, mayCreate: page.may_create, isComplete: page.next_marker === null };
    query = `?marker=${encodeURIComponent(page.next_marker)}`;
  }
}

export function readBucket(session: Session, name: string): Promise<AccountBucket> {
  return session.json(`/account/buckets/${encodeURIComponent(name)}`);
}

/** Loads the state of a bucket, and again after each `bucketChanged`. */
export function useBucket(session: Session, name: string): Loaded<AccountBucket> {
  const loaded = useLoaded(() => readBucket(session, name), [name]);
  useLayoutEffect(() => {
    window.addEventListener(changeEvent, loaded.reload);
    return () => window.removeEventListener(changeEvent, loaded.reload);
  }, []);
  return loaded;
}

/** Tells everything that shows a bucket's size or marks to load them again. */
export function bucketChanged(): void {
  window.dispatchEvent(new Event(changeEvent));
}

/** Returns the places where the person can list or upload, except those that browsing from another one leads to. */
export function homesOf({ places }: Pick<AccountBucket, 'places'>): BucketPlace[] {
  const isBelowListed = (place: BucketPlace): boolean =>
    places.some((other) => other !== place && other.list && place.prefix.startsWith(other.prefix));
  return places.filter((place) => (place.list || place.write) && !isBelowListed(place));
}

export function isBelowAny(key: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => key.startsWith(prefix));
}

/** Says what is known to be public in a public bucket. */
export function publicParts({ public_prefixes: prefixes }: AccountBucket): string {
  if (prefixes.includes('')) return 'anybody can read all of it';
  if (prefixes.length === 0) return 'it is open to strangers, at least in part';
  const more = prefixes.length > maxNamed ? ` and ${prefixes.length - maxNamed} more` : '';
  return `anybody can read at least ${prefixes.slice(0, maxNamed).join(', ')}${more}`;
}

export type Offers = Pick<BucketPlace, 'write' | 'delete'>;

/** Returns the changes to offer in a folder. The places don't cover every policy, so a folder outside them has all. */
export function offersIn(prefix: string, places: readonly BucketPlace[]): Offers {
  const above = places.filter((place) => prefix.startsWith(place.prefix));
  if (!above.some(({ list }) => list)) return { write: true, delete: true };
  // A selected row may be a place of its own.
  const below = places.filter((place) => place.prefix.startsWith(prefix));
  return {
    write: above.some(({ write }) => write),
    delete: [...above, ...below].some((place) => place.delete),
  };
}
