import { encodeBackup, type BackupRow } from '../../s3db/state/backup_file.ts';
import { startsWith } from '../../s3db/key_bytes.ts';
import { decodeCounter } from '../../s3db/locks/lock_rows.ts';
import { encodeKey, openValue, tablePrefix } from '../../s3db/tables/level_tables.ts';
import { stateKey } from '../state/keys.ts';
import type { LocalState } from './local_state.ts';
import { storedTimeKey } from './stored_clock.ts';
import { isContentKey } from '../engine/rows/row_keys.ts';
import { formerFilesRow, isFileLocator, isMigrating } from '../distributed/former_files.ts';
import { decodeContent } from '../engine/rows/content_row.ts';

/** The two databases of a store. */
export interface LocalDatabases {
  /** `state/`, with buckets and objects. */
  readonly state: LocalState;
  /** `users/` */
  readonly users: LocalState;
}

const clockPrefix = tablePrefix(storedTimeKey.table);
/** The archive keeps its position in such a table, and s3db restores none of them. */
const reservedPrefix = Buffer.from('s3db-');
const countersPrefix = encodeKey('state', stateKey('lock:token:'));

const prefixesOfUsers = [
  tablePrefix('users'),
  ...[
    stateKey('declared-key:'),
    stateKey('history/capacity/'),
    stateKey('history/gateway/'),
    stateKey('history/traffic/'),
    stateKey('lock:name:'),
    stateKey('lock:token:'),
    stateKey('migration:disks:users'),
    stateKey('rate-limits'),
    stateKey('rate-use/'),
    stateKey('site:entry:', 'identities/'),
    stateKey('site:keys'),
    stateKey('site:ledger:', 'identities'),
  ].map((key) => encodeKey('state', key)),
];

/** Returns the database that a row of a backup belongs to. Both have a table `state`, with different keys. */
export function databaseOf(levelKey: Uint8Array): keyof LocalDatabases {
  return prefixesOfUsers.some((prefix) => startsWith(levelKey, prefix)) ? 'users' : 'state';
}

/**
 * Yields a backup in the format of s3db, with the rows of both databases as they are at the first read. It has the
 * tables and keys of a distributed store, so s3db can restore it. Read it to its end or return from it, because
 * LevelDB keeps the files of that moment until then.
 * @throws ValueDamagedError, UnavailableError
 */
export async function* localBackup(
  databases: LocalDatabases,
  { clusterId, nowMs }: { readonly clusterId: string; readonly nowMs: number },
): AsyncGenerator<Uint8Array> {
  const logTime = new Date(databases.state.timeMs()).toISOString();
  const head = { cluster: clusterId, index: 0, term: 0, logTime, created: new Date(nowMs).toISOString() };
  yield* fromSnapshots(databases, (rows) => encodeBackup(head, rows));
}

/** Yields the rows of such a backup. */
export function localRows(databases: LocalDatabases): AsyncGenerator<BackupRow> {
  return fromSnapshots(databases, (rows) => rows);
}

async function* fromSnapshots<T>(
  { state, users }: LocalDatabases,
  use: (rows: AsyncIterable<BackupRow>) => AsyncIterable<T>,
): AsyncGenerator<T> {
  const ofState = state.snapshot();
  try {
    const ofUsers = users.snapshot();
    try {
      yield* use(withFilesRow(merged({ state: checked(ofState), users: checked(ofUsers) })));
    } finally {
      await ofUsers.close();
    }
  } finally {
    await ofState.close();
  }
}

async function* checked(rows: AsyncIterable<BackupRow>): AsyncGenerator<BackupRow, undefined> {
  for await (const [key, stored] of rows)
    if (!startsWith(key, clockPrefix) && !startsWith(key, reservedPrefix))
      yield [key, openValue(key, stored)];
}

/** Adds the row by which a distributed store knows that objects are files, if one may be. The tables that tell sort before it. */
async function* withFilesRow(rows: AsyncIterable<BackupRow>): AsyncGenerator<BackupRow> {
  const rowKey = encodeKey('state', formerFilesRow.key);
  const [buckets, objects] = [tablePrefix('buckets'), tablePrefix('objects')];
  const row: BackupRow = [rowKey, formerFilesRow.encode({})];
  let isDue = false;
  for await (const [key, value] of rows) {
    isDue ||= startsWith(key, buckets) && isMigrating(value);
    if (!isDue && startsWith(key, objects) && isContentKey(key.subarray(objects.length))) {
      const { locator } = decodeContent(value);
      isDue = locator !== undefined && isFileLocator(locator);
    }
    const order = Buffer.compare(key, rowKey);
    if (isDue && order >= 0) {
      yield row;
      isDue = false;
    }
    // A store that was recovered from a backup has the row of that time.
    if (order !== 0) yield [key, value];
  }
  if (isDue) yield row;
}

/** Yields the rows of both databases in the order of their keys. */
async function* merged(
  rows: Record<keyof LocalDatabases, AsyncIterator<BackupRow, undefined>>,
): AsyncGenerator<BackupRow> {
  let { value: state } = await rows.state.next();
  let { value: users } = await rows.users.next();
  for (;;) {
    const order = state === undefined ? 1 : users === undefined ? -1 : Buffer.compare(state[0], users[0]);
    const row = order === 0 && state && users ? chosen({ state, users }) : order < 0 ? state : users;
    if (row === undefined) return;
    yield row;
    if (order <= 0) state = (await rows.state.next()).value;
    if (order >= 0) users = (await rows.users.next()).value;
  }
}

/**
 * Returns one of two rows with the same key. A program that has used the folder as a library keeps its locks in
 * `state/`, and a fencing token must never be given twice.
 */
function chosen(rows: Record<keyof LocalDatabases, BackupRow>): BackupRow {
  const { state, users } = rows;
  if (!startsWith(state[0], countersPrefix)) return rows[databaseOf(state[0])];
  return decodeCounter(state[1]) > decodeCounter(users[1]) ? state : users;
}
