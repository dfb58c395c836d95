import { ByteReader, ByteWriter } from '../../base/bytes/byte_codec.ts';
import { discard } from '../../transport/bodies.ts';
import type { Handler, Peer } from '../../transport/transport.ts';

export const diskMethod = 'db.disk';
const timeoutMs = 1000;

/** Free space on a replica's disk, and the part of it that only essential writes may use. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly reserveBytes: number;
}

/** Returns the handler that reports this replica's disk space. */
export function diskHandler(space: () => Promise<DiskSpace>): Handler {
  return async () => {
    const { freeBytes, reserveBytes } = await space();
    const out = new ByteWriter(16);
    out.varint(freeBytes);
    out.varint(reserveBytes);
    return { header: out.finish() };
  };
}

/** Returns the disk space of another replica. Undefined if it does not answer in time or its version lacks this call. */
export async function peerSpace(peer: Peer | undefined): Promise<DiskSpace | undefined> {
  if (peer === undefined || peer.state === 'down') return undefined;
  try {
    const answer = await peer.call(diskMethod, {}, { deadlineMs: timeoutMs });
    await discard(answer.body);
    const input = new ByteReader(answer.header);
    return { freeBytes: input.varint(), reserveBytes: input.varint() };
  } catch {
    return undefined;
  }
}

/**
 * Returns whether another replica has enough free space to lead, or undefined if that is unknown. It needs more than its
 * reserve, so that leadership does not come back soon, but less than what a full shard node on the same disk leaves.
 */
export async function peerHasRoom(peer: Peer | undefined): Promise<boolean | undefined> {
  const space = await peerSpace(peer);
  return space === undefined ? undefined : space.freeBytes >= 1.5 * space.reserveBytes;
}
