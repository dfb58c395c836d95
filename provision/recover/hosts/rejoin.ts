import { DatabaseClient } from '../../../s3db/client/client.ts';
import { LaneLink } from '../../../s3db/client/lane_link.ts';
import { ReplicaListFile } from '../../../s3db/client/replica_list_file.ts';
import {
  decodeReplicaList,
  listedReplica,
  replicaListRow,
  type ReplicaList,
} from '../../../s3db/cluster/replica_list.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { replicaListPath } from '../../../server/database/discovery.ts';
import { install } from '../install.ts';
import { planLayout } from '../layout.ts';
import type { Recovery } from '../operator.ts';
import type { ClusterHost, HostNetwork } from './host_network.ts';
import type { HostSurvey } from './host_survey.ts';

/** Returns the replica list of a database that works on the other hosts, unless a recovery has given that one up. */
export async function runningDatabase(
  network: HostNetwork,
  own: HostSurvey,
): Promise<ReplicaList | undefined> {
  const replicas = network.endpoints.filter(({ host, peer }) => host !== own.name && peer.startsWith('db-'));
  if (replicas.length === 0) return undefined;
  const client = DatabaseClient.over(replicas.map((one) => new LaneLink(one.peer, network.dial(one))));
  try {
    // The read is linearizable, so an answer proves a majority.
    const row = await client.get(replicaListRow.table, replicaListRow.key);
    const list = row && decodeReplicaList(row);
    return list === undefined || own.replaced.includes(list.cluster) ? undefined : list;
  } catch (error) {
    if (error instanceof UnavailableError) return undefined;
    throw error;
  } finally {
    await client.close();
  }
}

/** Brings one host back into a store that works without it. */
export async function rejoin(
  options: Recovery,
  { host, own, list }: { readonly host: ClusterHost; readonly own: HostSurvey; readonly list: ReplicaList },
): Promise<boolean> {
  const { cluster: database, former } = list;
  const isMember = ({ slot, replicaId, isSetAside }: HostSurvey['replicas'][number]): boolean =>
    !isSetAside && listedReplica(list, slot)?.incarnation === replicaId;
  const layout = planLayout(host, own.replicas.filter(isMember));
  const lines = [
    'The store works on the other hosts, so this host joins it, and the metadata stays as they have it.',
  ];
  if (!(await options.confirm('Recover this host?', { host, layout, lines }))) return false;
  const renamed = await install(host, { layout, database, former });
  await new ReplicaListFile(replicaListPath(host.config), options.reporter.warn).save(list, {
    isCurrent: true,
  });
  const strangers = layout.replicas.filter(
    ({ id }) => listedReplica(list, id) === undefined && !list.left.includes(id),
  );
  const advice = strangers.map(
    ({ id }) => `If the configs of the other hosts lack database ${id}, also run 's3d admin db join ${id}'.`,
  );
  options.onRecovered({ host, layout, lines, source: 'cluster', database, renamed, advice });
  return true;
}
