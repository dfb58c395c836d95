import { ShardClient } from '../../../shards/shard_client.ts';
import { encodeMark, shardMethods } from '../../../shards/shard_protocol.ts';
import { shardHandlers } from '../../../shards/shard_server.ts';
import type { ShardStorage } from '../../../shards/shard_storage.ts';
import type { Handlers, Peer } from '../../../transport/transport.ts';

const { get, stat, scan, mark } = shardMethods;
const reading: readonly string[] = [get, stat, scan];
/** A disk that is slow must not be taken for one that lacks shards. */
const deadlineMs = 60_000;

/** With these names, one connection reaches all nodes of a host, and a gateway that still runs reaches none. */
function methodOf(method: string, node: number): string {
  return `recover.${node}.${method}`;
}

/** Lets the other hosts of a recovery read a shard node. */
export function lendNode({ id, storage }: { readonly id: number; readonly storage: ShardStorage }): Handlers {
  const calls = Object.entries(shardHandlers(storage).calls).filter(([method]) => reading.includes(method));
  // The usual handler can also change the mark.
  calls.push([mark, async () => ({ header: encodeMark(await storage.mark()) })]);
  return { calls: Object.fromEntries(calls.map(([method, handler]) => [methodOf(method, id), handler])) };
}

/** Returns a node that the host at `peer` lends. */
export function borrowNode(peer: Peer, id: number): ShardStorage {
  const ofNode: Peer = {
    id: `node-${id}`,
    get state() {
      return peer.state;
    },
    call: (method, request, options) => peer.call(methodOf(method, id), request, options),
    notify: () => false,
    close: () => Promise.resolve(),
  };
  return new ShardClient(ofNode, { deadlineMs });
}
