import { expect, test } from 'vitest';
import { PostgresServer } from '../../harness/postgres_server.ts';
import { brokerTests, password, type EventRecord } from './scenario.ts';

const { broker, send } = brokerTests(
  async (folder) => {
    const server = await PostgresServer.create({
      // With the last two, a kill would lose acknowledged rows, unless s3d asks for more.
      settings: [
        'ssl = on',
        "ssl_ca_file = 'ca.pem'",
        'synchronous_commit = off',
        "wal_writer_delay = '10s'",
      ],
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
      create table events (arrival serial, event_time timestamptz, event_data jsonb); reset role; checkpoint`);
    return {
      secure: { type: 'postgresql', url: `postgres://127.0.0.1:${server.port}`, database, table: 'events' },
      plain: { sslmode: 'disable' },
      refusal: /password authentication failed/,
      sql,
      start: () => server.start(),
      kill: () => server.kill(),
      remove: () => server.remove(),
      received: async () =>
        (await sql("select event_data->'Records'->0 from events order by arrival")).flat() as EventRecord[],
    };
  },
  { nodes: 3, rs: { data: 2, parity: 1 }, databases: 'postgres' },
);

test("missing tables are created, and have MinIO's columns and rows", async () => {
  const { sql } = broker();
  for (const keys of [{ table: 'Order' }, { table: 'public.objects', format: 'namespace' }]) {
    for (const key of ['a b', 'a b', 'nul\0', 'gone']) await send(keys, { key });
    await send(keys, { key: 'gone', event: 'ObjectRemoved:Delete' });
  }
  const value = { Records: [{ eventName: 's3:ObjectCreated:Put', s3: { object: { key: 'a+b' } } }] };
  const rows = await sql('select event_time, event_data from "order"');
  expect(rows).toHaveLength(5);
  expect(rows[0]).toMatchObject([new Date(0), value]);
  expect(await sql('select key, value from objects order by key')).toMatchObject([
    ['photos/a b', value],
    ['photos/nul\uFFFD', {}],
  ]);
  await expect(send({ table: 'objects' })).rejects.toThrow('column "event_time"');
});
