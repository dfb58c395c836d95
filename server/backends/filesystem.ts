import { JobBoard } from '../process/job_board.ts';
import type { DiskObserver } from '../../base/files/disk_observer.ts';
import { given } from '../../base/given.ts';
import assert from 'node:assert';
import { opendir } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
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
import { RecoveryNeededError } from '../../backend/filesystem/archive/damage.ts';
import { inText, s3dCommand } from '../config/command_line.ts';
import type { Config } from '../config/config.ts';
import { metadataMemory } from '../config/metadata.ts';
import { readGcDelayMs } from '../config/stored_values.ts';
import { pendingGrowth } from '../disks/host_notes.ts';
import type { ProcessContext } from '../process/context.ts';
import type { Started } from '../process/started.ts';
import type { FilesystemAccess } from '../process/threads/offers.ts';
import type { AuditControl } from '../../admin/cluster/cluster_control.ts';
import { nothingToRepair, type ClusterView } from '../../admin/cluster/cluster_view.ts';
import { readWarnings, refuseWhileHalted, viewAudit } from '../../admin/cluster/audit_view.ts';
import { localBackup } from '../../backend/filesystem/backup.ts';
import { diskOf } from '../../base/files/free_space.ts';
import { keepsForBackup, spaceForBackup } from '../cluster/backup_space.ts';
import { UsageError } from '../errors.ts';
import { doubtOldMark } from '../../backend/filesystem/scrub/file_check.ts';
import { filesystemDisks } from './filesystem_disks.ts';
import { startFileScrub } from './filesystem_scrub.ts';
import { openGatewayEngine } from '../gateway/engine.ts';
import { startGateway } from '../gateway/gateway.ts';
import { filesystemMetrics } from '../gateway/metrics.ts';
import { StoredSettings } from '../gateway/stored_settings.ts';
import { StoredDialect } from '../process/stored_dialect.ts';

/** No other process shares the leases of this backend. */
const holder = 'gateway';

/** Opens the filesystem backend and starts the gateway. */
export async function startFilesystem(context: ProcessContext, registry: Registry): Promise<Started> {
  const { config, shutdown, identity } = context;
  await requireDirectories(config);
  const jobs = new JobBoard(context);
  const opened = await openGatewayEngine({ context, registry, jobs, holder }, (options) =>
    openAuditedBackend({
      ...options,
      ...backendOptions(context),
      ...given({ disk: watchDisks(context) }),
      hasUsers: true,
      sleep: context.diskSleep,
      archiveWindowMs: config.archive.window,
      recoverCommand: recoverCommand(config),
      onState: async (state) => {
        await new StoredDialect(context, state).refresh();
        await doubtOldMark(state, join(config.base_path, 'fs'));
      },
      hasOtherGateways: context.threads !== undefined,
      metadataMemory: metadataMemory(config),
      buckets: config.buckets.map(({ name, pathname, public: open }) => ({
        name,
        owner: firstOwner(config),
        public: open,
        ...given({ pathname }),
      })),
    }).catch((error: unknown) => {
      throw error instanceof RecoveryNeededError ? new UsageError(error.message) : error;
    }),
  );
  const { users: state } = opened;
  assert(state !== undefined, 'users/ was asked for');
  shutdown.add('users', () => state.close());
  const { audit, state: metadata, warnings, failures, space, files } = opened;
  filesystemMetrics(registry, {
    directory: config.base_path,
    refusals: () => space.refusals,
    audit: () => viewAudit(metadata),
  });
  jobs.follow(metadata);
  shutdown.add('orders for jobs', () => jobs.close());
  const storedSettings = await StoredSettings.open(context, metadata);
  const fileScrub = await startFileScrub(context, {
    engine: opened.context,
    directory: files.directory,
    jobs,
    registry,
  });
  const view: ClusterView = {
    clusterId: identity.clusterId,
    databases: async () => [],
    nodes: async () => [],
    repair: async () => ({ ...nothingToRepair, audit: await viewAudit(metadata) }),
    ...filesystemDisks(config),
    obstacles: async () => failures(),
    warnings: async () =>
      (
        await Promise.all([fileScrub.warnings(), warnings(), readWarnings(metadata, { hasNodes: false })])
      ).flat(),
    changes: () => pendingGrowth(context),
  };
  return startGateway(context, {
    backend: opened.engine,
    engine: opened.context,
    features: opened.features,
    state,
    view,
    registry,
    jobs,
    storedDialect: await followDialect(context, metadata),
    storedSettings,
    fileScrub,
    control: auditControl(audit, metadata),
    backupSource: () =>
      localBackup(
        { state: metadata, users: state },
        { clusterId: identity.clusterId, nowMs: context.clock() },
      ),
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
  const { config, shutdown, meters } = context;
  const metadata = new ThreadState(access.metadata);
  const jobs = new JobBoard(context);
  const { engine: backend } = await openGatewayEngine(
    { context, registry, jobs, holder },
    async (options) => {
      const disk = meters?.disks.watch('content', config.base_path);
      const all = { ...options, ...backendOptions(context), ...given({ disk }) };
      return { engine: await openThreadEngine(all, { state: metadata, files: access.files }) };
    },
  );
  jobs.follow(metadata);
  shutdown.add('orders for jobs', () => jobs.close());
  await followDialect(context, metadata);
  const state = new ThreadState(access.users);
  shutdown.add('users', () => state.close());
  return { backend, state, jobs };
}

async function followDialect(context: ProcessContext, metadata: GlobalState): Promise<StoredDialect> {
  const stored = new StoredDialect(context, metadata);
  await stored.refresh();
  stored.follow();
  return stored;
}

/** Returns the options that are the same in all threads. */
function backendOptions({ config, memory }: ProcessContext): Omit<ServerOptions, 'region' | 'logger'> {
  return {
    basePath: config.base_path,
    metadataPath: config.metadata.path,
    inlineBytes: config.objects.inline,
    runBytes: memory?.fileRunBytes,
    gcDelayMs: config.gc.delay,
    readGcDelayMs: (state) => readGcDelayMs(config, state),
    ...given({ garbageIntervalMs: config.gc.interval }),
    ...(keepsForBackup(config) && { keepForBackupBytes: () => keepForBackupBytes(config) }),
  };
}

function recoverCommand({ file, base_path: basePath }: Config): string {
  // The config of `s3d server` lasts only as long as the process.
  const flags =
    basename(basePath) === '.s3d.sys'
      ? ['-disks', dirname(basePath)]
      : ['-config', file, '-base-path', resolve(basePath)];
  return inText(s3dCommand('recover', ...flags));
}

async function keepForBackupBytes({ base_path: basePath, gc }: Config): Promise<number> {
  return spaceForBackup([await diskOf(join(basePath, 'fs'))], { keep: gc.keep_for_backup, count: 1 });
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
