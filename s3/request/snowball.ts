import { REPLICA_HEADER } from '../../backend/replication/protocol.ts';
import type { Call } from '../exchange.ts';

export const snowballHeader = 'x-amz-meta-snowball-auto-extract';

/** Returns whether the request uploads an archive to unpack. A replica only carries the metadata of its original. */
export function isSnowball({ operation, headers, isOwn }: Call): boolean {
  return (
    operation === 'PutObject' &&
    headers.get(snowballHeader) === 'true' &&
    !headers.has(REPLICA_HEADER) &&
    isOwn !== true
  );
}
