import type { ReadStored } from '../../data_store.ts';
import type { EngineContext } from '../context.ts';
import type { RemotePlace } from '../rows/rows.ts';

/** Returns the reader of stored bytes that are in a remote. It throws RemoteError if the object there was replaced. */
export function remoteReader(
  context: Pick<EngineContext, 'remotes'>,
  place: RemotePlace,
  signal: AbortSignal | undefined,
): ReadStored {
  return async ({ offset, lengthBytes }) => {
    const bucket = await context.remotes.bucket(place, { isUrgent: true });
    const { key, versionId, etag: ifMatch } = place;
    const range = { offset: (place.offset ?? 0) + offset, lengthBytes };
    return (await bucket.get({ key, versionId, ifMatch, range, signal })).body;
  };
}
