/** Carries the calls for MinIO's disks between hosts. Each shard node answers for all such disks of its host. */
import type { Membership } from '../../backend/distributed/ports.ts';
import { diskFunctions } from '../../backend/migration/disks/source_disk.ts';
import { DisksServer } from '../../backend/minio_disks/disks_server.ts';
import { outage } from '../../backend/minio_disks/errors.ts';
import type { SendToHost } from '../../backend/minio_disks/host_calls.ts';
import { readWhole } from '../../base/bytes/read_whole.ts';
import { given } from '../../base/given.ts';
import { TransportError } from '../../transport/errors.ts';
import type { Handler, Handlers, Peer } from '../../transport/transport.ts';
import type { Config } from '../config/config.ts';
import type { NodeConfig } from '../config/roles.ts';

const method = 'minio.call';
const deadlineMs = 30_000;
const maxRequestBytes = 1024 ** 2;
/** Longer requests travel as the body. */
const maxHeaderBytes = 32 * 1024;

export function minioHandlers({ minio }: Config, node: NodeConfig): Handlers {
  const paths = minio.host_disks.filter(({ host }) => host === node.host).map(({ path }) => path);
  const server = new DisksServer(paths);
  const answer: Handler = async ({ header, body, signal }) => {
    const error = (): Error => new TransportError('protocol', 'the request is too long');
    const request = header.length > 0 ? header : await readWhole(body, { bytes: maxRequestBytes, error });
    return { body: server.answer(request, (path) => diskFunctions(path, signal)) };
  };
  return { calls: paths.length === 0 ? {} : { [method]: answer } };
}

export function sendToHosts(reach: {
  readonly nodes: Membership;
  readonly peers: () => readonly Peer[];
}): SendToHost {
  return async (host, request, signal) => {
    const ids = reach.nodes().flatMap((node) => (node.host === host ? `node-${node.id}` : []));
    if (ids.length === 0 && reach.nodes().length > 0) return undefined;
    const peers = reach.peers().filter(({ id }) => ids.includes(id));
    const peer = peers.find(({ state }) => state === 'up') ?? peers.find(({ state }) => state === 'suspect');
    if (peer === undefined) throw new Error('its shard nodes are down');
    const call = request.length > maxHeaderBytes ? { body: once(request) } : { header: request };
    try {
      return (await peer.call(method, call, { deadlineMs, lane: 'bulk', ...given({ signal }) })).body;
    } catch (error) {
      // A busy host has not lost its shards.
      throw error instanceof TransportError && error.code === 'overloaded'
        ? outage(`${host} is busy`)
        : error;
    }
  };
}

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}
