import { useLayoutEffect, useMemo } from 'preact/hooks';
import type { Folder, ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import type { UploadQueue } from '../../uploads/queue.ts';
import { Listing } from './listing.ts';
import { readerOf, type View } from './views.ts';

/** Shortest time between two refreshes while uploads finish. */
const refreshMs = 700;

/** Returns the listing of a prefix, and refreshes it when uploads into it finish. */
export function useListing(
  { session, queue, bucket, prefix }: Folder & { readonly session: Session; readonly queue: UploadQueue },
  view: View,
): Listing {
  const stop = useMemo(() => new AbortController(), [bucket, prefix, JSON.stringify(view)]);
  const { signal } = stop;
  const listing = useMemo(() => new Listing(readerOf(session, { bucket, prefix, view, signal })), [stop]);
  useLayoutEffect(() => {
    let timer: number | undefined;
    const onStored = (event: Event): void => {
      const stored = (event as CustomEvent<ObjectName>).detail;
      if (stored.bucket !== bucket || !stored.key.startsWith(prefix)) return;
      timer ??= window.setTimeout(() => {
        timer = undefined;
        void listing.refresh();
      }, refreshMs);
    };
    queue.addEventListener('stored', onStored, { signal });
    return () => stop.abort();
  }, [stop]);
  return listing;
}
