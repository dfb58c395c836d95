import { formatAddress, type HostPort } from '../../base/http/address.ts';
import { mintRequestId } from '../request_id.ts';
import { ConnectionLostError, messageOf, sqlState } from './failures.ts';
import { PendingBatch } from './pending_batch.ts';
import { attemptRound } from './round.ts';
import { readFacts, type ServerFacts } from './server_facts.ts';
import type { Connected } from './servers.ts';
import { Session, type Login } from './session.ts';
import { SharedClock } from './shared_clock.ts';
import { countStandbys } from './standbys.ts';

export type ServerStatus = { readonly address: string } & (
  | { readonly role: 'down'; readonly reason: string }
  | {
      readonly role: 'primary' | 'standby';
      readonly product: string;
      readonly facts: ServerFacts;
      /** Bytes of the write-ahead log that the server has written or applied. Only PostgreSQL has this and the next two. */
      readonly positionBytes?: number;
      readonly sizeBytes?: number;
      readonly maxConnections?: number;
      /** Whether commits wait for standbys that aren't connected. */
      readonly isBlocked?: boolean;
      /** Reasons why writes can be lost or can't succeed, one line each. */
      readonly risks: readonly string[];
      /** What keeps the server from removing deleted rows, one line each. */
      readonly oldSnapshots?: readonly string[];
    }
);

const details = `select case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_lsn() end - '0/0'::pg_lsn,
  pg_total_relation_size(to_regclass('s3d_rows')), current_setting('fsync'), current_setting('synchronous_standby_names'),
  to_json(array(select application_name from pg_stat_replication)), current_setting('max_connections')`;

/** A snapshot is old after this time, or after this many transactions: most users can't see when those of others began. */
const oldSnapshot = { minutes: 10, transactions: 100_000 };
const selectOldSnapshots = `select 'the transaction of process ' || pid from pg_stat_activity
    where usesysid is not null and (datname = current_database() or datname is null)
      and (greatest(age(backend_xmin), age(backend_xid)) >= $1::int
        or coalesce(backend_xmin, backend_xid) is not null and xact_start <= now() - make_interval(mins => $2::int))
  union all select 'the replication slot ' || slot_name from pg_replication_slots where age(xmin) >= $1::int
  union all select 'the prepared transaction ' || gid from pg_prepared_xacts
    where database = current_database() and prepared <= now() - make_interval(mins => $2::int)
  limit 5`;

/** Asks each host of the URL for its state, over a new connection. */
export function serverStatuses(login: Login, old = oldSnapshot): Promise<ServerStatus[]> {
  return Promise.all(login.url.hosts.map((host) => statusOf(host, { login, old })));
}

async function statusOf(
  host: HostPort,
  { login, old }: { readonly login: Login; readonly old: typeof oldSnapshot },
): Promise<ServerStatus> {
  const address = formatAddress(host);
  let session: Session | undefined;
  try {
    session = await Session.open(host, login);
    const facts = await readFacts(session);
    const role = facts.isWritable ? 'primary' : 'standby';
    const status = { address, role, product: facts.dialect.product, facts } as const;
    if (!facts.dialect.isPostgres) return { ...status, risks: [] };
    const [[[position, size, fsync, setting, names, maxConnections] = []] = []] = await session.run([
      details,
    ]);
    const { needed, present } = countStandbys(setting ?? '', JSON.parse(names ?? '[]') as string[]);
    const isAsynchronous = role === 'primary' && login.url.hosts.length > 1 && needed === 0;
    const isBlocked = role === 'primary' && present < needed;
    const missing =
      present === 0
        ? 'no synchronous standby is connected'
        : `only ${present} of ${needed} synchronous standbys are connected`;
    const risks = [
      ...(isBlocked ? [`${missing}, so all writes wait`] : []),
      ...(fsync === 'off' ? ['fsync is off, so a power loss can destroy the metadata'] : []),
      ...(isAsynchronous
        ? ['synchronous_standby_names is empty, so a failover can lose acknowledged writes']
        : []),
    ];
    const oldSnapshots = role === 'primary' ? await findOldSnapshots(session, old) : [];
    return {
      ...status,
      positionBytes: Number(position),
      sizeBytes: Number(size),
      maxConnections: Number(maxConnections),
      isBlocked,
      risks,
      oldSnapshots,
    };
  } catch (error) {
    return { address, role: 'down', reason: messageOf(error) };
  } finally {
    session?.end('the status was read');
  }
}

async function findOldSnapshots(session: Session, old: typeof oldSnapshot): Promise<string[]> {
  try {
    const [holders = []] = await session.run([
      { text: selectOldSnapshots, values: [old.transactions, old.minutes] },
    ]);
    return holders.map(
      ([holder]) =>
        `${holder ?? ''} holds an old snapshot in PostgreSQL, so deleted rows stay and slow down listings; end it unless it is a backup`,
    );
  } catch (error) {
    // An administrator may withhold these views, and the server is up all the same.
    const isForbidden = sqlState(error) === '42501';
    if (isForbidden) return [];
    throw error;
  }
}

/**
 * Commits a round as a gateway does, because no list of checks covers all reasons why writes fail. The round writes only
 * its receipts, which expire.
 * @throws errors of the session
 */
export async function tryWrite(connected: Connected, login: Login): Promise<void> {
  const { session, dialect, pid } = connected;
  const { timeMs } = await new SharedClock().read(session);
  const pending = new PendingBatch({ conditions: [], operations: [] }, mintRequestId(timeMs));
  try {
    await attemptRound(connected, { id: mintRequestId(timeMs), pending: [pending] });
  } catch (cause) {
    if (session.isOpen || !dialect.isPostgres) throw cause;
    // A commit that waits for a standby would keep its process, and a monitor's calls would use up the server's connections.
    const other = await Session.open(session.host, login);
    const text =
      "select pg_terminate_backend(pid) from pg_stat_activity where pid = $1 and wait_event = 'SyncRep'";
    const [ended = []] = await other
      .run([{ text, values: [pid] }])
      .finally(() => other.end('the test write has ended'));
    if (ended.length === 0) throw cause;
    throw new ConnectionLostError('commits wait for a synchronous standby that does not answer', { cause });
  }
}
