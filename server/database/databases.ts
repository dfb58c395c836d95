import type { Suggestion } from '../../admin/cluster/api.ts';
import type { Problem } from '../../admin/cluster/verdict.ts';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Registry } from 'prom-client';
import { claimServer } from '../../transport/drivers/in_process.ts';
import type { EndpointOptions } from '../../s3db/client/client_endpoint.ts';
import { ReplicaFollower } from '../../s3db/client/replica_follower.ts';
import { certifiedPeer, type DbAddress } from '../../s3db/cluster/db_address.ts';
import { twoStatesAdvice } from '../../s3db/cluster/cluster_return.ts';
import type { Database } from '../../s3db/database.ts';
import { NearDatabase } from '../../s3db/client/near_database.ts';
import { LaneLink } from '../../s3db/client/lane_link.ts';
import { formatAddress } from '../../base/http/address.ts';
import type { Logger } from '../../base/logger.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { sleep } from '../../base/time/clock.ts';
import { databaseMetricsReaders } from '../gateway/metrics_token.ts';
import type { ProcessContext } from '../process/context.ts';
import type { InService, Nearby } from '../disks/in_service.ts';
import type { OwnDisks } from '../disks/own_disks.ts';
import { DatabaseStatus } from './database_status.ts';
import { dial } from '../process/dial.ts';
import { refuseFormerReplicas } from '../config/former_config.ts';
import { hostOf } from '../config/roles.ts';
import { endpointOptions } from './discovery.ts';
import { recoveredCluster } from './recovered_cluster.ts';
import { databaseDriver } from '../process/transport_driver.ts';
import { trustedAuthority, type TrustedAuthority } from '../process/trusted_authority.ts';
import { localReplica, openHostedReplica, type NearbyReplica, type OwnReplica } from './hosted_replica.ts';
import { discover, discoverFor, openReplica, type ReplicaToRun } from './open_replica.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';

/** Maximum time to wait for a leader at the start. A replica of a new cluster waits for all others. */
const readyMs = 120_000;
const degradedReadyMs = 15_000;
/** Interval at which a waiting start looks for `twoStatesObstacle`. An outdated replica has it until the others run. */
const obstacleMs = 3000;

/** A gateway's connection to the metadata database, with the status of all replicas. */
export interface ConnectedDatabase extends Database {
  readonly status: Pick<DatabaseStatus, 'read'>;
  /** Access to the replicas themselves. Absent with PostgreSQL. */
  readonly control?: Pick<DatabaseStatus, 'answers' | 'post'>;
  /** Whether writes fail although reads may work. That can't happen in s3db, where both need the leader and a quorum. */
  readonly isFailing?: boolean;
  /** Returns what slows the database down, one line each. */
  readonly warnings?: () => Promise<readonly Problem[]>;
  /** Returns the settings of the database that can lose acknowledged writes. */
  readonly suggestions?: () => Promise<readonly Suggestion[]>;
  /** Returns the replicas that belong to the cluster at present. */
  readonly replicas: () => readonly DbAddress[];
  /** Returns how to reach the REST service of each replica. PostgreSQL has none. */
  readonly endpoints?: () => readonly EndpointOptions[];
}

/**
 * Starts this process's database replicas in parallel, because none of them becomes ready without a majority. Adds
 * their metrics to `metrics`.
 */
export async function startDatabases(
  context: ProcessContext,
  { disks, metrics: registry }: { readonly disks: OwnDisks; readonly metrics: Registry },
): Promise<InService<OwnReplica>> {
  const { roles, threads, ownServers } = context;
  const mayReadMetrics = await databaseMetricsReaders(context);
  const first = new Map(
    await Promise.all(roles.dbs.map(async (db) => [db, await discoverFor(context, db)] as const)),
  );
  for (const { list } of first.values()) refuseFormerReplicas(context, list?.replicas ?? []);
  const leftOut = await Promise.all(
    [...first].map(([db, discovery]) => isLeftOut(context, { db, discovery })),
  );
  const members = roles.dbs.filter((_, at) => leftOut[at] === false);
  if (ownServers !== undefined)
    for (const { host, raft_port: port } of members) claimServer(ownServers, { host, port });
  const replicas = await disks.run(context, {
    role: 'db',
    members,
    open: async (ofDisk, db): Promise<OwnReplica> => {
      if (threads?.hostStorage === true) return openHostedReplica(ofDisk, { threads, id: db.id });
      // The cluster may have changed while the disk was away.
      const discovery = first.get(db) ?? (await discoverFor(context, db));
      first.delete(db);
      const server = await openReplica(ofDisk, { registry, mayReadMetrics, db, discovery });
      return localReplica(ofDisk, server);
    },
  });
  await untilReady(replicas, context.logger);
  return replicas;
}

/**
 * Waits until a replica knows a leader, and then for a while for the others. If the disk of one has failed, there may
 * never be a leader. Then the start goes on after a while, so that the gateway can tell the operator why.
 */
async function untilReady(replicas: InService<OwnReplica>, logger: Logger): Promise<void> {
  const started = [...replicas.current.values()];
  if (started.length === 0) return;
  const isComplete = (): boolean =>
    replicas.ids.every((id) => started.some((one) => one === replicas.current.get(id)));
  const ready = started.map(({ server }) => server.ready(isComplete() ? readyMs : degradedReadyMs));
  const ended = new AbortController();
  try {
    const settled = Promise.any(ready).then(() =>
      withTimeout(Promise.allSettled(ready), {
        ms: degradedReadyMs,
        clock: patientForegroundClock,
        late: () => undefined,
      }),
    );
    await Promise.race([settled, untilTwoStates(replicas, ended.signal)]);
  } catch (error) {
    const [first] = (error as AggregateError).errors as unknown[];
    // The supervisor of a disk hears of a failure at the same time as this, and must be the first to act.
    await nextTurn();
    if (isComplete()) throw first;
    logger.warn({ err: first }, 'starting although the database is not ready');
  } finally {
    ended.abort();
  }
}

/** Resolves if a replica keeps waiting for an operator, whom only a running gateway can tell. */
async function untilTwoStates(replicas: Nearby<NearbyReplica>, signal: AbortSignal): Promise<void> {
  for (let times = 0; times < 2;) {
    await sleep(obstacleMs, { signal });
    if (signal.aborted) return;
    times = (await twoStatesObstacle(replicas)) === undefined ? 0 : times + 1;
  }
}

/** Returns why a replica of this process takes no part, if the reason is that the disks hold two states of the database. */
export async function twoStatesObstacle({ current }: Nearby<NearbyReplica>): Promise<string | undefined> {
  const limit = { ms: obstacleMs, late: () => undefined };
  // The supervisor of a disk reports a replica that has failed.
  const statuses = await Promise.allSettled(
    [...current.values()].map(async ({ status }) => status && withTimeout(status(), limit)),
  );
  const [obstacle] = statuses.flatMap((one) => {
    const status = one.status === 'fulfilled' ? one.value : undefined;
    return status?.failure?.includes(twoStatesAdvice) === true
      ? `database ${status.id} waits: ${status.failure}`
      : [];
  });
  return obstacle;
}

/**
 * Connects to the metadata database. Uses a replica in this process, if there is one, as long as it is healthy.
 * Otherwise uses replicas in other processes, where the cluster secret authenticates the gateway.
 */
export async function connectDatabase(
  context: ProcessContext,
  own: Nearby<NearbyReplica> | undefined,
): Promise<ConnectedDatabase> {
  const { config, roles, identity, shutdown, logger } = context;
  const authority = await trustedAuthority(context, 'databases');
  const access = { config, clusterId: identity.clusterId, ca: () => authority.ca };
  const discovery = await discover(context, access);
  const status = new DatabaseStatus(() => discovery.replicas, {
    optionsOf: (replica) => endpointOptions(access, replica),
    askOwn: ({ id, host, port }) => {
      // Another host may have taken the place of a replica that still runs here.
      const isOwn = roles.dbs.some((db) => db.id === id && db.host === host && db.port === port);
      return isOwn ? own?.current.get(id)?.status?.() : undefined;
    },
  });
  shutdown.add('database status', () => status.close());
  const local = (): NearbyReplica[] => [...(own?.current.values() ?? [])];
  const [only, ...more] = roles.dbs.filter(({ id }) => own?.ids.includes(id));
  const recoveredId = (await recoveredCluster(config))?.id;
  const follower = new ReplicaFollower({
    discovery,
    dial: (replica) => dialReplica(context, { replica, authority, recoveredId }),
    // Several replicas of one process are also reached by links, for calls that the one in use doesn't answer.
    isOwn: ({ host, port }) => more.length === 0 && only?.host === host && only.port === port,
    isNear: ({ id, host }) => config.discovery.read_from?.includes(id) ?? host === hostOf(roles, config),
    // The leader sends nothing to a removed replica, so it learns of its removal here.
    onList: (list) => local().forEach(({ server }) => server.learn?.(list)),
    logger,
  });
  // A replica that was removed may still believe that it has a leader.
  const isHealthy = ({ server }: NearbyReplica): boolean =>
    server.healthy && discovery.list?.left.includes(server.id) !== true;
  const database =
    only === undefined
      ? follower.client
      : new NearDatabase({
          near: () => {
            const all = local();
            if (!follower.hasLinks) return all[0]?.database;
            // The leader saves each call a round trip.
            const leader = all.length > 1 ? all.find(({ server }) => server.leads) : undefined;
            return (leader ?? all.find(isHealthy))?.database;
          },
          others: follower.client,
          hasOthers: () => follower.hasLinks,
          hasOtherVoters: () => follower.hasLinkToVoter,
        });
  shutdown.add('discovery of databases', () => follower.close());
  await follower.start(database);
  return Object.assign(database, {
    status,
    control: status,
    replicas: () => discovery.members,
    endpoints: () => discovery.members.map((replica) => endpointOptions(access, replica)),
  });
}

function dialReplica(
  context: ProcessContext,
  {
    replica,
    authority,
    recoveredId,
  }: {
    readonly replica: DbAddress;
    readonly authority: TrustedAuthority;
    readonly recoveredId: string | undefined;
  },
): LaneLink {
  const peer = dial(context, {
    driver: databaseDriver(context.config),
    host: replica.host,
    port: replica.raftPort,
    peer: `db-${replica.id}`,
    certifiedAs: certifiedPeer(replica),
    authority,
    onState: (state) => context.logger.info({ db: replica.id, state }, 'database replica changed its state'),
  });
  return new LaneLink(formatAddress(replica), peer, recoveredId);
}

/**
 * Returns whether a gateway starts without the replica that the config puts on its host, because that replica has left the
 * cluster. A replica that a flag asks for is always started.
 */
async function isLeftOut(
  { roles, flags, logger }: ProcessContext,
  { db, discovery }: ReplicaToRun,
): Promise<boolean> {
  const hasLeft = (): boolean => discovery.list?.left.includes(db.id) === true;
  if (!roles.gateway || (roles.isWholeStore && db.require_mark !== true) || flags.dbNode !== -1 || !hasLeft())
    return false;
  // It may have been announced again while this process was down.
  await discovery.search();
  if (hasLeft()) logger.warn({ db: db.id }, `db ${db.id} has left the cluster and is not started`);
  return hasLeft();
}
