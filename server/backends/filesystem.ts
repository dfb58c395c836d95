import type { RemoteControl } from '../../admin/remotes/remote_control.ts';
import { JobBoard } from '../process/job_board.ts';
import type { DiskObserver } from '../../base/files/disk_observer.ts';
import { given } from '../../base/given.ts';
import { opendir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Registry } from 'prom-client';
import type { Owner } from '../../backend/backend.ts';
import { newPort } from '../../base/threads/calls.ts';
import { serveDatabase } from '../../s3db/client/thread_database.ts';
import type { Engine } from '../../backend/engine/engine.ts';
import { ThreadState } from '../../backend/filesystem/thread_state.ts';
import {
  openAuditedBackend,
  openThreadEngine,
  type ServerOptions,
} from '../../backend/filesystem/filesystem_backend.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { LocalState } from '../../backend/filesystem/local_state.ts';
import type { Config } from '../config/config.ts';
import { metadataMemory } from '../config/metadata.ts';
import { readGcDelayMs } from '../config/stored_values.ts';
import type { ProcessContext } from '../process/context.ts';
import type { FilesystemAccess } from '../process/threads/offers.ts';
import type { AuditControl } from '../../admin/cluster/cluster_control.ts';
import { nothingToRepair, type ClusterView } from '../../admin/cluster/cluster_view.ts';
import { readWarnings, refuseWhileHalted, viewAudit } from '../../admin/cluster/audit_view.ts';
import { contentOptions, superviseContent } from '../gateway/content.ts';
import { openWithKeys, withKeyProblems } from '../gateway/encryption.ts';
import { changeObservers } from '../features/change_observers.ts';
import { UsageError } from '../errors.ts';
import { filesystemDisks } from './filesystem_disks.ts';
import { startGateway } from '../gateway/gateway.ts';
import { openRemotes } from '../features/remotes.ts';
import { metadataMetrics } from '../metrics/backlogs.ts';
import { filesystemMetrics } from '../gateway/metrics.ts';
import { StoredSettings } from '../gateway/stored_settings.ts';

/** Opens the filesystem backend and starts the gateway. */
export async function startFilesystem(
  context: ProcessContext,
  registry: Registry,
): Promise<{ readonly url: string; readonly lines: readonly string[] }> {
  const { config, shutdown, logger, clock, identity } = context;
  await requireDirectories(config);
  const jobs = new JobBoard(context);
  const { observing, usages, migration, replication } = changeObservers(context, {
    logger,
    registry,
    holder: 'gateway',
    jobs,
  });
  let remotes: RemoteControl | undefined;
  const options: ServerOptions = {
    onJob: jobs.add,
    ...backendOptions(context),
    ...given({ disk: watchDisks(context) }),
    hasOtherGateways: context.threads !== undefined,
    metadataMemory: metadataMemory(config),
    buckets: config.buckets.map(({ name, pathname, public: open }) => ({
      name,
      owner: firstOwner(config),
      public: open,
      ...given({ pathname }),
    })),
    remotes: (state) => {
      remotes = openRemotes(context, state);
      return remotes.stored;
    },
    ...observing,
  };
  const opened = await openWithKeys(context, (protection) =>
    openAuditedBackend({ ...options, ...protection }),
  );
  const { engine: backend, audit, state: metadata, warnings, failures, space, files } = opened;
  filesystemMetrics(registry, {
    directory: config.base_path,
    refusals: () => space.refusals,
    audit: () => viewAudit(metadata),
  });
  const gcDelayMs = (): number => context.settings.current.gc.delay;
  jobs.link('gc', { progress: metadataMetrics(registry, { state: metadata, gcDelayMs, clock }) });
  shutdown.add('filesystem backend', () => backend.close());
  jobs.follow(metadata);
  shutdown.add('orders for jobs', () => jobs.close());
  superviseContent(context, { backend, registry });
  const view: ClusterView = {
    clusterId: identity.clusterId,
    databases: async () => [],
    nodes: async () => [],
    repair: async () => ({ ...nothingToRepair, audit: await viewAudit(metadata) }),
    ...filesystemDisks(config),
    obstacles: async () => failures(),
    warnings: async () => [...(await warnings()), ...(await readWarnings(metadata, { hasNodes: false }))],
  };
  const state = await LocalState.open(join(config.metadata.path, 'users'), { logger });
  shutdown.add('users', () => state.close());
  return startGateway(context, {
    backend,
    state,
    view: withKeyProblems(view, backend),
    registry,
    usages,
    migration,
    replication,
    jobs,
    remotes,
    storedSettings: await StoredSettings.open(context, metadata),
    control: auditControl(audit, metadata),
    shareStorage: (thread) => {
      thread.tell('useFilesystem', {
        files,
        metadata: newPort((port) => serveDatabase(port, metadata)),
        users: newPort((port) => serveDatabase(port, state)),
      });
    },
  });
}

/** Opens the backend in a gateway thread. `state` is the database of the users. */
export async function joinFilesystem(
  context: ProcessContext,
  { access, registry }: { readonly access: FilesystemAccess; readonly registry: Registry },
): Promise<{ readonly backend: Engine; readonly state: GlobalState; readonly jobs: JobBoard }> {
  const { config, shutdown, logger, meters } = context;
  const metadata = new ThreadState(access.metadata);
  const jobs = new JobBoard(context);
  const options = {
    ...backendOptions(context),
    ...given({ disk: meters?.disks.watch('content', config.base_path) }),
    ...changeObservers(context, { logger, registry, holder: 'gateway', jobs }).observing,
    remotes: () => openRemotes(context, metadata).stored,
  };
  const backend = await openWithKeys(context, (protection) =>
    openThreadEngine({ ...options, ...protection }, { state: metadata, files: access.files }),
  );
  shutdown.add('filesystem backend', () => backend.close());
  jobs.follow(metadata);
  shutdown.add('orders for jobs', () => jobs.close());
  superviseContent(context, { backend, registry });
  const state = new ThreadState(access.users);
  shutdown.add('users', () => state.close());
  return { backend, state, jobs };
}

/** Returns the options that are the same in all threads. */
function backendOptions(context: ProcessContext): ServerOptions {
  const { config, logger, clock } = context;
  return {
    basePath: config.base_path,
    metadataPath: config.metadata.path,
    inlineBytes: config.objects.inline,
    runBytes: context.memory?.fileRunBytes,
    region: config.region,
    logger,
    gcDelayMs: config.gc.delay,
    readGcDelayMs: (state) => readGcDelayMs(config, state),
    ...given({ garbageIntervalMs: config.gc.interval }),
    maxObjectBytes: () => context.settings.current.objects.max_object_size,
    lifecycle: { debugDayMs: config.lifecycle.debug_day, transitionRate: config.lifecycle.transition_rate },
    storageClasses: config.storage_classes.map(({ name }) => name),
    clock,
    ...contentOptions(context),
  };
}

/** Adds the directories of the backend to the metrics. Returns the observer for the one with the content. */
function watchDisks({ config, meters }: ProcessContext): DiskObserver | undefined {
  meters?.disks.watchSpace('metadata', config.metadata.path);
  for (const { name, pathname } of config.buckets) {
    if (pathname !== undefined) meters?.disks.watchSpace(`bucket-${name}`, pathname);
  }
  return meters?.disks.watch('content', config.base_path);
}

function auditControl(
  audit: { readonly approve: () => Promise<void>; readonly resume: () => Promise<void> },
  state: GlobalState,
): AuditControl {
  return {
    resumeAudit: () => audit.resume(),
    approveAudit: async () => {
      await refuseWhileHalted(state);
      await audit.approve();
    },
  };
}

/**
 * Checks that the directories of the config's buckets can be read.
 * @throws UsageError that names the bucket
 */
async function requireDirectories({ file, buckets }: Config): Promise<void> {
  for (const { name, pathname } of buckets) {
    if (pathname === undefined) continue;
    try {
      await (await opendir(pathname)).close();
    } catch (error) {
      const { code = String(error) } = error as NodeJS.ErrnoException;
      throw new UsageError(
        `${file}: buckets: pathname of '${name}': ${pathname} is not a directory that can be read (${code}); make or mount it`,
        // A directory that is missing may be on a file system that is mounted late.
        { cause: error, kind: code === 'ENOENT' ? 'unavailable' : 'config' },
      );
    }
  }
}

/** Returns the owner of the config's buckets, which is the first account. */
function firstOwner(config: Config): Owner {
  const [auth] = config.auth;
  if (auth === undefined) throw new UsageError(`${config.file}: buckets: need an [[auth]] to belong to`);
  return { id: auth.account_id, displayName: auth.name };
}
