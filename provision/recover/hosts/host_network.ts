import { resolve } from 'node:path';
import { certifiedPeer, type DbAddress } from '../../../s3db/cluster/db_address.ts';
import { decodeReplicaList, type ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import { filesOf } from '../../../server/certificates/cluster_identity.ts';
import { readIfPresent } from '../../../server/certificates/files.ts';
import { parseFlags } from '../../../server/config/flags.ts';
import { addressOf, replicaListPath } from '../../../server/database/discovery.ts';
import { UsageError } from '../../../server/errors.ts';
import { nodeEndpoint, type Endpoint } from '../../../server/process/dial.ts';
import { databaseDriver } from '../../../server/process/transport_driver.ts';
import { ListenError } from '../../../transport/listen_any.ts';
import { dialPeer } from '../../../transport/peer.ts';
import { listenTransport } from '../../../transport/server.ts';
import type { Handlers, Peer, TransportServer } from '../../../transport/transport.ts';
import { ownMembers } from '../../plan/store_plan.ts';
import type { Host } from '../host.ts';

export type ClusterHost = Host & { readonly name: string };

/** The cluster's transport, for a host whose files may exist only in memory yet. */
export interface HostNetwork {
  /** All that the host knows of, with its own. */
  readonly endpoints: readonly Endpoint[];
  /** The replica list that the host remembers. */
  readonly list: ReplicaList | undefined;
  readonly dial: (endpoint: Endpoint) => Peer;
  /**
   * Listens on all ports of the host's nodes and replicas, because firewalls and certificates allow them.
   * That also keeps s3d from starting meanwhile.
   */
  listen(handlers: readonly Handlers[]): Promise<void>;
  close(): Promise<void>;
}

export interface NetworkOptions {
  /** IP address to listen on instead of the host's own. */
  readonly bind: string | undefined;
  /** The variables that s3d starts with, which may name its certificates. */
  readonly env: NodeJS.ProcessEnv;
}

export async function openNetwork(options: NetworkOptions, host: ClusterHost): Promise<HostNetwork> {
  const { config, name, clusterId, secret, sealed } = host;
  const flags = parseFlags(sealed?.flags ?? [], options.env);
  const { certFile, keyFile, caFile } = filesOf(flags, config, name);
  const pem = async (file: string): Promise<string> => {
    const text = await textOf(host, file);
    if (text !== undefined) return text;
    throw new UsageError(
      `${file} is missing; give -secret-file to get it back from the disks, or put back your copy`,
    );
  };
  const tls = { cert: await pem(certFile), key: await pem(keyFile), ca: await pem(caFile) };
  const common = { driver: databaseDriver(config), clusterId, secret, tls };
  const list = decodeReplicaList(Buffer.from((await textOf(host, replicaListPath(config))) ?? ''));
  const configured = [
    ...config.nodes.map((node) => ({ ...nodeEndpoint(node, node.beside), bind: node.bind })),
    ...config.db.map((db) => ({ ...replicaEndpoint(addressOf(db)), bind: db.bind })),
  ];
  // The operator may have given the hosts of the config new addresses.
  const remembered = [
    ...(sealed?.members ?? []).map((member) => nodeEndpoint(member)),
    ...(list?.replicas ?? []).map(replicaEndpoint),
  ].filter(({ peer }) => !configured.some((one) => one.peer === peer));
  const own = ownMembers(configured, name);
  const self = `recover-${own[0]?.peer}`;
  const servers: TransportServer[] = [];
  return {
    list,
    endpoints: [...configured, ...remembered],
    dial: (endpoint) => dialPeer({ ...endpoint, ...common, self }),
    listen: async (handlers) => {
      for (const { port, peer, bind } of own) {
        const place = { host: name, port, self: peer, bind: options.bind ?? flags.bind ?? bind };
        servers.push(
          await listenTransport({ ...common, ...place, handlers }).catch((error: unknown) =>
            refuse(error, name),
          ),
        );
      }
    },
    close: async () => {
      await Promise.all(servers.map((server) => server.close()));
    },
  };
}

function replicaEndpoint(replica: DbAddress): Endpoint {
  const { id, host, raftPort } = replica;
  return { host, port: raftPort, peer: `db-${id}`, certifiedAs: certifiedPeer(replica) };
}

async function textOf({ missingFiles }: Host, file: string): Promise<string | undefined> {
  return missingFiles.find(({ path }) => path === resolve(file))?.text ?? readIfPresent(file);
}

function refuse(error: unknown, name: string): never {
  if (!(error instanceof ListenError)) throw error;
  const advice =
    error.code === 'EADDRINUSE'
      ? 'stop s3d on this host before a recovery'
      : `these are the disks of ${name}, so this machine needs that name or address; behind NAT or in a container, add -bind 0.0.0.0`;
  throw new UsageError(`${error.message}; ${advice}`, { kind: 'refused', cause: error });
}
