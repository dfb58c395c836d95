import type { ListedReplica } from '../../s3db/cluster/replica_list.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import type { Roles } from './roles.ts';

type Start = { readonly config: Config; readonly roles: Roles };
type Placed = readonly { readonly id: number; readonly host: string }[];

/**
 * Refuses the config that a machine had before it became a host of a cluster. It would serve no other host.
 * @param parts the shard nodes or the replicas: those of this process, and all that the store has recorded
 * @throws UsageError
 */
export function refuseFormerConfig(
  { config, roles }: Start,
  { own, recorded }: { readonly own: Placed; readonly recorded: Placed },
): void {
  const renamed = recorded.find((one) => own.some(({ id, host }) => id === one.id && host !== one.host));
  const other = recorded.find((one) => !own.some(({ id }) => id === one.id) && one.host !== renamed?.host);
  if (!roles.isWholeStore || renamed === undefined || other === undefined) return;
  throw new UsageError(
    `this machine is the host ${renamed.host} of a cluster with ${other.host}, but ${config.file} is for a store on one machine; start it with the config of the cluster`,
  );
}

/**
 * Like `refuseFormerConfig`, for replicas that would wait in vain for a quorum, and so for the member set.
 * @param remembered the replica list on this host's disk
 * @throws UsageError
 */
export function refuseFormerReplicas(start: Start, remembered: readonly ListedReplica[]): void {
  const own = start.config.db;
  const voters = remembered.filter(({ voter }) => voter);
  const hasQuorum =
    2 * voters.filter((voter) => own.some(({ id }) => id === voter.id)).length > voters.length;
  if (!hasQuorum && own.every(({ host }) => host === '127.0.0.1'))
    refuseFormerConfig(start, { own, recorded: voters });
}
