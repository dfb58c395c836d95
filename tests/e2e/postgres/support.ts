import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { postgresStatus } from '../../../provision/database/postgres.ts';
import type { Batch } from '../../../s3db/database.ts';
import { dialectOf } from '../../../s3db/postgres/dialect.ts';
import { PostgresDatabase, type PostgresOptions } from '../../../s3db/postgres/postgres_database.ts';
import { parsePostgresUrl } from '../../../s3db/postgres/url.ts';

export const patience = { timeout: 60_000, interval: 50 };

/** Both ways to isolate transactions. The second is that of the dialect without advisory locks, here on PostgreSQL. */
export const isolations = [
  { name: 'advisory locks', dialectOf },
  {
    name: 'serializable transactions',
    dialectOf: (version: string) => ({ ...dialectOf(version), hasLocks: false }),
  },
];

export function openDatabase(url: string, options: Partial<PostgresOptions> = {}): Promise<PostgresDatabase> {
  return PostgresDatabase.open({
    url: parsePostgresUrl(url),
    clusterId: 'ours',
    logger: quietLogger,
    ...options,
  });
}

/** Returns a batch that fails if it is applied a second time. */
export function creation(name: string, value: Uint8Array = Buffer.from(name)): Batch {
  const row = { table: 'objects', key: Buffer.from(name) };
  return { conditions: [{ ...row, exists: false }], operations: [{ type: 'put', ...row, value }] };
}

/** Returns what `s3d admin db status` finds. */
export function statusOf(url: string): ReturnType<typeof postgresStatus> {
  return postgresStatus({
    url: parsePostgresUrl(url),
    clusterId: 'ours',
    logger: quietLogger,
    mayCreate: false,
  });
}
