import { join } from 'node:path';
import { given } from '../../base/given.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { ClientEndpoint, type EndpointOptions } from '../../s3db/client/client_endpoint.ts';
import { ReplicaDiscovery, type Contact } from '../../s3db/client/replica_discovery.ts';
import { ReplicaListFile } from '../../s3db/client/replica_list_file.ts';
import { certifiedPeer, type DbAddress } from '../../s3db/cluster/db_address.ts';
import { replicaListFromJson, type ReplicaList } from '../../s3db/cluster/replica_list.ts';
import { certificateName } from '../../transport/peer_name.ts';
import type { Config } from '../config/config.ts';
import { databaseKeys } from '../config/discovery.ts';
import type { DbConfig } from '../config/roles.ts';

/** What a client needs to call the REST API of database replicas. */
export interface DatabaseAccess {
  readonly config: Config;
  readonly clusterId: string;
  readonly ca: EndpointOptions['ca'];
}

const askMs = 3000;

/** Returns the file in which a host remembers the replicas. */
export function replicaListPath(config: Config): string {
  return join(config.base_path, 'db-replicas.json');
}

/** Opens the discovery of database replicas, with the addresses of the config and those that this host remembers. */
export function openDiscovery(
  access: DatabaseAccess,
  warn: (message: string) => void,
): Promise<ReplicaDiscovery> {
  const { config } = access;
  return ReplicaDiscovery.open({
    configured: config.db.map(addressOf),
    seeds: config.discovery.seeds,
    file: new ReplicaListFile(replicaListPath(config), warn),
    ask: (contact, signal) => askForList(endpointOptions(access, contact), signal),
  });
}

/** Returns the options for one connection to a replica. The certificate of a seed must have the seed's host name. */
export function endpointOptions(
  access: DatabaseAccess,
  { id, host, port, certifiedAs }: Contact,
): EndpointOptions {
  const { config, clusterId, ca } = access;
  const keys = databaseKeys(config);
  return {
    endpoint: {
      host,
      port,
      ...(id === undefined
        ? {}
        : { servername: certificateName(certifiedPeer({ id, certifiedAs }), clusterId) }),
    },
    ca,
    region: config.region,
    accessKeyId: keys.access_key_id,
    secretAccessKey: keys.secret_access_key,
    connections: 1,
  };
}

/** Converts a `[[db]]` to the address of its replica. */
export function addressOf(db: DbConfig): DbAddress {
  return {
    id: db.id,
    host: db.host,
    port: db.port,
    raftPort: db.raft_port,
    readReplica: db.read_replica === true,
    ...given({ certifiedAs: db.beside }),
  };
}

/** Returns whether the replica of a `[[db]]` has left the cluster, or has another address now. */
export function isOutdated(db: DbConfig, replicas: readonly DbAddress[]): boolean {
  return !replicas.some(
    ({ id, host, raftPort }) => id === db.id && host === db.host && raftPort === db.raft_port,
  );
}

async function askForList(options: EndpointOptions, signal?: AbortSignal): Promise<ReplicaList> {
  const endpoint = new ClientEndpoint(options);
  const deadline = AbortSignal.timeout(askMs);
  try {
    const { status, body } = await endpoint.send(
      { method: 'GET', path: '/status', headers: {} },
      signal === undefined ? deadline : AbortSignal.any([deadline, signal]),
    );
    const { message, replica_list: json } = jsonFields(Buffer.from(body)) ?? {};
    if (status !== 200)
      throw new Error(`status ${status}${typeof message === 'string' ? `: ${message}` : ''}`);
    const list = replicaListFromJson(json);
    if (list === undefined)
      throw new Error('it has no replica list: it is in no cluster yet, or needs an upgrade');
    return list;
  } finally {
    await endpoint.close();
  }
}
