import { PostgresSetupError } from './failures.ts';

/**
 * Differences between the databases that speak PostgreSQL's protocol. CockroachDB and YugabyteDB are not supported: their
 * dialect follows their manuals, and has never run on them.
 */
export interface Dialect {
  /** Product and version, for people. */
  readonly product: string;
  /** Whether it is PostgreSQL itself, with one primary, timelines and a write-ahead log. */
  readonly isPostgres: boolean;
  /** Whether advisory locks exclude each other. Without them, transactions are serializable and are retried on conflict. */
  readonly hasLocks: boolean;
  readonly createRows: string;
  /** Statements that prepare a session. */
  readonly settings: readonly string[];
}

const oldestPostgres = 13;
const columns = 'key bytea not null, value bytea not null';
const timeouts = [
  // Other gateways wait while one that hangs in a transaction holds its locks.
  'set idle_in_transaction_session_timeout = 1500',
  'set lock_timeout = 4000',
  'set statement_timeout = 60000',
  "set bytea_output = 'hex'",
];

/**
 * Returns the statement that makes commits wait until the server and its synchronous standbys have them on disk. It keeps
 * `remote_apply`, the only stronger value, if the server's config has that now: null resets the setting to the config's.
 */
export function pinCommit(scope: 'session' | 'transaction'): string {
  const isLocal = scope === 'transaction';
  return `select set_config('synchronous_commit',
    case set_config('synchronous_commit', null, ${isLocal}) when 'remote_apply' then 'remote_apply' else 'on' end, ${isLocal})`;
}

/**
 * Returns the dialect of a server.
 * @param version its answer to `select version()`
 * @throws PostgresSetupError for a server that is too old or unknown
 */
export function dialectOf(version: string): Dialect {
  const cockroach = /^CockroachDB \w+ (v[\d.]+)/.exec(version)?.[1];
  const yugabyte = /-YB-([\d.]+)/.exec(version)?.[1];
  if (cockroach !== undefined || yugabyte !== undefined) {
    return {
      product: cockroach === undefined ? `YugabyteDB ${yugabyte ?? ''}` : `CockroachDB ${cockroach}`,
      isPostgres: false,
      // Depending on their version and flags, both accept advisory locks and ignore them.
      hasLocks: false,
      // YugabyteDB would spread the keys by their hashes, so that each listing reads all rows.
      createRows: `create table if not exists s3d_rows (${columns}, primary key (key asc))`,
      settings: timeouts,
    };
  }
  const [product = version.slice(0, 60), major = '0'] = /^PostgreSQL (\d+)(?:\.\d+)*/.exec(version) ?? [];
  if (Number(major) < oldestPostgres) {
    throw new PostgresSetupError(`the server is ${product}; s3d needs PostgreSQL ${oldestPostgres} or newer`);
  }
  return {
    product,
    isPostgres: true,
    hasLocks: true,
    // With room in each page, a row that is rewritten needs no new entry in the index.
    createRows: `create table if not exists s3d_rows (${columns}, primary key (key)) with (fillfactor = 85, autovacuum_vacuum_scale_factor = 0.02)`,
    settings: [
      ...timeouts,
      // A reload of the server's config changes each setting that the session hasn't set, even if only to the same value.
      pinCommit('session'),
      // The only sign of a commit that stopped waiting for its standby is a warning.
      'set client_min_messages = warning',
      "select set_config('search_path', current_setting('search_path'), false)",
      "set default_transaction_isolation = 'read committed'",
      // Older servers don't have these two. They would end idle sessions, with their locks, and long backups.
      "select set_config(name, '0', false) from pg_settings where name in ('idle_session_timeout', 'transaction_timeout')",
      // Plans are made once, perhaps while the table is empty. Each statement must use the index in its order.
      'set plan_cache_mode = force_generic_plan',
      'set enable_indexscan = on',
      'set enable_seqscan = off',
      'set enable_bitmapscan = off',
      'set jit = off',
      'set tcp_keepalives_idle = 5',
      'set tcp_keepalives_interval = 2',
      'set tcp_user_timeout = 15000',
    ],
  };
}
