import { PostgresServer } from '../../../harness/postgres_server.ts';
import type { BrokerFolder } from '../certificates.ts';
import { password, type EventRecord, type ServerOptions } from './broker.ts';

/** Starts PostgreSQL, with a table for events. */
export async function preparePostgresql(folder: BrokerFolder, { maxMessageBytes, reach }: ServerOptions) {
  const server = await PostgresServer.create({
    // With the last two, a kill would lose acknowledged rows, unless s3d asks for more.
    settings: ['ssl = on', "ssl_ca_file = 'ca.pem'", 'synchronous_commit = off', "wal_writer_delay = '10s'"],
    files: {
      'server.crt': await folder.read('server.pem'),
      'server.key': await folder.read('server.key'),
      'ca.pem': await folder.read('ca.pem'),
      'pg_hba.conf': `local all all trust
          hostssl all all all scram-sha-256 clientcert=verify-full
          hostnossl all all all scram-sha-256\n`,
    },
  });
  const { name: database } = await server.createDatabase();
  const sql = (text: string): Promise<unknown[][]> => server.sql(text, database);
  await sql(`alter user s3d password '${password}'; set role s3d;
      create table events (arrival serial, event_time timestamptz, event_data jsonb,
        constraint small check (length(event_data::text) <= ${maxMessageBytes})); reset role; checkpoint`);
  return {
    secure: { type: 'postgresql', url: `postgres://127.0.0.1:${server.port}`, database, table: 'events' },
    plain: { url: `postgres://127.0.0.1:${await reach(server.port)}`, sslmode: 'disable' },
    refusal: /password authentication failed/,
    tooLarge: /violates check constraint/,
    sql,
    start: () => server.start(),
    kill: () => server.kill(),
    remove: () => server.remove(),
    received: async () =>
      (await sql("select event_data->'Records'->0 from events order by arrival")).flat() as EventRecord[],
  };
}
