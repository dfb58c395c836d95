import { expect, test } from 'vitest';
import { brokerTests } from './scenario.ts';
import { preparePostgresql } from './servers/postgresql.ts';

const { broker, send } = brokerTests(preparePostgresql, {
  nodes: 3,
  rs: { data: 2, parity: 1 },
  databases: 'postgres',
});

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
