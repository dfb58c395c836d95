import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BackupEnd } from '../../s3db/state/backup_file.ts';
import type { Reporter } from '../reporter.ts';
import { Registry } from 'prom-client';
import { formatAddress, loopbackOf } from '../../base/http/address.ts';
import { openIdentity } from '../../server/certificates/cluster_identity.ts';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import { startDatabases } from '../../server/database/databases.ts';
import { OwnDisks } from '../../server/disks/own_disks.ts';
import type { Config } from '../../server/config/config.ts';
import { parseFlags } from '../../server/config/flags.ts';
import { usesPostgres } from '../../server/config/postgres.ts';
import { chooseRoles } from '../../server/config/roles.ts';
import { Settings } from '../../server/config/settings.ts';
import { UsageError } from '../../server/errors.ts';
import { openLogger } from '../../server/process/logger.ts';
import { Shutdown } from '../../server/process/shutdown.ts';
import { DatabaseAdmin, DatabaseRefusedError } from '../../server/database/database_admin.ts';
import { s3dbAdmin, type EngineAdmin } from './engine.ts';
import { postgresAdmin } from './postgres.ts';

const flags = parseFlags([], {});
const connectMs = 2000;
const closeMs = 30_000;

interface CopyOptions {
  readonly from: Config;
  readonly to: Config;
  readonly caFile: string | undefined;
  readonly reporter: Reporter;
}

/**
 * Makes a backup of one config's metadata, and restores it into that of the other. The source is only read.
 * @param onCopied called before the cleanup, whose failure doesn't undo the copy
 * @throws UsageError, DatabaseRefusedError
 */
export async function copyMetadata(
  { from, to, caFile, reporter }: CopyOptions,
  onCopied: (backup: BackupEnd) => void,
): Promise<void> {
  await requireCopyable(from, to);
  const shutdown = new Shutdown(openLogger({ logLevel: 'warn', terminalLog: 'text' }));
  const directory = await mkdtemp(join(tmpdir(), 's3d-copy-'));
  const file = join(directory, 'metadata');
  try {
    const source = await openEngine(from, { shutdown, caFile });
    const target = await openEngine(to, { shutdown, caFile });
    reporter.note(`reading the metadata of ${from.file}`);
    const { rows, contents } = await source.backUp(file);
    reporter.note(`writing ${rows} rows to the database of ${to.file}`);
    await target.restore(file, reporter);
    reporter.note('checking that the source has not changed');
    await rm(file);
    if ((await source.backUp(file)).contents !== contents) {
      throw new DatabaseRefusedError(
        'the source changed during the copy, so the copy must not be used: stop all gateways, and copy into a new database',
      );
    }
    onCopied({ rows, contents });
  } finally {
    await shutdown.close(closeMs);
    await rm(directory, { recursive: true });
  }
}

async function requireCopyable(from: Config, to: Config): Promise<void> {
  const [one, other] = await Promise.all(
    [from, to].map(({ cluster }) => loadClusterSecret(cluster.secret_file)),
  );
  if (one?.clusterId !== other?.clusterId) {
    throw new UsageError(
      `${from.file} and ${to.file} have different cluster secrets; metadata fits only its own shard nodes`,
    );
  }
  const missing = from.db.find(({ path }) => from.embeds_database === true && !existsSync(path));
  if (missing !== undefined) throw new UsageError(`${from.file}: there is no database in ${missing.path}`);
  const listeners = [from, to].flatMap(({ host, port, nodes }) => [
    { host: loopbackOf(host), port },
    ...nodes,
  ]);
  const running = listeners[(await Promise.all(listeners.map(isListening))).indexOf(true)];
  if (running !== undefined) {
    throw new UsageError(
      `a gateway or node is running at ${formatAddress(running)}; during a copy, only the databases may run`,
    );
  }
}

async function isListening({ host, port }: Pick<Config, 'host' | 'port'>): Promise<boolean> {
  const socket = connect({ host, port });
  const connecting = once(socket, 'connect', { signal: AbortSignal.timeout(connectMs) });
  return connecting
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

async function openEngine(
  config: Config,
  { shutdown, caFile }: { readonly shutdown: Shutdown; readonly caFile: string | undefined },
): Promise<EngineAdmin> {
  if (usesPostgres(config)) return postgresAdmin(config);
  if (config.embeds_database === true) await startEmbedded(config, shutdown);
  const database = await DatabaseAdmin.open(config, caFile);
  shutdown.add('client of the database', () => database.close());
  await database.leader().catch((error: unknown) => {
    throw new UsageError(
      `${config.file}: its databases have no leader (${(error as Error).message}); start them with s3d -db`,
    );
  });
  return s3dbAdmin(database);
}

/** Runs the database of a config without `[[db]]`, which `s3d -db` can't start. */
async function startEmbedded(config: Config, shutdown: Shutdown): Promise<void> {
  const logger = openLogger({ logLevel: 'warn', terminalLog: 'text' });
  const context = {
    flags,
    config,
    settings: new Settings(config),
    roles: chooseRoles(flags, config),
    identity: await openIdentity(flags, config, { make: true }),
    logger,
    shutdown,
    clock: Date.now,
    fatal: (error: Error) => logger.error({ err: error }, 'the database failed'),
    onReload: () => undefined,
  };
  const disks = await OwnDisks.check(config, { nodes: [], dbs: context.roles.dbs });
  await startDatabases(context, { disks, metrics: new Registry() });
}
