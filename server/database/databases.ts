import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Registry } from 'prom-client';
import type { ReplicaDiscovery } from '../../s3db/client/replica_discovery.ts';
import { ReplicaFollower } from '../../s3db/client/replica_follower.ts';
import type { DbAddress } from '../../s3db/cluster/db_address.ts';
import type { Database } from '../../s3db/database.ts';
import { NearDatabase, type NearReplica } from '../../s3db/client/near_database.ts';
import { LaneLink } from '../../s3db/client/lane_link.ts';
import { selectDriver } from '../../transport/drivers/select.ts';
import { S3dbServer } from '../../s3db/server/server.ts';
import type { S3dbServerOptions } from '../../s3db/server/server_options.ts';
import { observedFileSystem } from '../../base/files/disk_observer.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { formatAddress } from '../../base/address.ts';
import type { Logger } from '../../base/logger.ts';
import { withTimeout } from '../../base/waiting.ts';
import { metadataMemory } from '../config/metadata.ts';
import { databaseMetricsReaders } from '../gateway/metrics_token.ts';
import type { ProcessContext } from '../process/context.ts';
import { isDiskError } from '../disks/disk_errors.ts';
import type { InService } from '../disks/in_service.ts';
import type { DiskContext, OwnDisks } from '../disks/own_disks.ts';
import { DatabaseStatus } from './database_status.ts';
import { dial } from '../process/dial.ts';
import { openListeners, s3Listener } from '../process/listener_failure.ts';
import { reloadListener } from '../process/reload_listener.ts';
import { hasSeeds } from '../config/discovery.ts';
import { hostOf, type DbConfig } from '../config/roles.ts';
import { addressOf, endpointOptions, isOutdated, openDiscovery, type DatabaseAccess } from './discovery.ts';
import { databaseDriver } from '../process/transport_driver.ts';
import { trustedAuthority, type TrustedAuthority } from '../process/trusted_authority.ts';

/** Maximum time to wait for a leader at the start. A replica of a new cluster waits for all others. */
const readyMs = 120_000;
const degradedReadyMs = 15_000;

/** A gateway's connection to the metadata database, with the status of all replicas. */
export interface ConnectedDatabase extends Database {
  readonly status: Pick<DatabaseStatus, 'read'>;
  /** Whether writes fail although reads may work. That can't happen in s3db, where both need the leader and a quorum. */
  readonly isFailing?: boolean;
  /** Returns what slows the database down, one line each. */
  readonly warnings?: () => Promise<readonly string[]>;
  /** Returns the replicas that belong to the cluster at present. */
  readonly replicas: () => readonly DbAddress[];
}

/** Replica that runs in this process. */
export interface OwnReplica {
  readonly server: S3dbServer;
  readonly database: NearReplica;
}

/**
 * Starts this process's database replicas in parallel, because none of them becomes ready without a majority. Adds
 * their metrics to `metrics`.
 */
export async function startDatabases(
  context: ProcessContext,
  { disks, metrics: registry }: { readonly disks: OwnDisks; readonly metrics: Registry },
): Promise<InService<OwnReplica>> {
  const { config, roles, identity } = context;
  const mayReadMetrics = await databaseMetricsReaders(context);
  const discoverFor = async (db: DbConfig): Promise<ReplicaDiscovery> => {
    const { ca } = await identity.certificate(db.host, [`db-${db.id}`]);
    return discover(context, { config, clusterId: identity.clusterId, ca });
  };
  const first = new Map(await Promise.all(roles.dbs.map(async (db) => [db, await discoverFor(db)] as const)));
  const leftOut = await Promise.all(
    [...first].map(([db, discovery]) => isLeftOut(context, { db, discovery })),
  );
  const replicas = await disks.run(context, {
    role: 'db',
    members: roles.dbs.filter((_, at) => leftOut[at] === false),
    open: async (ofDisk, db): Promise<OwnReplica> => {
      // The cluster may have changed while the disk was away.
      const discovery = first.get(db) ?? (await discoverFor(db));
      first.delete(db);
      const server = await openReplica(ofDisk, { registry, mayReadMetrics, db, discovery });
      return { server, database: server.database() };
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
  try {
    await Promise.any(ready);
    await withTimeout(Promise.allSettled(ready), { ms: degradedReadyMs, late: () => undefined });
  } catch (error) {
    const [first] = (error as AggregateError).errors as unknown[];
    // The supervisor of a disk hears of a failure at the same time as this, and must be the first to act.
    await nextTurn();
    if (isComplete()) throw first;
    logger.warn({ err: first }, 'starting although the database is not ready');
  }
}

/**
 * Connects to the metadata database. Uses a replica in this process, if there is one, as long as it is healthy.
 * Otherwise uses replicas in other processes, where the cluster secret authenticates the gateway.
 */
export async function connectDatabase(
  context: ProcessContext,
  own: InService<OwnReplica> | undefined,
): Promise<ConnectedDatabase> {
  const { config, roles, identity, shutdown, logger } = context;
  const authority = await trustedAuthority(context, 'databases');
  const access = { config, clusterId: identity.clusterId, ca: () => authority.ca };
  const discovery = await discover(context, access);
  const status = new DatabaseStatus(
    () => discovery.replicas,
    (replica) => endpointOptions(access, replica),
  );
  shutdown.add('database status', () => status.close());
  const local = (): OwnReplica[] => [...(own?.current.values() ?? [])];
  const [only, ...more] = roles.dbs.filter(({ id }) => own?.ids.includes(id));
  const follower = new ReplicaFollower({
    discovery,
    dial: (replica) => dialReplica(context, { replica, authority }),
    // Several replicas of one process are also reached by links, for calls that the one in use doesn't answer.
    isOwn: ({ host, port }) => more.length === 0 && only?.host === host && only.port === port,
    isNear: ({ id, host }) => config.discovery.read_from?.includes(id) ?? host === hostOf(roles, config),
    // The leader sends nothing to a removed replica, so it learns of its removal here.
    onList: (list) => local().forEach(({ server }) => server.learn(list)),
    logger,
  });
  // A replica that was removed may still believe that it has a leader.
  const isHealthy = ({ server }: OwnReplica): boolean =>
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
        });
  shutdown.add('discovery of databases', () => follower.close());
  await follower.start(database);
  return Object.assign(database, { status, replicas: () => discovery.members });
}

/** Reads the replicas that this host remembers. If there are none, asks the seeds. */
async function discover(
  { config, logger }: ProcessContext,
  access: DatabaseAccess,
): Promise<ReplicaDiscovery> {
  const discovery = await openDiscovery(access, (message) => logger.warn({}, message));
  const problems = hasSeeds(config) && discovery.list === undefined ? await discovery.search() : [];
  if (problems.length > 0 && discovery.list === undefined) {
    logger.warn({ problems }, 'no seed has named the database replicas yet');
  }
  return discovery;
}

function dialReplica(
  context: ProcessContext,
  { replica, authority }: { readonly replica: DbAddress; readonly authority: TrustedAuthority },
): LaneLink {
  const peer = dial(context, {
    driver: databaseDriver(context.config),
    host: replica.host,
    port: replica.raftPort,
    peer: `db-${replica.id}`,
    authority,
    onState: (state) => context.logger.info({ db: replica.id, state }, 'database replica changed its state'),
  });
  return new LaneLink(formatAddress(replica), peer);
}

/** Replica that this process is to run. */
interface ReplicaToRun {
  readonly db: DbConfig;
  readonly discovery: ReplicaDiscovery;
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

/** Returns the reason why an empty replica must not found a cluster with this config; undefined if it may. */
function reasonToJoin({ config }: ProcessContext, { db, discovery }: ReplicaToRun): string | undefined {
  if (hasSeeds(config)) {
    return `a config with [discovery] seeds founds none; check the seeds, and run 's3d admin db join ${db.id}'`;
  }
  const voters = discovery.members.filter(({ readReplica }) => readReplica !== true);
  if (voters.every((voter) => config.db.some((one) => !isOutdated(one, [voter])))) return undefined;
  return `this host knows a cluster with voters that the config lacks; to found a new one, delete ${discovery.file.path} and start again`;
}

async function openReplica(
  context: DiskContext,
  replica: ReplicaToRun & Required<Pick<S3dbServerOptions, 'registry' | 'mayReadMetrics'>>,
): Promise<S3dbServer> {
  const { db, discovery, registry, mayReadMetrics } = replica;
  const { config, identity, shutdown, logger, fatal, roles, threads, meters, signal } = context;
  const self = `db-${db.id}`;
  const outer = meters?.traffic.metered(databaseDriver(config)) ?? selectDriver(databaseDriver(config));
  const driver = threads === undefined ? outer : threads.servers.beside(outer);
  const tls = await identity.certificate(db.host, [self]);
  const options: S3dbServerOptions = {
    ...addressOf(db),
    bind: db.bind,
    directory: db.path,
    memory: metadataMemory(config),
    peers: config.db.map(addressOf),
    discovery: {
      hints: discovery.list?.replicas ?? [],
      mustJoin: reasonToJoin(context, replica),
      remember: (list) => discovery.file.save(list),
    },
    preferredLeaders: config.db.filter((one) => one.leader).map((one) => one.id),
    registry,
    mayReadMetrics,
    fileSystem: observedFileSystem(new NodeFileSystem(), meters?.disks.watch(self, db.path)),
    tls,
    region: config.region,
    credentials: { accessKeyId: db.access_key_id, secretAccessKey: db.secret_access_key },
    transport: { driver, clusterId: identity.clusterId, secret: identity.secret, tracer: context.tracer },
    logger,
    onFatal: fatal,
    canFailAlone: !context.isEssential,
  };
  const own = { name: `database ${db.id}`, host: db.host, bind: db.bind, flag: roles.isWholeStore };
  const table = `[[db]] id ${db.id}`;
  const added = 'a [[db]] table';
  const listeners = [
    // A second process with the same config fails when it opens the database ports. The error should name `port`
    // instead, because changing it with `-port` also moves the database ports.
    ...(roles.isWholeStore ? [s3Listener(config)] : []),
    { ...own, port: db.port, key: config.embeds_database === true ? added : `port of ${table}` },
    { ...own, port: db.raft_port, key: config.embeds_database === true ? added : `raft_port of ${table}` },
  ];
  const server = await openListeners(config, listeners, () => S3dbServer.open(options));
  shutdown.add(`database ${db.id}`, () =>
    isDiskError(signal.reason) ? server.abandon(signal.reason) : server.close(),
  );
  reloadListener(context, {
    name: `database ${db.id}`,
    current: tls,
    read: () => identity.certificate(db.host, [self]),
    use: (next) => server.reloadCertificates(next),
    position: config.db.findIndex(({ id }) => id === db.id),
  });
  return server;
}
