/** Collects the IDs of all disks of a cluster, by which a paired site is told from its copies. */
import { decode, encode } from 'cborg';
import { z } from 'zod';
import type { DiskIds } from '../../backend/engine/place.ts';
import { filesNode } from '../../backend/files_node.ts';
import { endStream } from '../../base/async/owned_stream.ts';
import { birthIds } from '../../base/files/directory_ids.ts';
import { TransportError } from '../../transport/errors.ts';
import type { Handlers, Peer } from '../../transport/transport.ts';
import type { NodeConfig } from '../config/roles.ts';
import { filesFolderOf } from '../disks/directories.ts';

const method = 'disk.ids';
const deadlineMs = 2000;
const answer = z.record(z.string(), z.string());

export function diskIdHandlers(node: NodeConfig): Handlers {
  const idsOf = birthIds();
  return { calls: { [method]: async () => ({ header: encode(await idsOf(foldersOf(node))) }) } };
}

/** Returns a function that asks the nodes of this process, and all others that are up. */
export function clusterDiskIds(reach: {
  readonly own: () => readonly NodeConfig[];
  readonly peers: () => readonly Peer[];
}): () => Promise<DiskIds> {
  const idsOf = birthIds();
  return async () => {
    const peers = reach.peers().filter(({ id, state }) => id.startsWith('node-') && state !== 'down');
    const all = await Promise.all([...peers.map(ask), ...reach.own().map((node) => idsOf(foldersOf(node)))]);
    return Object.fromEntries(all.flatMap((ids) => Object.entries(ids)));
  };
}

/** The folder of the files is what a store was known by before it was converted. */
function foldersOf(node: NodeConfig): Record<string, string> {
  return { [`node-${node.id}`]: node.path, ...(node.id === filesNode && { files: filesFolderOf(node) }) };
}

async function ask(peer: Peer): Promise<DiskIds> {
  try {
    const { header, body } = await peer.call(method, {}, { deadlineMs });
    await endStream(body);
    return answer.parse(decode(header));
  } catch (error) {
    // The node is down, or has a release without this call.
    if (error instanceof TransportError) return {};
    throw error;
  }
}
