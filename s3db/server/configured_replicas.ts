import type { DbAddress } from '../cluster/db_address.ts';
import { continues, type ClusterIdentity } from '../replica/replica_identity.ts';
import type { S3dbServerOptions } from './server_options.ts';

/** Returns the configured replicas, including this one. */
export function allAddresses(options: S3dbServerOptions): DbAddress[] {
  const { id, host, port, raftPort, readReplica = false, certifiedAs } = options;
  return [
    ...options.peers.filter((peer) => peer.id !== id),
    { id, host, port, raftPort, readReplica, certifiedAs },
  ];
}

/** Returns the slots of the configured voters, without this replica. */
export function otherVoters({ id, peers }: S3dbServerOptions): number[] {
  return peers.filter((peer) => peer.id !== id && peer.readReplica !== true).map((peer) => peer.id);
}

/** Returns the reason why this replica depends on a cluster of others; undefined if it doesn't. */
export function mustJoin({ discovery, readReplica }: S3dbServerOptions): string | undefined {
  return discovery?.mustJoin ?? (readReplica === true ? 'a read replica waits for the voters' : undefined);
}

/** Returns the reason why this replica must not found a cluster; undefined if it may. */
export function mustNotFound(options: S3dbServerOptions): string | undefined {
  const { recovered } = options;
  if (recovered === undefined) return options.mustNotFound ?? mustJoin(options);
  return `this host waits for the database of its last recovery. If that is lost, run 's3d recover'; to use an empty one instead, delete ${recovered.file}`;
}

/** Returns the reason why this replica must not take part in the cluster; undefined if it may. */
export function refusalOf(
  cluster: ClusterIdentity | undefined,
  { recovered, directory }: S3dbServerOptions,
): string | undefined {
  if (cluster === undefined || recovered === undefined || continues(cluster, recovered.id)) return undefined;
  return `${directory} has other metadata than 's3d recover' went on with (see ${recovered.file}), so it is not used. It is filled anew when a recovered replica answers; if none is left, run 's3d recover' again`;
}

/** Returns whether another voter can fill this replica if its data is quarantined. A read replica cannot. */
export function canBeRebuilt(options: S3dbServerOptions): boolean {
  const { peers, discovery } = options;
  const hints = discovery?.hints ?? [];
  if (otherVoters({ ...options, peers: [...peers, ...hints] }).length > 0) return true;
  return hints.length === 0 && mustJoin(options) !== undefined;
}
