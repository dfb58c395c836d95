/** Commands that tell a rolling update whether it may stop the next shard node or database. */
import type { NodeList, ShardNode } from '../../../admin/cluster/api.ts';
import { holdsShards } from '../../../admin/cluster/failed_disks.ts';
import { counted } from '../../../base/text/counted.ts';
import type { StatusInfo } from '../../../s3db/server/database_service.ts';
import type { Call } from '../../cli/call.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { s3dbConfig, withReplicas } from '../database/open.ts';
import { isHealed } from '../maintenance/heal.ts';

/** Entries by which a replica may seem to be behind, because the replicas don't answer at the same moment. */
const maxLagEntries = 1000;

type Replica = Pick<StatusInfo, 'role' | 'leader_id' | 'commit_index' | 'last_index' | 'read_replicas'>;
type Node = Pick<ShardNode, 'id' | 'state' | 'membership' | 'shards'>;

/** Runs `s3d admin node ok-to-stop`. */
export async function node(call: Call): Promise<number> {
  const id = call.toNumber(call.arg(0), 'N');
  const client = await AdminClient.open(call);
  const reasons = await client.call('GET /nodes').then(
    (status) => nodeReasons(id, status),
    (error: unknown) => {
      if (error instanceof UsageError && error.kind === 'unavailable') return [error.message];
      throw error;
    },
  );
  return report(call, `node ${id}`, reasons);
}

/** Runs `s3d admin db ok-to-stop`. */
export async function database(call: Call): Promise<number> {
  const id = call.toNumber(call.arg(0), 'I');
  const config = await s3dbConfig(call);
  const statuses = await withReplicas({ call, config }, (replicas) => replicas.statuses());
  return report(call, `db ${id}`, databaseReasons(id, statuses));
}

function report(call: Call, name: string, reasons: readonly string[]): number {
  const ok = reasons.length === 0;
  const lines = ok
    ? [`${name} may be stopped`]
    : [`${name} should keep running:`, ...reasons.map((reason) => `  ${reason}`)];
  call.output.result({ ok, reasons }, lines);
  return ok ? exitCodes.ok : exitCodes.failure;
}

/**
 * Returns the reasons why a shard node should keep running. There are none for a node that serves no shards.
 * @throws UsageError for an unknown node
 */
export function nodeReasons(
  id: number,
  { nodes, repair }: { readonly nodes: readonly Node[]; readonly repair: NodeList['repair'] },
): string[] {
  const own = nodes.find((one) => one.id === id);
  if (own === undefined) throw new UsageError(`there is no node ${id}`, { kind: 'not_found' });
  // A gateway that is cut off takes every node for down.
  if ((own.state === 'down' && repair !== null) || !holdsShards(own)) return [];
  const away = nodes
    .filter((one) => one !== own && holdsShards(one) && (one.state !== 'up' || one.shards === null))
    .map(
      (one) =>
        `node ${one.id} ${one.state === 'up' ? 'did not report on its disk in time' : `is ${one.state}`}`,
    );
  if (repair === null) return [...away, 'the state of repair is unknown: the database does not answer'];
  if (isHealed(repair)) return away;
  const left =
    repair.objects > 0
      ? `${counted(repair.objects, 'object is', 'objects are')} short of shards`
      : 'objects are still being checked or moved';
  return [...away, `${left}; see: s3d admin heal status`];
}

/**
 * Returns the reasons why a database should keep running. There are none for a replica that doesn't vote.
 * @throws UsageError if this replica is unknown or doesn't answer. It may be only slow, and still count for the majority.
 */
export function databaseReasons(id: number, statuses: ReadonlyMap<number, Replica | string>): string[] {
  const own = statuses.get(id);
  if (own === undefined) throw new UsageError(`there is no db ${id}`, { kind: 'not_found' });
  if (typeof own === 'string')
    throw new UsageError(`db ${id} does not answer: ${own}`, { kind: 'unreachable' });
  if (!['leader', 'follower', 'candidate'].includes(own.role)) return [];
  const committed = Math.max(
    ...[...statuses.values()].map((status) => (typeof status === 'string' ? 0 : status.commit_index)),
  );
  return [...statuses].flatMap(([other, status]) => {
    if (other === id || own.read_replicas?.includes(other) === true) return [];
    if (typeof status === 'string') return [`db ${other} does not answer`];
    if (status.role !== 'leader' && status.role !== 'follower') return [`db ${other} is ${status.role}`];
    if (status.leader_id === null) return [`db ${other} has no leader`];
    const lag = committed - status.last_index;
    return lag > maxLagEntries ? [`db ${other} is ${lag} entries behind`] : [];
  });
}
