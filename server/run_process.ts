import { flushCompileCache } from 'node:module';
import { Admission } from '../base/async/admission.ts';
import { bufferPool } from '../base/bytes/buffer_pool.ts';
import { exitNow } from '../base/files/exit_now.ts';
import { formatAddress } from '../base/http/address.ts';
import { outwaitOwners } from '../base/level/outwait.ts';
import type { Logger } from '../base/logger.ts';
import { messageOf } from '../base/text/error_causes.ts';
import { RowChanges } from '../s3db/tables/row_changes.ts';
import { SharedThread } from '../shards/store/disk_pace.ts';
import { ownServers } from '../transport/drivers/in_process.ts';
import type { RunningStore } from './backends/running_store.ts';
import { openIdentity } from './certificates/cluster_identity.ts';
import { expiryMetric, watchExpiry } from './certificates/expiry.ts';
import type { Config } from './config/config.ts';
import { readConfigText } from './config/config_text.ts';
import type { DiskEntry } from './config/disks_file.ts';
import { withEmbeddedDatabase } from './config/embedded_database.ts';
import type { Flags } from './config/flags.ts';
import { loadConfig, type Overrides } from './config/load.ts';
import { thisMachine } from './config/machine.ts';
import { memoryPlan } from './config/memory.ts';
import { requireMovedMetadata } from './config/metadata.ts';
import { chooseRoles } from './config/roles.ts';
import { Settings } from './config/settings.ts';
import { oneThread, threadPlan } from './config/threads.ts';
import { requireUsedTables } from './config/used_tables.ts';
import { hostNotes } from './disks/host_notes.ts';
import { diskSleepOf, keepSleep } from './disks/keep_sleep.ts';
import { adviceAtStart } from './disks/metadata_advice.ts';
import { endWhenCovered } from './disks/mounts/covered_folders.ts';
import { awaitConfigMount, awaitStoreMounts, awaitUnmarkedMounts } from './disks/mounts/store_mounts.ts';
import { logMoves, OwnDisks, placeSwappedDisks } from './disks/own_disks.ts';
import { ownedFolderOfLog, ownedFoldersOfMetadata } from './disks/owned_folders.ts';
import { exitCodes, UsageError } from './errors.ts';
import { budgetMetric } from './metrics/memory.ts';
import { processMeters, type Meters } from './metrics/meters.ts';
import { Ballast } from './process/ballast.ts';
import { configWarnings } from './process/config_warnings.ts';
import type { ProcessContext } from './process/context.ts';
import { refuseExampleKeys } from './process/credentials.ts';
import { LogHistory } from './process/diagnostics/log_history.ts';
import { ProcessDiagnostics } from './process/diagnostics/process_diagnostics.ts';
import { fullCollection } from './process/idle_memory.ts';
import { openLogger } from './process/logger.ts';
import { keepMemoryBudget } from './process/memory_pressure.ts';
import { Reloads } from './process/reloads.ts';
import { exitWithin, Shutdown } from './process/shutdown.ts';
import type { Started } from './process/started.ts';
import { Threads } from './process/threads/threads.ts';
import { openTracer } from './process/tracing/open_tracer.ts';

/** Maximum time to close all parts. It includes the time for running requests to finish. */
const closeMs = 30_000;
/** Maximum time that the process may continue to run after all parts were closed. */
const exitMs = 3000;

/** A process whose roles have started. */
interface Ready extends Started, Pick<ProcessContext, 'config' | 'roles'> {
  readonly disks: OwnDisks;
}

export interface ProcessOptions extends Pick<ProcessContext, 'suggestions'> {
  /** Whether the operator has accepted a key that everybody knows. */
  readonly allowsExampleKeys?: boolean;
  /** Returns the config to run. It may first change the store, and load the config again. */
  readonly prepare?: (load: (overrides?: Overrides) => Promise<Config>) => Promise<Config>;
  /** Whether the caller has found and awaited the disks itself. */
  readonly hasFoundDisks?: boolean;
  /** Called when the roles have started, before the process says that it is ready. */
  readonly onStarted?: (context: ProcessContext, store: RunningStore | undefined) => Promise<void>;
  readonly onReady: (ready: Ready) => Promise<void>;
  readonly onStopping?: () => void;
}

/**
 * Starts the roles that flags and config select, and serves requests until a signal or a fatal failure.
 * @returns the exit code
 */
export async function runProcess(flags: Flags, options: ProcessOptions): Promise<number> {
  const { configText, config, roles, moves } = await loadOnDisks(flags, options);
  if (options.allowsExampleKeys !== true) refuseExampleKeys(config, roles);
  requireMovedMetadata(config, roles);
  const diskSleep = diskSleepOf(config, roles);
  const disks = await OwnDisks.check(config, roles);
  const unused = requireUsedTables(config, roles);
  const machine = thisMachine();
  const plan = flags.shardsOnly ? oneThread : threadPlan(config, roles, machine);
  const memory = memoryPlan(config, { roles, threads: plan, machine });
  bufferPool.useSharedMemory(memory.poolBytes);
  const log = new LogHistory();
  const logger = openLogger(flags, {
    isShared: plan.gateways > 1,
    history: log,
    configFile: config.file,
  });
  for (const warning of await configWarnings(config)) logger.warn({ file: config.file }, warning);
  logMoves(moves, logger);
  // The start doesn't wait for this, because a disk may hang.
  adviceAtStart(config, roles).then(
    (advice) => advice !== undefined && logger.info({}, advice),
    (error: unknown) => logger.info({ err: error }, 'could not find out which disks rotate'),
  );
  if (unused !== undefined) logger.warn({ backend: config.backend }, unused);
  if (memory.fixedBytes > memory.budgetBytes) {
    logger.warn(
      { budgetBytes: memory.budgetBytes, neededBytes: memory.fixedBytes },
      "threads and caches need more than the memory budget; lower 'gateways' or the sizes of the caches",
    );
  }
  if (flags.oldVariables.length > 0) {
    logger.info(
      { variables: flags.oldVariables },
      'these environment variables have an effect; other programs may use their names too, so prefer S3D_...',
    );
  }
  const shutdown = new Shutdown(logger);
  const ending = Promise.withResolvers<Error | NodeJS.Signals>();
  const reloads = new Reloads(logger);
  const stopSignals = watchSignals(ending.resolve, logger);
  const stopReleasing = keepMemoryBudget(memory);
  const ballast = new Ballast(() => dataDirectories(config, disks), logger);
  // A disk may have failed because it is full.
  disks.beforeReopening = () => ballast.drop(disks.directories.map(({ path }) => path));
  // A signal to reload must not end the process while it starts or stops.
  const stopReload = watchReload(reloads);
  let endSleep: (() => Promise<void>) | undefined;
  try {
    const starting = (async () => {
      await outwaitOwners(ownedFolders(config, disks));
      await ballast.drop();
      const tracer = await openTracer({ config, roles, logger, shutdown });
      const meters = await processMeters(config);
      budgetMetric(meters.registry, memory.budgetBytes);
      const admission = new Admission();
      const suggesters = options.suggestions === undefined ? [] : [options.suggestions];
      const ofThread: ProcessContext = {
        meters,
        memory,
        flags,
        config,
        settings: new Settings(config),
        roles,
        identity: await openIdentity(flags, config, {
          make: roles.isWholeStore || config.backend === 'filesystem',
        }),
        logger,
        tracer,
        diagnostics: new ProcessDiagnostics({ config, log, tracer }),
        shutdown,
        clock: Date.now,
        admission,
        diskSleep,
        ownServers: ownServers(roles.dbs.map(({ host, raft_port: port }) => ({ host, port }))),
        rowChanges: new RowChanges(),
        sharedThread: new SharedThread({ admission }),
        suggestions: async () => (await Promise.all(suggesters.map((read) => read()))).flat(),
        fatal: ending.resolve,
        onReload: (name, reload) => reloads.add(name, reload),
      };
      const context = { ...ofThread, threads: plan.gateways > 1 ? new Threads(ofThread, plan) : undefined };
      disks.followMounts(context);
      if (config.backend === 'filesystem') await endWhenCovered(context);
      // The start has deadlines, so jobs make way for it as for a client.
      admission.requestStarted();
      const { store, ...addresses } = await start(context, { disks, metrics: meters.registry, configText });
      admission.requestFinished();
      disks.followFile(context);
      suggesters.push(await hostNotes(context, disks));
      // Node.js would keep a copy of the compiler's cache in memory until the exit: 13 MiB in a gateway.
      flushCompileCache();
      // With many disks, their probes keep the process from ever counting as idle.
      if (roles.nodes.length > 1) fullCollection('last-resort')();
      const stopWatching = watchExpiry(context.identity.used, context);
      shutdown.add('certificate watch', async () => stopWatching());
      await options.onStarted?.(context, store);
      await disks.untilReadable(context, () =>
        logger.warn({}, "not ready yet: reads need disks that are still opening; see 's3d admin health'"),
      );
      endSleep = keepSleep(context, {
        disks,
        owned: () => ownedFolders(config, disks),
        isAlone: store?.isOneHost,
      });
      return addresses;
    })();
    // The start may wait for other processes for minutes, or for a disk. A signal or the failure of a part ends this wait.
    const started = await Promise.race([starting, ending.promise.then(() => undefined)]);
    if (started === undefined) {
      starting.catch((error: unknown) => logger.debug({ err: error }, 'the start was aborted'));
    } else {
      await options.onReady({ ...started, config, roles, disks });
      ballast.keep();
    }
    const end = await ending.promise;
    options.onStopping?.();
    reloads.close();
    // Waiting for other processes can end the start, or show a wrong setting only after it. Both are reported in one
    // line, like a start that fails at once.
    if (end instanceof UsageError || (started === undefined && end instanceof Error)) throw end;
    if (end instanceof Error) logger.error({ err: end }, 'stopping: a part failed');
    else logger.info({ signal: end }, 'stopping');
    await endSleep?.();
    const clean = await shutdown.close(closeMs);
    return end instanceof Error || !clean ? exitCodes.failure : exitCodes.ok;
  } catch (error) {
    await shutdown.close(closeMs);
    throw error;
  } finally {
    stopSignals();
    stopReload();
    stopReleasing();
    ballast.close();
    logger.flush();
    exitWithin(exitMs, (held) => {
      process.stderr.write(
        `s3d: all parts are closed, but ${held.join(', ')} would keep the process: it ends now\n`,
      );
    });
  }
}

function ownedFolders(config: Config, { directories }: OwnDisks): string[] {
  if (config.backend === 'filesystem') return ownedFoldersOfMetadata(config.metadata.path);
  return directories.map(({ path }) => ownedFolderOfLog(path));
}

/** Loads the config once its folders are mounted, with the paths at which its disks are now. */
async function loadOnDisks(
  flags: Flags,
  { hasFoundDisks = false, prepare }: ProcessOptions,
): Promise<
  Pick<ProcessContext, 'config' | 'roles'> & {
    readonly configText: string;
    readonly moves: readonly DiskEntry[];
  }
> {
  await awaitConfigMount(flags.configFile);
  const configText = await readConfigText(flags.configFile);
  const load = (more?: Overrides): Promise<Config> =>
    loadConfig(flags.configFile, { ...flags, text: configText, ...more });
  const withRoles = (loaded: Config): Pick<ProcessContext, 'config' | 'roles'> => {
    const config = withEmbeddedDatabase(flags, loaded);
    return { config, roles: chooseRoles(flags, config) };
  };
  if (!hasFoundDisks) await awaitStoreMounts(withEmbeddedDatabase(flags, await load()));
  // The disks file may have come with a mount, so the config is loaded again.
  const loaded = withRoles(await (prepare?.(load) ?? load()));
  if (hasFoundDisks) return { ...loaded, configText, moves: [] };
  const mounted = async ({ config, roles }: typeof loaded): Promise<typeof loaded> => {
    const guarded = await awaitUnmarkedMounts(config, roles);
    return { config: guarded, roles: chooseRoles(flags, guarded) };
  };
  const found = await mounted(loaded);
  const moves = await placeSwappedDisks(found.config, found.roles).catch((error: unknown) => {
    // Each directory still checks its mark, and the store may do without the swapped disks.
    process.stderr.write(`s3d: warning: can't look for disks at each other's paths: ${messageOf(error)}\n`);
    return [];
  });
  return { ...(moves.length === 0 ? found : await mounted(withRoles(await load()))), configText, moves };
}

/** Returns the directories in which this process stores data, without those that are out of service. */
function dataDirectories(config: Config, { directories, failed }: OwnDisks): string[] {
  const users = [...(config.backend === 'filesystem' ? [config.metadata] : []), ...directories];
  const paths = new Set([
    ...(config.disks.copy_state ? [] : [config.base_path]),
    ...users.map(({ path }) => path),
  ]);
  return [...paths].filter((path) => !failed.some((disk) => disk.path === path));
}

/**
 * Starts the roles. Their modules are loaded here, because a process should have in its memory only what its roles need:
 * a database replica, for example, nothing of the S3 API.
 */
async function start(
  context: ProcessContext,
  parts: { readonly disks: OwnDisks; readonly metrics: Meters['registry']; readonly configText: string },
): Promise<Started & { readonly store?: RunningStore }> {
  const { roles, config } = context;
  const { metrics: registry } = parts;
  if (roles.gateway && config.backend === 'filesystem') {
    return import('./backends/filesystem.ts').then(({ startFilesystem }) =>
      startFilesystem(context, registry),
    );
  }
  if (!roles.gateway) expiryMetric(registry, context.identity.used);
  const databases = await import('./database/databases.ts').then(({ startDatabases }) =>
    startDatabases(context, parts),
  );
  if (roles.gateway) {
    return import('./backends/distributed.ts').then(({ startDistributed }) =>
      startDistributed(context, { ...parts, databases }),
    );
  }
  const database = [...databases.current.values()][0]?.local;
  if (database === undefined) throw new Error('no database was chosen');
  await import('./database/replica_recovery_files.ts').then(({ keepReplicaFiles }) =>
    keepReplicaFiles(context, { ...parts, databases }),
  );
  const url = `https://${formatAddress(database)}`;
  const count = database.status().replica_list?.replicas.length ?? config.db.length;
  return { url, lines: [`database ${url}, one of ${count}`] };
}

/**
 * Calls `end` on the first signal, so that running requests can finish. A second signal ends the process immediately,
 * which loses nothing that was acknowledged.
 */
function watchSignals(end: (signal: NodeJS.Signals) => void, logger: Logger): () => void {
  let stopping = false;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (stopping) {
      logger.warn({ signal }, 'a second signal: stopping without draining');
      exitNow(exitCodes.failure);
    }
    stopping = true;
    end(signal);
  };
  process.on('SIGTERM', onSignal).on('SIGINT', onSignal);
  return () => process.off('SIGTERM', onSignal).off('SIGINT', onSignal);
}

/** Reloads certificates and encryption keys on SIGHUP. If new ones can't be used, the old ones stay in use. */
function watchReload(reloads: Reloads): () => void {
  const onReload = (): void => reloads.request();
  process.on('SIGHUP', onReload);
  return () => process.off('SIGHUP', onReload);
}
