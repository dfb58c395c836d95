import { Socket } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { endOfTurn } from '../../../base/async/end_of_turn.ts';
import type { HostPort } from '../../../base/http/address.ts';
import { UndeliverableError } from '../destination.ts';
import { removesKey, type MinioEvent } from '../minio_event.ts';
import { connectMs, type Link, type Publish } from './broker.ts';

interface PostgresqlOptions {
  readonly server: HostPort;
  readonly isTls: boolean;
  readonly database: string;
  /** `TABLE` or `SCHEMA.TABLE`, of letters, digits and underscores. */
  readonly table: string;
  readonly format: keyof typeof columns;
}

/** The tables that MinIO creates. */
const columns = {
  access: 'event_time timestamp with time zone not null, event_data jsonb',
  namespace: 'key varchar primary key, value jsonb',
};
/**
 * SQL states for errors in one row: data exceptions, violated constraints, a value that is too large for an index, an
 * exception that a trigger raises, and a key that comes twice. No event has a null, so a violation of `not null` is the table's fault.
 */
const errorOfRow = /^(?:21000|22|23(?!502)|54000|P0001)/;

/** Connects to PostgreSQL, and creates the table if it is missing. An event is confirmed by the commit of its row. */
export async function connectPostgresql(
  options: PostgresqlOptions,
  { login, signal, lost }: Link,
): Promise<Publish> {
  const { default: pg } = await import('pg');
  signal.throwIfAborted();
  const { server, format } = options;
  const client = new pg.Client({
    ...server,
    database: options.database,
    user: login.username,
    // Without a function, the library would send the password from this host's environment.
    password: () => {
      if (login.password === undefined) throw new Error('the server asks for a password, but none is given');
      return login.password;
    },
    ssl: options.isTls && {
      ...login.tls,
      // For an IP address, the library would have the certificate checked for `localhost`.
      checkServerIdentity: (_name, certificate) => checkServerIdentity(server.host, certificate),
    },
    stream: () => new Socket({ signal }),
    connectionTimeoutMillis: connectMs,
    application_name: 's3d',
    pipeline: true,
  });
  client.on('error', lost);
  client.on('notice', ({ routine, message }) => {
    // The server reports success for a commit whose wait for the standby was cancelled.
    if (routine === 'SyncRepWaitForLSN') lost(new Error(message));
  });
  await client.connect();

  // Names are folded as in SQL without quotes. With quotes, they can also be keywords.
  const table = options.table.toLowerCase().replace(/\w+/g, '"$&"');
  // `if not exists` alone would need the right to create tables.
  const { rowCount } = await client.query('select where to_regclass($1) is not null', [table]);
  if (rowCount === 0) await client.query(`create table if not exists ${table} (${columns[format]})`);
  await client.query(
    "select set_config('synchronous_commit', 'on', false) where current_setting('synchronous_commit') = 'off'",
  );

  return inBatches(async (messages) => {
    try {
      await client.query(statementFor(messages, { table, format }));
    } catch (error) {
      const isRefusal = error instanceof pg.DatabaseError && errorOfRow.test(error.code ?? '');
      throw isRefusal ? new UndeliverableError(error.message) : error;
    }
  });
}

/**
 * Joins the events of one turn into a statement, because a connection waits for the disk at each commit. Removals have
 * their own. If a statement is refused, none of its rows is stored, and each event is sent alone.
 */
function inBatches(write: (messages: readonly MinioEvent[]) => Promise<void>): Publish {
  const gathering = new Map<boolean, { readonly messages: MinioEvent[]; readonly written: Promise<void> }>();
  return async ({ message }) => {
    const batch = gathering.getOrInsertComputed(removesKey(message), (isRemoval) => {
      const messages: MinioEvent[] = [];
      const written = endOfTurn().then(() => {
        gathering.delete(isRemoval);
        return write(messages);
      });
      return { messages, written };
    });
    batch.messages.push(message);
    try {
      await batch.written;
    } catch (error) {
      if (!(error instanceof UndeliverableError) || batch.messages.length === 1) throw error;
      await write([message]);
    }
  };
}

/** @param messages either all or none of them remove their keys */
function statementFor(
  messages: readonly MinioEvent[],
  { table, format }: Pick<PostgresqlOptions, 'table' | 'format'>,
): { text: string; values: string[] } {
  if (format === 'namespace' && messages.every(removesKey)) {
    const text = `delete from ${table} where key in (${messages.map((_, at) => `$${at + 1}`).join()})`;
    return { text, values: messages.map(({ Key }) => storable(Key)) };
  }
  const values = messages.flatMap(({ Key, Records }) => [
    format === 'access' ? Records[0].eventTime : storable(Key),
    JSON.stringify({ Records }, (_name, one: unknown) => (typeof one === 'string' ? storable(one) : one)),
  ]);
  const rows = messages.map((_, at) => `($${2 * at + 1}, $${2 * at + 2})`).join();
  const text =
    format === 'access'
      ? `insert into ${table} (event_time, event_data) values ${rows}`
      : `insert into ${table} (key, value) values ${rows} on conflict (key) do update set value = excluded.value`;
  return { text, values };
}

/** Replaces the characters that PostgreSQL can't store. Otherwise one object's event would be refused for ever. */
function storable(text: string): string {
  return text.toWellFormed().replaceAll('\0', '\uFFFD');
}
