import { existsSync } from 'node:fs';
import type { DbAddress } from '../../../s3db/cluster/db_address.ts';
import type { ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import { addressOf } from '../../../server/database/discovery.ts';
import { UsageError } from '../../../server/errors.ts';
import { ownMembers } from '../../plan/store_plan.ts';
import { planLayout } from '../layout.ts';
import type { RecoverOptions } from '../options.ts';
import { readReplaced } from '../replaced.ts';
import { surveyReplicas, type ReplicaSurvey } from '../survey_replicas.ts';
import type { ClusterHost } from './host_network.ts';

/** The report that each host sends to the others during a recovery. */
export interface HostSurvey {
  readonly name: string;
  readonly nodes: readonly number[];
  /** The nodes whose disks were removed. */
  readonly released: readonly number[];
  readonly replicas: readonly ReplicaSurvey[];
  /** The replicas in its config, also those of other hosts. */
  readonly configured: readonly DbAddress[];
  /** IDs of the databases that it has heard of, and of those that were given up. */
  readonly seen: readonly string[];
  readonly replaced: readonly string[];
  /** Whether it has a disk for a voter. */
  readonly canFound: boolean;
  readonly lacksDisks: boolean;
  /** Its flags that choose the state. Empty if it has none. */
  readonly request: string;
  readonly lacksBackup: boolean;
}

export async function surveyHost(
  options: RecoverOptions,
  host: ClusterHost,
  list: ReplicaList | undefined,
): Promise<HostSurvey> {
  const layout = planLayout(host, []);
  const { backup, text } = options.wanted;
  return {
    name: host.name,
    nodes: host.nodes.map(({ id }) => id),
    released: host.config.released_nodes ?? [],
    replicas: await surveyReplicas(host, options.reporter.warn),
    configured: host.config.db.map(addressOf),
    seen: [list?.cluster, ...host.found.replicas.map(({ database }) => database)].filter(
      (id) => id !== undefined,
    ),
    replaced: await readReplaced(host.found),
    canFound: layout.replicas.some((db) => db.read_replica !== true),
    lacksDisks: layout.missing.length > 0 || layout.lacksReplicaDisk,
    request: text,
    lacksBackup: backup !== undefined && !existsSync(backup),
  };
}

/**
 * Returns the host that chooses the state. It is the same on all hosts, because all have the same surveys.
 * @throws UsageError if the flags of the hosts contradict each other, or none can take the database
 */
export function chooserOf(surveys: readonly HostSurvey[]): HostSurvey {
  const asking = surveys.filter(({ request }) => request !== '');
  if (new Set(asking.map(({ request }) => request)).size > 1) {
    const requests = asking.map(({ name, request }) => `${name} has ${request}`).join(', ');
    throw new UsageError(`recover: the hosts ask for different states: ${requests}`, { kind: 'usage' });
  }
  const able = (asking.length > 0 ? asking : surveys).filter(({ canFound }) => canFound);
  const chooser = able.find(({ lacksBackup }) => !lacksBackup) ?? able[0];
  if (chooser !== undefined) return chooser;
  throw new UsageError(
    asking[0] === undefined
      ? 'recover: none of these hosts has a database replica that votes; add a [[db]] to the config of one'
      : `recover: give ${asking[0].request} on a host with a database replica that votes`,
  );
}

/** Returns the replicas that not all configs have, and the slots that their own hosts no longer have. */
export function membersOf(
  surveys: readonly HostSurvey[],
  keeps: readonly ReplicaSurvey[],
): Pick<ReplicaList, 'replicas' | 'left'> {
  const own = surveys.flatMap(({ configured, name }) => ownMembers(configured, name));
  const has = (all: readonly DbAddress[], { id, host }: DbAddress): boolean =>
    all.some((one) => one.id === id && one.host === host);
  const twin = own.find(({ id, host }) => own.some((one) => one.id === id && one.host !== host));
  if (twin !== undefined) {
    throw new UsageError(
      `recover: ${twin.host} and another host both claim database ${twin.id}; correct its [[db]] in their configs`,
    );
  }
  const homeless = keeps.find(
    ({ slot, replicaId }) =>
      !surveys.some(
        ({ name, replicas }) =>
          replicas.some((one) => one.replicaId === replicaId) &&
          own.some(({ id, host }) => id === slot && host === name),
      ),
  );
  if (homeless !== undefined) {
    throw new UsageError(
      `${homeless.directory} holds database ${homeless.slot}, which the config doesn't put on that host; correct its [[db]], or give -secret-file to get back the list of added replicas`,
    );
  }
  const given = surveys
    .flatMap(({ configured }) => configured)
    .filter(({ host }) => surveys.some(({ name }) => name === host));
  return {
    replicas: own
      .filter((replica) => !surveys.every(({ configured }) => has(configured, replica)))
      .map((replica) => ({
        ...replica,
        readReplica: replica.readReplica === true,
        voter: keeps.some(({ slot }) => slot === replica.id),
        announced: true,
        incarnation: keeps.find(({ slot }) => slot === replica.id)?.replicaId ?? null,
      })),
    left: [...new Set(given.map(({ id }) => id))].filter((id) => !own.some((one) => one.id === id)),
  };
}
