import { processDriver } from '../process/dial.ts';
import type { ReplicaDiscovery } from '../../s3db/client/replica_discovery.ts';
import { certifiedPeer } from '../../s3db/cluster/db_address.ts';
import { S3dbServer } from '../../s3db/server/server.ts';
import type { S3dbServerOptions } from '../../s3db/server/server_options.ts';
import { observedFileSystem } from '../../base/files/disk_observer.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { metadataMemory } from '../config/metadata.ts';
import type { ProcessContext } from '../process/context.ts';
import { isDiskError } from '../disks/disk_errors.ts';
import type { DiskContext } from '../disks/own_disks.ts';
import { openListeners, s3Listener } from '../process/listener_failure.ts';
import { reloadListener } from '../process/reload_listener.ts';
import { hasSeeds, isFirstHost } from '../config/discovery.ts';
import type { DbConfig } from '../config/roles.ts';
import { addressOf, isOutdated, openDiscovery, type DatabaseAccess } from './discovery.ts';
import { reasonToRecover } from './lost_database.ts';
import { recoveredCluster } from './recovered_cluster.ts';
import { databaseDriver } from '../process/transport_driver.ts';

/** Replica that this process is to run. */
export interface ReplicaToRun {
  readonly db: DbConfig;
  readonly discovery: ReplicaDiscovery;
}

/** Reads the replicas that this host remembers. If there are none, asks the seeds. */
export async function discover(
  { config, logger }: ProcessContext,
  access: DatabaseAccess,
): Promise<ReplicaDiscovery> {
  const discovery = await openDiscovery(access, (message) => logger.warn({}, message));
  const asks = hasSeeds(config) && !isFirstHost(config) && discovery.list === undefined;
  const problems = asks ? await discovery.search() : [];
  if (problems.length > 0 && discovery.list === undefined) {
    logger.warn({ problems }, 'no seed has named the database replicas yet');
  }
  return discovery;
}

export async function discoverFor(context: ProcessContext, db: DbConfig): Promise<ReplicaDiscovery> {
  const { config, identity } = context;
  const { ca } = await identity.certificate(db.host, [certifiedPeer(addressOf(db))]);
  return discover(context, { config, clusterId: identity.clusterId, ca });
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

/** Opens a replica on this thread. */
export async function openReplica(
  context: DiskContext,
  replica: ReplicaToRun & Required<Pick<S3dbServerOptions, 'registry' | 'mayReadMetrics'>>,
): Promise<S3dbServer> {
  const { db, discovery, registry, mayReadMetrics } = replica;
  const { config, identity, shutdown, logger, fatal, roles, meters, signal } = context;
  const self = `db-${db.id}`;
  const driver = processDriver(context, databaseDriver(config));
  const certified = [certifiedPeer(addressOf(db))];
  const tls = await identity.certificate(db.host, certified);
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
    recovered: await recoveredCluster(config),
    mustNotFound: await reasonToRecover(context),
    preferredLeaders: config.db.filter((one) => one.leader).map((one) => one.id),
    registry,
    mayReadMetrics,
    fileSystem: observedFileSystem(new NodeFileSystem(), meters?.disks.watch(self, db.path)),
    tls,
    region: config.region,
    credentials: { accessKeyId: db.access_key_id, secretAccessKey: db.secret_access_key },
    transport: { driver, clusterId: identity.clusterId, secret: identity.secret, tracer: context.tracer },
    logger,
    admission: context.admission,
    wakeDisks: () => context.diskSleep?.wake(),
    rowChanges: context.rowChanges,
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
    read: () => identity.certificate(db.host, certified),
    use: (next) => server.reloadCertificates(next),
    position: config.db.findIndex(({ id }) => id === db.id),
  });
  return server;
}
