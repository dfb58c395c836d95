import { formatAddress } from '../../base/http/address.ts';
import { dialectOf, type Dialect } from './dialect.ts';
import { PostgresSetupError, sqlState } from './failures.ts';
import { Session, type Login } from './session.ts';

/** Place of a server among those that are copies of each other. */
export interface History {
  /** PostgreSQL's system identifier. Standbys inherit it, while `initdb` and `pg_upgrade` make a new one. */
  readonly system: string;
  /** Number that grows with each promotion of a standby. That of a standby may be some minutes old. */
  readonly timeline: number;
  /** Time of the server's start, by which one server with two addresses is told from two servers. */
  readonly started: string;
}

/** Product, role and timeline that a PostgreSQL server reports. */
export interface ServerFacts {
  readonly address: string;
  readonly dialect: Dialect;
  readonly isWritable: boolean;
  /** ID of the server's process for the session. The one in the protocol's greeting is invented if it comes from a pooler. */
  readonly pid: number;
  /** Undefined if the server doesn't tell it. */
  readonly history: History | undefined;
}

// A primary's control file gets the new timeline only with the first checkpoint after the promotion.
const selectHistory = `select system_identifier, extract(epoch from pg_postmaster_start_time()), case when pg_is_in_recovery()
    then greatest((pg_control_checkpoint()).timeline_id, (pg_control_recovery()).min_recovery_end_timeline)
    else ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int end
  from pg_control_system()`;
/** Codes with which a hosted service withholds a function: not permitted, not defined, not supported, not available. */
const withheld = ['42501', '42883', '0A000', '55000'];

/** Asks a server about itself, and changes nothing in the session. */
export async function readFacts(session: Session, findDialect = dialectOf): Promise<ServerFacts> {
  const [[[version, readOnly] = []] = []] = await session.run([
    "select version(), current_setting('transaction_read_only')",
  ]);
  const dialect = findDialect(version ?? '');
  const facts = { address: formatAddress(session.host), dialect, isWritable: readOnly === 'off' };
  if (!dialect.isPostgres) return { ...facts, pid: session.announcedPid, history: undefined };
  return { ...facts, pid: await readPid(session), history: await readHistory(session) };
}

/**
 * Refuses a pooler that lends the server's processes for single transactions, because settings, prepared statements and
 * locks would reach other clients. No statement asks for a pooler's mode. But such a pooler lends the process that was
 * used last, which two sessions then share, or it lends them in turn, so that a session's process changes.
 * @throws PostgresSetupError, and errors of the sessions
 */
export async function requireOwnProcess(session: Session, { pid }: ServerFacts, login: Login): Promise<void> {
  if (pid === session.announcedPid) return;
  const other = await Session.open(session.host, login);
  try {
    // Other clients of the pooler can hide both signs in one comparison.
    for (let comparison = 0; comparison < 3; comparison++) {
      if ((await readPid(session)) !== pid || (await readPid(other)) === pid) {
        throw new PostgresSetupError(
          'a pooler shares the connections to the server between its clients, so writes fail; set pool_mode = session, or connect to the server itself',
        );
      }
    }
  } finally {
    other.end('the pooler was checked');
  }
}

async function readPid(session: Session): Promise<number> {
  const [[[pid] = []] = []] = await session.run(['select pg_backend_pid()']);
  return Number(pid);
}

async function readHistory(session: Session): Promise<History | undefined> {
  try {
    const [[[system, started, timeline] = []] = []] = await session.run([selectHistory]);
    return { system: system ?? '', started: started ?? '', timeline: Number(timeline) };
  } catch (error) {
    if (withheld.includes(sqlState(error))) return undefined;
    throw error;
  }
}
