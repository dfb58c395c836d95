import { firstTimeMs } from '../../base/time/steady_clock.ts';
import type { Dialect } from './dialect.ts';
import { ConnectionLostError, PostgresSetupError, sqlState } from './failures.ts';
import { schemaLock, useLock } from './locks.ts';
import type { Session } from './session.ts';

/** Entry N takes the tables from format N to N + 1. FORMAT.md describes the last one. */
const migrations: readonly ((dialect: Dialect) => readonly string[])[] = [({ createRows }) => [createRows]];

const createStore = `create table if not exists s3d_store (id int primary key, format int not null, cluster_id text not null,
  restoring boolean not null, time_ms bigint not null, wall_ms bigint not null)`;
const migrationMs = 60_000;

/** The cluster that uses a database, and what it may do with it. */
export interface Claim {
  readonly clusterId: string;
  /** Whether missing tables are created, and older ones migrated. */
  readonly mayCreate: boolean;
  /** Whether a database with an unfinished restore is accepted. */
  readonly isRestore?: boolean;
}

interface Store {
  readonly format: number;
  readonly clusterId: string;
  readonly isRestoring: boolean;
}

/**
 * Makes sure that the database has the tables of this cluster, in this version's format, and that they can be changed.
 * @throws PostgresSetupError, and errors of the session
 */
export async function claimDatabase(
  session: Session,
  claim: Claim & { readonly dialect: Dialect },
): Promise<void> {
  if (claim.dialect.hasLocks) await excludeRestore(session, claim.isRestore === true);
  let store = await readStore(session);
  const isOlder =
    store === undefined || (store.clusterId === claim.clusterId && store.format < migrations.length);
  if (isOlder && claim.mayCreate) {
    await migrate(session, claim);
    store = await readStore(session);
  }
  const problem = problemOf(store, claim);
  if (problem !== undefined) throw new PostgresSetupError(problem);
  await session.run([
    'insert into s3d_rows select * from s3d_rows where false',
    'update s3d_rows set value = value where false',
    'delete from s3d_rows where false',
    'update s3d_store set time_ms = 0 where false',
  ]);
}

async function excludeRestore(session: Session, isRestore: boolean): Promise<void> {
  const [[[isFree] = []] = []] = await session.run([useLock(isRestore)]);
  if (isFree === 't') return;
  throw new PostgresSetupError(
    isRestore
      ? 'the database is in use; stop all nodes first'
      : 'a restore or copy into the database is running',
  );
}

function problemOf(store: Store | undefined, claim: Claim): string | undefined {
  if (store === undefined) return 'the database has no tables of s3d';
  if (store.clusterId !== claim.clusterId) {
    return `the database belongs to cluster ${store.clusterId}, but the cluster secret here is that of ${claim.clusterId}; each cluster needs a database of its own`;
  }
  if (store.format !== migrations.length)
    return `the tables have format ${store.format}, but this version of s3d uses format ${migrations.length}`;
  if (store.isRestoring && claim.isRestore !== true)
    return 'a restore or copy into the database has not finished; run it again';
  return undefined;
}

async function readStore(session: Session): Promise<Store | undefined> {
  try {
    const [[row] = []] = await session.run([
      'select format, cluster_id, restoring from s3d_store where id = 1',
    ]);
    return row && { format: Number(row[0]), clusterId: row[1] ?? '', isRestoring: row[2] === 't' };
  } catch (error) {
    const isMissingTable = sqlState(error) === '42P01';
    if (isMissingTable) return undefined;
    throw error;
  }
}

/** Each step can be repeated, because distributed databases don't change their schema in transactions. */
async function migrate(
  session: Session,
  { dialect, clusterId }: Claim & { readonly dialect: Dialect },
): Promise<void> {
  const insert = {
    text: 'insert into s3d_store values (1, 0, $1, false, $2, $2) on conflict do nothing',
    values: [clusterId, firstTimeMs(Date.now())],
  };
  try {
    await session.run(
      [
        ...(dialect.hasLocks ? ['begin isolation level read committed', schemaLock] : []),
        createStore,
        insert,
      ],
      migrationMs,
    );
    const { format = 0 } = (await readStore(session)) ?? {};
    for (const statement of migrations.slice(format).flatMap((migration) => migration(dialect))) {
      await session.run([statement], migrationMs);
    }
    await session.run([
      `update s3d_store set format = greatest(format, ${migrations.length})`,
      ...(dialect.hasLocks ? ['commit'] : []),
    ]);
  } catch (error) {
    const isDuplicate = ['23505', '42P07', '42710'].includes(sqlState(error));
    throw isDuplicate
      ? new ConnectionLostError('another process is creating the tables', { cause: error })
      : error;
  }
}
