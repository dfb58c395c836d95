import { ownServers } from '../transport/drivers/in_process.ts';
import { Admission } from '../base/async/admission.ts';
import { RowChanges } from '../s3db/tables/row_changes.ts';
import { causesOf } from '../base/text/error_causes.ts';
import type { Logger } from '../base/logger.ts';
import type { Engine } from '../backend/engine/engine.ts';
import {
  openFilesystemBackend as openBackend,
  type FilesystemBackendOptions as BackendOptions,
} from '../backend/filesystem/filesystem_backend.ts';
import { withEmbeddedDatabase } from './config/embedded_database.ts';
import { requireMovedMetadata } from './config/metadata.ts';
import { checkEmbedOptions, checkFilesystemOptions } from './embed_options.ts';
import { UsageError } from './errors.ts';
import { parseFlags } from './config/flags.ts';
import { DirectoryLockedError } from '../base/level/lock_holder.ts';
import { SharedThread } from '../shards/store/disk_pace.ts';
import { Shutdown } from './process/shutdown.ts';
import { chooseRoles } from './config/roles.ts';
import { describeFailure } from './process/start_failure.ts';

export interface FilesystemBackendOptions extends Omit<BackendOptions, 'logger'> {
  /** Default: warnings and errors as JSON lines on stderr. */
  readonly logger?: Logger;
}

export interface EmbedOptions {
  /**
   * Path of a `cluster.toml`. Relative paths in it are relative to its `base_path`, which is relative to the working
   * directory.
   */
  readonly configFile: string;
  /** ID of the shard node to run in this program. Absent: all nodes and databases of the config run in it. */
  readonly node?: number;
  /** Default: warnings and errors as JSON lines on stderr. */
  readonly logger?: Logger;
  /** Called when a disk has failed and the backend must not be used any more. */
  readonly onFatal?: (error: Error) => void;
}

export interface EmbeddedBackend {
  /**
   * Object engine. Its `close()` also closes the shard nodes and databases of this process, and rejects if a part
   * didn't close cleanly.
   */
  readonly backend: Engine;
  /**
   * Closes the backend and everything it uses.
   * @returns whether everything closed cleanly. The log says what didn't.
   */
  close(): Promise<boolean>;
}

/**
 * Opens the filesystem backend in one's own program. `basePath` is created if it is missing, and locked against other
 * processes until `close()`.
 *
 * @example
 * const backend = await openFilesystemBackend({ basePath: 'data', region: 'us-east-1' });
 * await backend.createBucket({ bucket: 'photos', owner: { id: 'me', displayName: 'me' }, region: 'us-east-1' });
 * await backend.close();
 * @throws UsageError for an option that can't be used.
 * @throws KeyringError for encryption keys that can't be used, or that aren't those of the stored content.
 */
export async function openFilesystemBackend(options: FilesystemBackendOptions): Promise<Engine> {
  checkFilesystemOptions(options);
  const logger = options.logger ?? (await openDefaultLogger());
  try {
    return await openBackend({ ...options, logger });
  } catch (error) {
    if (!causesOf(error).some((cause) => cause instanceof DirectoryLockedError)) throw error;
    throw new UsageError(`openFilesystemBackend: basePath: ${describeFailure(error)}`, { cause: error });
  }
}

/**
 * Opens the distributed backend in one's own program: the same engine, nodes and database as `s3d` runs, without
 * listeners for clients.
 *
 * @example
 * const { backend, close } = await openDistributedBackend({ configFile: 'config/dev.toml' });
 * await backend.createBucket({ bucket: 'photos', owner: { id: 'me', displayName: 'me' }, region: 'us-east-1' });
 * await close();
 * @throws UsageError for an option or a config that can't be used.
 */
export async function openDistributedBackend(options: EmbedOptions): Promise<EmbeddedBackend> {
  checkEmbedOptions(options);
  // The modules that only a cluster needs (QUIC, certificates, HTTP clients) take ten times as long to load as the
  // filesystem backend, so they are loaded only here.
  const { loadConfig } = await import('./config/load.ts');
  const { Settings } = await import('./config/settings.ts');
  const { refuseExampleKeys } = await import('./process/credentials.ts');
  const { OwnDisks } = await import('./disks/own_disks.ts');
  const { openIdentity } = await import('./certificates/cluster_identity.ts');
  const { createRegistry } = await import('./metrics/registry.ts');
  const { startDatabases } = await import('./database/databases.ts');
  // The check for unused exports recognizes a dynamic import only in this form.
  const openDistributed = await import('./backends/distributed.ts').then((parts) => parts.openDistributed);
  const node = options.node === undefined ? [] : ['-node', String(options.node)];
  const flags = parseFlags(['-backend', 'distributed', '-config', options.configFile, ...node], {});
  const config = withEmbeddedDatabase(
    flags,
    await inTermsOfOptions(() => loadConfig(flags.configFile, { backend: 'distributed' })),
  );
  const roles = await inTermsOfOptions(async () => chooseRoles(flags, config));
  refuseExampleKeys(config, roles);
  requireMovedMetadata(config, roles);
  const disks = await OwnDisks.check(config, roles);
  const logger = options.logger ?? (await openDefaultLogger());
  const shutdown = new Shutdown(logger);
  try {
    const admission = new Admission();
    const context = {
      flags,
      config,
      settings: new Settings(config),
      roles,
      identity: await openIdentity(flags, config, { make: roles.isWholeStore }),
      logger,
      shutdown,
      clock: Date.now,
      admission,
      ownServers: ownServers(roles.dbs.map(({ host, raft_port: port }) => ({ host, port }))),
      rowChanges: new RowChanges(),
      sharedThread: new SharedThread({ admission }),
      fatal: (error: Error) => {
        logger.error({ err: error }, 'the backend failed');
        options.onFatal?.(error);
      },
      onReload: () => undefined,
    };
    const parts = { disks, metrics: createRegistry() };
    const databases = await startDatabases(context, parts);
    const { backend } = await openDistributed(context, { ...parts, databases });
    let closing: Promise<boolean> | undefined;
    const close = (): Promise<boolean> => (closing ??= shutdown.close(30_000));
    return { backend: closingAll(backend, close), close };
  } catch (error) {
    await shutdown.close(10_000);
    throw error;
  }
}

/**
 * Returns the engine with a `close()` that also closes the nodes and databases it uses. Otherwise, code written for the
 * filesystem backend, which only closes the engine, would leave the process running.
 */
function closingAll(engine: Engine, close: () => Promise<boolean>): Engine {
  const closeAll = async (): Promise<void> => {
    if (!(await close())) throw new Error('the backend did not close cleanly; its log says which part');
  };
  return new Proxy(engine, {
    get(target, name) {
      if (name === 'close') return closeAll;
      const value: unknown = Reflect.get(target, name, target);
      // Call methods on the engine itself, because the proxy doesn't have its private fields.
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
}

async function openDefaultLogger(): Promise<Logger> {
  const { openLogger } = await import('./process/logger.ts');
  return openLogger({ logLevel: 'warn', terminalLog: 'json' });
}

/**
 * Runs a check of flags or config. In its error messages, replaces the flags by the options of
 * `openDistributedBackend`, because callers of the library use no flags.
 */
async function inTermsOfOptions<T>(check: () => Promise<T>): Promise<T> {
  try {
    return await check();
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const message = error.message
      .replace('give one with -config FILE', 'give one as configFile')
      .replace('with -node N', 'with the option node')
      .replace(/^-node\b/, 'node');
    throw new UsageError(`openDistributedBackend: ${message}`, { cause: error });
  }
}
