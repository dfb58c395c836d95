import { Socket } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import type { HostPort } from '../../../base/http/address.ts';
import { removesKey, type MinioEvent } from '../minio_event.ts';
import { connectMs, RefusedError, type Link, type Publish } from './broker.ts';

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
/** Classes of SQL states for errors in one row: data exceptions, and violations of constraints. */
const errorOfRow = /^2[23]/;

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

  return async ({ message }) => {
    try {
      await client.query(statementFor(message, { table, format }));
    } catch (error) {
      const isRefusal = error instanceof pg.DatabaseError && errorOfRow.test(error.code ?? '');
      throw isRefusal ? new RefusedError(error.message) : error;
    }
  };
}

function statementFor(
  message: MinioEvent,
  { table, format }: Pick<PostgresqlOptions, 'table' | 'format'>,
): { text: string; values: string[] } {
  const { Records } = message;
  const value = JSON.stringify({ Records }, (_name, one: unknown) =>
    typeof one === 'string' ? storable(one) : one,
  );
  if (format === 'access') {
    const text = `insert into ${table} (event_time, event_data) values ($1, $2)`;
    return { text, values: [Records[0].eventTime, value] };
  }
  const key = storable(message.Key);
  if (removesKey(message)) return { text: `delete from ${table} where key = $1`, values: [key] };
  const text = `insert into ${table} (key, value) values ($1, $2) on conflict (key) do update set value = excluded.value`;
  return { text, values: [key, value] };
}

/** Replaces the characters that PostgreSQL can't store. Otherwise one object's event would be refused for ever. */
function storable(text: string): string {
  return text.toWellFormed().replaceAll('\0', '\uFFFD');
}
