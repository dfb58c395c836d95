import { observedFileSystem } from '../../base/files/disk_observer.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { seeksAt } from '../../base/files/rotation.ts';
import { given } from '../../base/given.ts';
import { listenTransport, type ListenOptions, type ReloadableServer } from '../../transport/server.ts';
import { scrubHandlers } from '../../shards/scrub_protocol.ts';
import type { Scrubber } from '../../shards/store/scrubber.ts';
import { shardHandlers } from '../../shards/shard_server.ts';
import { DirectoryLockedError } from '../../base/level/lock_holder.ts';
import { StampMismatchError, StampMissingError, type Stamp } from '../../shards/errors.ts';
import { ShardStore, type ShardStoreOptions } from '../../shards/store/shard_store.ts';
import { Upkeep, type UpkeepTuning } from '../../shards/store/upkeep.ts';
import { clockHandlers } from './clock_skew.ts';
import { shardStoreMetrics } from '../metrics/shard_stores.ts';
import type { ProcessContext } from '../process/context.ts';
import { systemClock } from '../../base/time/clock.ts';
import { isIndexLost } from '../../shards/store/level_index.ts';
import { reindexReporter } from './reindex_progress.ts';
import { spinUpMs } from '../disks/disk_watch.ts';
import { DiskFailedError, ReopeningNeededError } from '../disks/disk_errors.ts';
import type { DiskContext } from '../disks/own_disks.ts';
import { volumeOf } from '../disks/probe.ts';
import { UsageError } from '../errors.ts';
import { openListeners } from '../process/listener_failure.ts';
import { reloadListener } from '../process/reload_listener.ts';
import { transportDriver } from '../process/transport_driver.ts';
import type { Config } from '../config/config.ts';
import type { NodeConfig } from '../config/roles.ts';
import type { JobProgress } from '../../base/async/job.ts';
import { serveStorage } from '../../shards/thread_storage.ts';
import { sharedReading } from '../metrics/reading.ts';
import { followMetadata } from './follow_metadata.ts';
import { diskOf } from './node_positions.ts';
import type { OwnNode } from './own_node.ts';
import { diskIdHandlers } from './disk_ids.ts';
import { formerFileHandlers } from './former_files.ts';
import { minioHandlers } from './minio_calls.ts';

const watchMs = 500;
/** Memory limit for data that isn't on disk yet, for each of the stores that share a process and probably a disk. */
const sharedUnwrittenBytes = 2 * 1024 * 1024;

/**
 * Opens a shard node on this thread, and listens for other processes. A process that runs all nodes of the config needs
 * no ports for them.
 */
export async function openLocalNode(context: DiskContext, node: NodeConfig): Promise<OwnNode> {
  const { settings, meters, signal } = context;
  const closers: (() => Promise<void>)[] = [];
  /** Registers a part so that it is closed only once, by `stop` or at the end of the process. */
  const add = (name: string, close: () => Promise<void>): void => {
    let closing: Promise<void> | undefined;
    const closeOnce = (): Promise<void> => (closing ??= close());
    closers.unshift(closeOnce);
    context.shutdown.add(`${name} of node ${node.id}`, closeOnce);
  };
  const store = await openStore(context, node);
  add('shard store', () => store.close());
  const opened = diskOf(store);
  // An empty disk looks like any other until `followMetadata` has compared it.
  store.isChecked = () => Promise.resolve(false);
  // The watch of the disk notices an exchange only at its next probe.
  const volume = await volumeOf(node.path);
  const currentVolume = sharedReading(() => volumeOf(node.path));
  const isInPlace = async (): Promise<boolean> => (await currentVolume()) === volume;
  const upkeep = startUpkeep(context, { node, store });
  add('upkeep', () => upkeep.stop());
  if (!context.roles.isWholeStore) {
    const server = await listen(context, { node, store, scrubber: upkeep.scrubber });
    add('transport', () => server.close());
  }
  signal.throwIfAborted();
  const tune = (): void => {
    store.pace.repairRate = settings.current.repair.disk_rate;
    upkeep.tune(upkeepTuning(settings.current));
  };
  tune();
  settings.onChange(tune, signal);
  const metered = meters && shardStoreMetrics(meters.registry).set(node.id, store);
  signal.addEventListener('abort', () => metered?.delete(node.id));
  const stop = async (): Promise<void> => {
    for (const close of closers) await close();
  };
  const { scrubber, compaction } = upkeep;
  return {
    id: node.id,
    store,
    jobs: [
      { job: scrubber.job, progress: sharedReading(() => scrubProgress(scrubber)) },
      { job: compaction },
    ],
    scrubStatus: () => scrubber.report(),
    follow: (state) =>
      followMetadata(
        { id: node.id, store, scrubber, opened, isInPlace, stop },
        { state, logger: context.logger },
      ),
    serve: (port) => {
      const served = serveStorage(port, store);
      add('connection of a thread', async () => served.close());
    },
  };
}

async function scrubProgress(scrubber: Scrubber): Promise<JobProgress> {
  const { checkedBytes, totalBytes } = await scrubber.status();
  const left = totalBytes - checkedBytes;
  return left === 0 ? {} : { left, share: checkedBytes / totalBytes };
}

/**
 * Opens the directory of a shard node.
 * @throws UsageError for a directory of another node or cluster, or one that another process has open
 */
export async function openStampedStore(
  directory: string,
  stamp: Stamp,
  options: Omit<ShardStoreOptions, 'directory' | 'stamp'> = {},
): Promise<ShardStore> {
  try {
    return await ShardStore.open({ directory, stamp, ...options });
  } catch (error) {
    const refused =
      error instanceof StampMismatchError ||
      error instanceof StampMissingError ||
      error instanceof DirectoryLockedError;
    throw refused ? new UsageError(error.message, { cause: error }) : error;
  }
}

/** Opens a node's directory. An empty directory is marked as belonging to this node. */
async function openStore(context: DiskContext, node: NodeConfig): Promise<ShardStore> {
  const { identity, logger, fatal, roles, signal } = context;
  const stamp = { clusterId: identity.clusterId, nodeId: node.id, setSize: context.config.sets?.size };
  const disk = context.meters?.disks.watch(`node-${node.id}`, node.path);
  const fileSystem = new NodeFileSystem({
    onNoDirectIo: (error) =>
      logger.info(
        { node: node.id, reason: String(error) },
        'no direct I/O on this disk: shards are written through the page cache',
      ),
  });
  const hasOwnDisk = node.require_mark === true;
  const store = await openStampedStore(node.path, stamp, {
    ...(roles.isWholeStore && !hasOwnDisk ? { maxUnwrittenBytes: sharedUnwrittenBytes } : {}),
    log: {
      seeks: await seeksAt(node.path),
      // Compaction can begin on a disk that has spun down. The probes still notice a hang of one that is awake.
      ...(context.diskSleep && !context.isEssential && { stallTimeoutMs: spinUpMs }),
    },
    ...given({ runMemoryBytes: context.memory?.runBytesPerDisk }),
    fileSystem: observedFileSystem(fileSystem, disk),
    ...given({ thread: context.sharedThread }),
    offersCachedBlocks: true,
    mustExist: !context.isNew,
    canFailAlone: !context.isEssential,
    signal,
    onDamage: () => disk?.foundDamage(),
    defersChecks: true,
    onSummaryError: (error) =>
      logger.warn(
        { node: node.id, err: error },
        'a segment has no usable summary; the next scrub writes one',
      ),
    onReindex: reindexReporter({
      clock: systemClock,
      report: (text, progress) => {
        logger.info(
          { node: node.id, ...progress },
          'rebuilding the index; the node serves requests afterwards',
        );
        context.reportOpening(text);
      },
    }),
  }).catch((error: unknown) => {
    // Where disks are mounted, the wrong one in a place is a fault of that place, not of the config.
    const isWrongDisk = error instanceof UsageError && error.cause instanceof StampMismatchError;
    throw isWrongDisk && hasOwnDisk && !context.isEssential ? error.cause : error;
  });
  const { log } = store.recovery;
  logger.info(
    { node: node.id, path: node.path, segments: log.segments, cut: log.cut, damaged: log.damaged },
    'shard store is open',
  );
  const watch = setInterval(() => {
    if (store.failure === undefined) return;
    clearInterval(watch);
    const name = `the shard store of node ${node.id} in ${node.path}`;
    const options = { cause: store.failure };
    fatal(
      isIndexLost(store.failure)
        ? new ReopeningNeededError(`${name} is closed to rebuild its index`, options)
        : new DiskFailedError(`${name} failed and is not used any more`, options),
    );
  }, watchMs);
  watch.unref();
  signal.addEventListener('abort', () => clearInterval(watch));
  return store;
}

function startUpkeep(
  { config, settings, logger }: ProcessContext,
  { node, store }: { readonly node: NodeConfig; readonly store: ShardStore },
): Upkeep {
  return Upkeep.start(store, {
    directory: node.path,
    awaitsScrubOrder: true,
    ...given({ compactionIntervalMs: config.gc.interval }),
    ...upkeepTuning(settings.current),
    onCompacted: (done) => logger.info({ node: node.id, segments: done.length }, 'segments were compacted'),
    onScrubbed: ({ segments, damaged }) => {
      if (damaged.length === 0) logger.info({ node: node.id, segments }, 'scrub found nothing');
      else logger.error({ node: node.id, segments, damaged: damaged.slice(0, 20) }, 'scrub found damage');
    },
    onError: (error) => logger.error({ node: node.id, err: error }, 'maintenance of the shard store failed'),
  });
}

function upkeepTuning({ gc, compaction, scrub }: Config): UpkeepTuning {
  return {
    minDeadFraction: gc.ratio,
    compactionBytesPerSecond: compaction.rate,
    scrubBytesPerSecond: scrub.rate,
    scrubIntervalMs: scrub.interval,
  };
}

async function listen(
  context: ProcessContext,
  served: { node: NodeConfig; store: ShardStore; scrubber: Scrubber },
): Promise<ReloadableServer> {
  const { identity, logger, clock } = context;
  const { node, store } = served;
  const self = `node-${node.id}`;
  // Only the CA could put the name of an added disk into the certificate, and this host may lack its key.
  const certified = [`node-${node.beside ?? node.id}`];
  const tls = await identity.certificate(node.host, certified);
  const options: ListenOptions = {
    driver: transportDriver(context.config),
    host: node.host,
    bind: node.bind,
    port: node.port,
    self,
    clusterId: identity.clusterId,
    secret: identity.secret,
    tls,
    handlers: [
      shardHandlers(store),
      clockHandlers(clock),
      scrubHandlers(served.scrubber),
      formerFileHandlers(node),
      diskIdHandlers(node),
      minioHandlers(context.config, node),
    ],
    tracer: context.tracer,
    logger,
  };
  const server = await openListeners(
    context.config,
    [
      {
        name: `shard node ${node.id}`,
        host: node.host,
        bind: node.bind,
        port: node.port,
        key: `port of [[nodes]] id ${node.id}`,
        flag: false,
      },
    ],
    () => listenTransport(options),
  );
  reloadListener(context, {
    name: `transport of node ${node.id}`,
    current: tls,
    read: () => identity.certificate(node.host, certified),
    use: (next) => server.reloadCertificates(next),
    longestCallMs: () => server.longestCallMs(),
    position: Math.max(
      context.config.nodes.findIndex(({ id }) => id === node.id),
      0,
    ),
  });
  return server;
}
