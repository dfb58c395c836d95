import { createReadStream } from 'node:fs';
import { essential, type Operation } from '../../s3db/database.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { dumpRows, loadRows } from '../../s3db/postgres/backup.ts';
import {
  ConnectionLostError,
  messageOf,
  PostgresSetupError,
  sqlState,
} from '../../s3db/postgres/failures.ts';
import { PostgresDatabase } from '../../s3db/postgres/postgres_database.ts';
import { Servers, type Connected, type ServersOptions } from '../../s3db/postgres/servers.ts';
import { serverStatuses, tryWrite, type ServerStatus } from '../../s3db/postgres/status.ts';
import { isSameServer } from '../../s3db/postgres/timelines.ts';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import type { Config } from '../../server/config/config.ts';
import { postgresLogin } from '../../server/config/postgres.ts';
import { openLogger } from '../../server/process/logger.ts';
import { backUp, readBackup, rowProgress, recordOf } from './backup.ts';
import { DatabaseRefusedError } from '../../server/database/database_admin.ts';
import type { EngineAdmin } from './engine.ts';

/** Returns `s3d admin db` for metadata in PostgreSQL. */
export async function postgresAdmin(config: Config): Promise<EngineAdmin> {
  const { clusterId } = await loadClusterSecret(config.cluster.secret_file);
  const options = {
    ...postgresLogin(config),
    clusterId,
    logger: openLogger({ logLevel: 'warn', terminalLog: 'text' }),
    mayCreate: false,
    onlyReadsTimelines: true,
  };
  return {
    status: () => postgresStatus(options),
    backUp: (file) => connected(options, (server) => backUp(dumpRows(server, clusterId), file)),
    noteBackup: (backup) => write(options, (database) => recordOf(database, backup)).catch(refuse),
    write: (operations) => write(options, () => Promise.resolve(operations)).catch(refuse),
    restore: async (file, reporter) => {
      const backup = await readBackup(file);
      await connected({ ...options, mayCreate: true, isRestore: true }, (server) =>
        loadRows(server, { pieces: createReadStream(file), onRows: rowProgress(backup.rows, reporter) }),
      );
      return backup;
    },
  };
}

/** Returns the state of the servers. It is healthy only if a write succeeds. */
export async function postgresStatus(options: ServersOptions): ReturnType<EngineAdmin['status']> {
  const statuses = await serverStatuses(options);
  const up = statuses.filter((one) => one.role !== 'down');
  const primaries = up.filter(({ role, positionBytes }) => role === 'primary' && positionBytes !== undefined);
  const hasRivals = primaries.some((a) => primaries.some((b) => !isSameServer(a.facts, b.facts)));
  const newest = Math.max(...up.map(({ positionBytes = 0 }) => positionBytes));
  const lines = up.map(({ address, role, product, positionBytes = newest, sizeBytes, facts: { history } }) =>
    [
      address,
      role,
      product,
      ...(sizeBytes === undefined ? [] : [readableBytes(sizeBytes)]),
      ...(role === 'standby' ? [`${readableBytes(newest - positionBytes)} behind`] : []),
      ...(history === undefined ? [] : [`timeline ${history.timeline}`]),
    ].join('  '),
  );
  const problems = [
    ...statuses.flatMap((one) =>
      one.role === 'down'
        ? [`${one.address} does not answer: ${one.reason}`]
        : one.risks.map((risk) => `${one.address}: ${risk}`),
    ),
    ...(hasRivals ? ['several servers are writable; stop all but the one that was promoted last'] : []),
    ...(up.length === 0
      ? []
      : await writeProblems(
          options,
          up.filter(({ isBlocked }) => isBlocked),
        )),
  ];
  const databases = statuses.map((one) =>
    one.role === 'down'
      ? { address: one.address, error: one.reason }
      : {
          address: one.address,
          role: one.role,
          product: one.product,
          size_bytes: one.sizeBytes,
          timeline: one.facts.history?.timeline,
        },
  );
  return { lines: [...lines, ...problems], healthy: problems.length === 0, problems, databases };
}

/** Returns why a gateway couldn't connect or write. Nothing is written to the servers that are known to be blocked. */
function writeProblems(options: ServersOptions, blocked: readonly ServerStatus[]): Promise<string[]> {
  return connected(options, async (server) => {
    if (blocked.some(({ address }) => address === server.address)) return [];
    return tryWrite(server, options).then(
      () => [],
      (error: unknown) => [`a test write failed: ${messageOf(error)}`],
    );
  }).catch((error: unknown) => [messageOf(error)]);
}

async function write(
  options: ServersOptions,
  make: (database: PostgresDatabase) => Promise<readonly Operation[]>,
): Promise<void> {
  const database = await PostgresDatabase.open(options);
  try {
    await database.batch({ conditions: [essential], operations: await make(database) });
  } finally {
    await database.close();
  }
}

async function connected<T>(options: ServersOptions, use: (server: Connected) => Promise<T>): Promise<T> {
  const servers = new Servers(options);
  try {
    return await servers.connection()().then(use).catch(refuse);
  } finally {
    servers.close();
  }
}

function refuse(error: unknown): never {
  const kinds = [PostgresSetupError, ConnectionLostError, UnavailableError, UnknownOutcomeError];
  const isOfDatabase = sqlState(error) !== '' || kinds.some((kind) => error instanceof kind);
  throw isOfDatabase ? new DatabaseRefusedError(messageOf(error)) : error;
}
