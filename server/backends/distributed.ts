import { randomBytes } from 'node:crypto';
import type { Registry } from 'prom-client';
import type { Suggestion } from '../../admin/cluster/api.ts';
import { addNodeJobs, linkClusterJobs } from '../cluster/cluster_jobs.ts';
import { JobBoard } from '../process/job_board.ts';
import { systemClock } from '../../base/time/clock.ts';
import { newPort } from '../../base/threads/calls.ts';
import { DistributedDataStore } from '../../backend/distributed/data_store.ts';
import { DistributedState } from '../../backend/distributed/distributed_state.ts';
import { shardCount } from '../../backend/distributed/erasure/codec.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { openEngineAndContext, type Engine } from '../../backend/engine/engine.ts';
import { busyRepairBytesPerSecond } from '../../shards/store/disk_pace.ts';
import { viewArchives } from '../archive/archive_view.ts';
import { startArchive } from '../archive/start_archive.ts';
import { rateOr } from '../config/units.ts';
import { usesPostgres } from '../config/postgres.ts';
import { StoredSettings } from '../gateway/stored_settings.ts';
import { formatGate } from '../history/format_gate.ts';
import { garbageOptions } from '../cluster/garbage_options.ts';
import { clockObstacles, SkewWatch } from '../shard_host/clock_skew.ts';
import type { Config } from '../config/config.ts';
import type { NodeConfig } from '../config/roles.ts';
import { publishFailedDisks } from '../disks/failed_disk_rows.ts';
import { needsSeeds } from '../config/discovery.ts';
import { publishDirectories, viewDirectories } from '../disks/directory_rows.ts';
import { startDiskControl } from '../cluster/disk_changes/disk_control.ts';
import { nodeDirectoryIds } from '../disks/directories.ts';
import { listedOffers } from '../cluster/disk_changes/offers.ts';
import type { InService, Nearby } from '../disks/in_service.ts';
import type { OwnDisks } from '../disks/own_disks.ts';
import { keepReleaseBarrier } from '../disks/release_barrier.ts';
import type { ProcessContext } from '../process/context.ts';
import { tracedDatabase } from '../process/tracing/traced_ports.ts';
import { RecoveryKeys } from '../recovery_file/control.ts';
import { RecoveryFileKeeper } from '../recovery_file/keeper.ts';
import { backupSource } from '../database/backup_source.ts';
import { connectDatabase, type ConnectedDatabase } from '../database/databases.ts';
import type { NearbyReplica, OwnReplica } from '../database/hosted_replica.ts';
import { startMoves } from '../cluster/replica_moves/start_moves.ts';
import { StoppingDatabase } from '../database/stopping_database.ts';
import { clusterControl } from '../cluster/cluster_control.ts';
import { clusterMaintenance } from '../cluster/cluster_maintenance.ts';
import { joinEndpoint } from '../cluster/join_endpoint.ts';
import { distributedView } from '../status/distributed_view.ts';
import type { ThreadFeatures } from '../features/thread_features.ts';
import { openGatewayEngine } from '../gateway/engine.ts';
import { startGateway } from '../gateway/gateway.ts';
import { clusterMetrics } from '../gateway/metrics.ts';
import { absentHosts, changesUnderWay, growthLoop } from '../cluster/growth.ts';
import { outlivePredecessors } from '../cluster/predecessors.ts';
import { StoreCode } from '../cluster/store_code.ts';
import { startRepair } from '../cluster/repair.ts';
import { viewFailedDisks } from '../cluster/failed_disks_view.ts';
import type { NearbyNode, OwnNode } from '../shard_host/own_node.ts';
import { openOwnNodes } from '../shard_host/own_nodes.ts';
import { LiveNodes } from '../cluster/live_nodes.ts';
import { openMembership } from '../cluster/membership.ts';
import { startTolerance } from '../status/tolerance_line.ts';
import { withWriteObstacle } from '../status/write_readiness.ts';
import type { RunningStore } from './running_store.ts';
import { OldStateWatch } from '../cluster/old_state/watch.ts';
import type { Started } from '../process/started.ts';
import { StateGate } from '../process/state_gate.ts';
import { StoredDialect } from '../process/stored_dialect.ts';
import { clusterDiskIds } from '../shard_host/disk_ids.ts';
import { reachFormerFiles } from '../shard_host/former_files.ts';
import { sendToHosts } from '../shard_host/minio_calls.ts';
import { readExposure } from '../../backend/migration/disks/exposure.ts';
import { sharesDiskWithMinio } from '../config/minio_disks.ts';
import { diskSourceIn } from '../features/minio_disks.ts';

/** Rate at which a gateway repairs what its reads find wrong, unless `[repair] rate` is set. */
const healBytesPerSecond = 50 * 1024 ** 2;

/** Distributed backend of this process, without listeners for clients. */
export interface DistributedParts {
  readonly backend: Engine;
  readonly engine: EngineContext;
  readonly features: ThreadFeatures;
  readonly nodes: LiveNodes;
  readonly own: InService<OwnNode>;
  readonly registry: MemberRegistry;
  readonly database: ConnectedDatabase;
  readonly state: DistributedState;
  readonly storedSettings: StoredSettings;
  readonly storedDialect: StoredDialect;
  readonly gate: StateGate;
  /** Absent in gateway threads, and with PostgreSQL. */
  readonly oldState: OldStateWatch | undefined;
  readonly code: StoreCode;
  readonly jobs: JobBoard;
}

/** Parts of the process that exist before the backend. */
interface ProcessParts {
  readonly disks: OwnDisks;
  readonly databases: Nearby<NearbyReplica>;
  /** Given in a gateway thread, which opens no shard nodes itself. */
  readonly nodes?: Nearby<NearbyNode>;
  readonly metrics: Registry;
}

/**
 * Opens the shard nodes of this process, the connections to the others, and the object engine that uses all of them.
 */
export async function openDistributed(
  context: ProcessContext,
  process: ProcessParts,
): Promise<DistributedParts> {
  const { disks, databases, metrics } = process;
  const { config, settings, roles, shutdown, logger, clock } = context;
  const own = await openOwnNodes(context, disks);
  const nodes = await LiveNodes.open(context, process.nodes ?? own);
  settings.onChange(() => nodes.followOwn());
  const database = usesPostgres(config)
    ? await import('../database/postgres.ts').then((module) => module.connectPostgres(context, metrics))
    : await connectDatabase(context, databases);
  shutdown.add('database connection', () => database.close());
  const rows = new StoppingDatabase(context.tracer === undefined ? database : tracedDatabase(database), {
    drained: shutdown.drained,
  });
  const storedDialect = new StoredDialect(context, new DistributedState(rows));
  storedDialect.follow();
  const gateMemory = (context.threads ?? context.mainThread)?.stateGate ?? StateGate.memory();
  const gate = new StateGate(gateMemory, shutdown.drained);
  // Only its operator restores PostgreSQL or lets it fail over, and `s3d recover` makes no second one.
  if (usesPostgres(config)) gate.set('open');
  const state = storedDialect.guarding(gate.guarding(rows));
  const jobs = new JobBoard(context);
  jobs.follow(state);
  shutdown.add('orders for jobs', () => jobs.close());
  addNodeJobs(jobs, own);
  // Parts are closed in reverse order, so this comes before everything that writes to the nodes.
  own.accompany('metadata of the shard nodes', (node) => node.follow(state));
  publishFailedDisks(context, { state, disks });
  const [first] = roles.nodes;
  const holder = roles.isWholeStore || first === undefined ? 'gateway' : `gateway-${first.id}`;
  const startedMs = systemClock.nowMs();
  const membership: { registry?: MemberRegistry } = {};
  const data = await DistributedDataStore.open({
    inlineBytes: config.objects.inline,
    stripeBytes: () => settings.current.objects.chunk_size,
    avoidsBigBlocks: context.memory?.avoidsBigBlocks,
    writeMemoryBytes: context.memory?.ofThread.writeBytes,
    readAheadBytes: context.memory?.ofThread.readAheadBytes,
    rs: () => settings.code,
    storageClasses: new Map(config.storage_classes.map(({ name, data, parity }) => [name, { data, parity }])),
    nodes: () => nodes.members,
    state,
    clock: systemClock,
    logger,
    randomBytes,
    holder,
    membersVersion: () => nodes.version,
    refreshMembers: async () => membership.registry?.refresh(),
    files: reachFormerFiles({ own: () => roles.nodes, nodes: () => nodes.members, peers: () => nodes.peers }),
    epochs: epochTimes(config),
    healRate: () => rateOr(settings.current.repair.rate, healBytesPerSecond),
    repairTurn: (signal) => context.admission?.turn({ isRepair: true, signal }),
  });
  const garbage = garbageOptions(config, {
    nodes: () => nodes.members,
    databases: () => database.status.read(),
    code: () => settings.code,
    shards: () => mostShards(context),
  });
  const sendToHost = sendToHosts({ nodes: () => nodes.members, peers: () => nodes.peers });
  // A gateway thread has no nodes in its roles, and no connections to those of its process.
  const ownNodes = (): readonly NodeConfig[] =>
    process.nodes === undefined
      ? roles.nodes
      : config.nodes.filter(({ id }) => process.nodes?.ids.includes(id));
  const opened = await openGatewayEngine(
    { context, registry: metrics, jobs, holder, sendToHost },
    (options) =>
      openEngineAndContext({
        ...options,
        type: 'distributed',
        state,
        rowChanges: usesPostgres(config) ? undefined : context.rowChanges,
        data,
        ...garbage,
        directoryIds: roles.isWholeStore ? nodeDirectoryIds(roles) : undefined,
        place: clusterDiskIds({ own: ownNodes, peers: () => nodes.peers }),
        requireFormat: formatGate(state, clock),
        runsBackgroundJobs: context.mainThread === undefined,
      }),
  );
  const { engine: backend, context: engine, features } = opened;

  const registry = await openMembership(context, { state, nodes });
  membership.registry = registry;
  const code = new StoreCode({ config, engine, registry, nodes: () => nodes.members, space: garbage });
  const storedSettings = await StoredSettings.open(context, state);
  let oldState: OldStateWatch | undefined;
  if (context.mainThread === undefined) {
    startRepair(context, {
      data,
      state,
      nodes,
      registry,
      holder,
      isAlone: roles.isWholeStore,
      takesWrites: () => gate.takesWrites(),
      onJob: jobs.add,
    });
    // The first host may have been a machine with the whole store.
    const wasMachine = config.node_host !== undefined && first?.id === 0;
    outlivePredecessors(context, {
      ...{ state, registry, holders: wasMachine ? [holder, 'gateway'] : [holder], untilMs: startedMs },
      hasTakenOver: () => own.current.size > 0 && gate.passage === 'open',
    });
    const ports = { state, nodes: () => nodes.members, database, databases };
    const mustWait = (): boolean => gate.passage !== 'open';
    const ungated = new DistributedState(rows);
    const examineArchive = startArchive(context, { ...ports, ungated, data, jobs, holder, mustWait });
    const refreshMembers = (): Promise<unknown> => registry.refresh();
    if (!usesPostgres(config))
      oldState = await OldStateWatch.start(context, { ...ports, gate, examineArchive, refreshMembers });
  }
  return {
    backend,
    engine,
    features,
    nodes,
    own,
    database,
    state,
    registry,
    storedSettings,
    storedDialect,
    gate,
    oldState,
    code,
    jobs,
  };
}

/** Returns the maximum number of nodes that a new object needs. */
function mostShards({ config, settings }: ProcessContext): number {
  return Math.max(...[settings.code, ...config.storage_classes].map(({ data, parity }) => data + parity));
}

/**
 * Returns the times for epochs, the periods by which the orphan audit groups written shards: the length of an epoch,
 * the duration of its lease, and how long it is kept after its last write.
 */
function epochTimes(config: Config): { rollMs: number; leaseMs: number; lingerMs: number } {
  const rollMs = config.gc.epoch;
  return { rollMs, leaseMs: rollMs / 2, lingerMs: Math.min(rollMs / 4, 60_000) };
}

/** Opens the distributed backend and starts the gateway. */
export async function startDistributed(
  context: ProcessContext,
  process: ProcessParts & { readonly databases: InService<OwnReplica>; readonly configText: string },
): Promise<Started & { readonly store: RunningStore }> {
  const { config, shutdown, logger, clock, identity } = context;
  const { disks, metrics: registry } = process;
  const parts = await openDistributed(context, process);
  const { nodes, own, database, state, jobs, gate, oldState, registry: members } = parts;
  keepReleaseBarrier(context, parts.storedDialect);
  const skew = new SkewWatch({ peers: () => nodes.peers, clock, logger });
  shutdown.add('clock watch', async () => skew.close());
  void skew.check();
  const exposure = (): ReturnType<typeof readExposure> => readExposure(state, diskSourceIn(parts.engine));
  const archives = viewArchives({
    state,
    settings: context.settings,
    clock,
    pausedMs: () => context.diskSleep?.reportsPausedMs,
  });
  const directories = viewDirectories({ state, disks });
  const sources = {
    clusterId: identity.clusterId,
    nodes: () => nodes.members,
    members: () => members.current,
    databases: async () => withWriteObstacle(await database.status.read(), database.isFailing === true),
    state,
    get rs() {
      return context.settings.code;
    },
    storageClasses: config.storage_classes,
    replicas: database.replicas,
    weakerContent: parts.code.weakerContent,
    exposure,
    ownHost: context.roles.nodes[0]?.host,
    hasArchive: async () =>
      (await archives.archives())?.some((one) => one.kind === 'disks' && one.state === 'current') === true,
    directories,
    isRepairPaused: () => jobs.isPaused('repair'),
    repairRate: () => {
      const { rate, disk_rate: diskRate } = context.settings.current.repair;
      return Math.min(rateOr(rate, Infinity), rateOr(diskRate, rateOr(rate, busyRepairBytesPerSecond)));
    },
    repairedPerSecond: () => jobs.speedOf('repair'),
  };
  const cluster = distributedView(sources);
  const suggesters: (() => Promise<readonly Suggestion[]>)[] = [];
  suggesters.push(archives.suggestions, async () => (await database.suggestions?.()) ?? []);
  const recoveryFiles = new RecoveryFileKeeper(context, { state, disks, configText: process.configText });
  await recoveryFiles.start(shutdown);
  const recoveryKey = new RecoveryKeys(context, {
    state,
    requireFormat: parts.engine.requireFormat,
    members: () => members.current.members,
    replicas: database.replicas,
    onNewKey: () => recoveryFiles.wake(),
  });
  suggesters.push(() => recoveryKey.suggestions());
  const view = {
    ...cluster,
    recoveryFiles: () => recoveryKey.coverage(),
    suggestions: async () => (await Promise.all(suggesters.map((read) => read()))).flat(),
    archives: archives.archives,
    usesPostgres: usesPostgres(config),
    directories,
    failedDisks: viewFailedDisks({ state, disks, nodes, database }),
    writeObstacles: async () => [
      ...(gate.passage === 'readOnly' ? [gate.reason] : []),
      ...(await cluster.writeObstacles()),
      ...(database.isFailing === true
        ? ["writes to the metadata database fail; see 's3d admin db status'"]
        : []),
    ],
    earlierClocks: () => skew.findEarlierClocks(),
    obstacles: async () => {
      if (gate.passage === 'closed') return [gate.reason];
      const found = [...(await cluster.obstacles()), ...clockObstacles(skew.skewsMs)];
      return found.length > 0 ? found : gate.obstacles();
    },
    warnings: async () =>
      (
        await Promise.all([
          cluster.warnings?.() ?? [],
          database.warnings?.() ?? [],
          Promise.resolve(oldState?.warnings() ?? []),
          archives.warnings(),
          recoveryKey.warnings(),
        ])
      ).flat(),
  };
  clusterMetrics(registry, { view, skewsMs: () => skew.skewsMs });
  const maintenance = clusterMaintenance(context, { state, nodes, own, registry: members });
  const { code } = parts;
  suggesters.push(() => code.suggestions());
  jobs.add(code.recoder.job);
  shutdown.add('recoder', () => code.recoder.close());
  code.recoder.start();
  const growth = growthLoop({ registry: members, code, logger });
  shutdown.add('choice of the code', () => growth.close());
  growth.start();
  linkClusterJobs(jobs, { state, view, cluster: maintenance });
  publishDirectories(context, {
    config,
    state,
    disks,
    offered: listedOffers(config),
    needsSeeds: needsSeeds(config, context.roles),
  });
  const mover = startMoves(context, {
    ...view,
    state,
    database,
    disks,
    members: sources.members,
    nodes: sources.nodes,
    mustWait: () => gate.passage !== 'open',
  });
  if (mover !== undefined) suggesters.push(mover.suggestions);
  const control = clusterControl({
    registry: members,
    state,
    nodes: () => nodes.members,
    logger,
    shards: ({ codes }) =>
      Math.max(0, ...[...(codes ? [] : [config.rs]), ...config.storage_classes].map(shardCount)),
    code,
    oldState,
    hasMinioShards: async (id) => sharesDiskWithMinio(config, id) && (await exposure()) !== undefined,
  });
  const { line, ...diskControl } = startDiskControl(context, {
    state,
    disks,
    own,
    code,
    registry: members,
    nodes: () => view.nodes(),
    removeNode: (id) => control.remove(id),
    vacate: async (id, options) => mover?.vacate(id, options),
  });
  suggesters.push(line.suggestions, async () => absentHosts(config, members.current));
  const started = await startGateway(context, {
    ...parts,
    view: {
      ...view,
      changes: () => changesUnderWay({ code, mover }),
      wasOutdated: async () => members.current.version !== (await members.refresh()).version,
    },
    registry,
    control: { ...control, ...diskControl, code },
    recoveryKey,
    backupSource: (signal) => backupSource(context, { replicas: database.replicas(), signal }),
    cluster: maintenance,
    shareStorage: (thread) => {
      own.accompany('shard nodes of a thread', ({ id, serve }) => {
        if (!thread.isClosed) thread.tell('useNode', id, newPort(serve));
      });
      process.databases.accompany('replicas of a thread', ({ connect }) => {
        if (!thread.isClosed) thread.tell('useReplica', connect());
      });
    },
    join: joinEndpoint(context, members, database.replicas),
  });
  await line.untilTried();
  const tolerance = await startTolerance(sources, await view.failedDisks());
  const isOneHost = (): boolean =>
    nodes.members.every(({ host }) => context.roles.nodes.some((node) => node.host === host));
  const caveat =
    context.roles.nodes.length > 1
      ? "; nodes on one disk fail together, and 's3d admin health' counts disks"
      : '';
  return { ...started, lines: [...started.lines, tolerance + caveat], store: { state, database, isOneHost } };
}
