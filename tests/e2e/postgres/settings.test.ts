import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { UnknownOutcomeError } from '../../../s3db/errors.ts';
import { serverStatuses } from '../../../s3db/postgres/status.ts';
import { parsePostgresUrl } from '../../../s3db/postgres/url.ts';
import { PostgresServer } from '../../harness/postgres_server.ts';
import { throughPgBouncer } from './pgbouncer.ts';
import { creation, openDatabase, patience, statusOf } from './support.ts';

const server = await PostgresServer.create();
afterAll(() => server.remove());
const { url, name } = await server.createDatabase();
await (await openDatabase(url)).close();
// Notes the settings with which each table was last written.
await server.sql(
  `create table seen (name text primary key, durability text, isolation text); grant all on seen to s3d;
  create function note() returns trigger language plpgsql as $$ begin
    insert into public.seen values (tg_table_name, current_setting('synchronous_commit'), current_setting('transaction_isolation'))
      on conflict (name) do update set durability = excluded.durability, isolation = excluded.isolation;
    return null; end $$;
  create trigger note after insert on s3d_rows for each row execute function note();
  create trigger note after update on s3d_store for each row execute function note()`,
  name,
);
const seen = async (table: string) =>
  (await server.sql(`select durability, isolation from seen where name = '${table}'`, name))[0];
const waiting = () => server.sql("select pid from pg_stat_activity where wait_event = 'SyncRep'");
let rows = 0;
const newRow = () => creation(String(rows++));

/** Opens the database, and the connection with which it writes. */
async function open(hosts = url) {
  const database = await openDatabase(hosts, { waitMs: 0 });
  onTestFinished(() => database.close());
  await database.batch(newRow());
  return database;
}

async function reload(setting: string, value: string): Promise<void> {
  onTestFinished(() => server.reload(setting));
  await server.reload(setting, value);
}

const inSessionMode = () => throughPgBouncer(server, url, ['pool_mode = session']);

describe("a reload of the server's config", () => {
  test.each([
    ['directly', async () => url],
    ['behind PgBouncer', inSessionMode],
  ])('can only strengthen synchronous_commit, %s', async (_, route) => {
    const database = await open(await route());
    for (const value of ['off', 'remote_apply', 'local', 'remote_write']) {
      await reload('synchronous_commit', value);
      await database.batch(newRow());
      expect((await seen('s3d_rows'))?.[0]).toBe(value === 'remote_apply' ? value : 'on');
    }
  });

  test('does not change the writes outside rounds', async () => {
    await open();
    await reload('synchronous_commit', 'off');
    await reload('default_transaction_isolation', 'serializable');
    await server.sql('delete from seen', name);
    await expect.poll(() => seen('s3d_store'), patience).toEqual(['on', 'read committed']);
  });

  test('does not hide the tables from open sessions', async () => {
    const database = await open();
    await reload('search_path', 'other');
    await expect(database.batch(newRow())).resolves.toBeDefined();
  });

  test('does not hide that a commit stopped waiting for its standby', async () => {
    const database = await open();
    await reload('client_min_messages', 'error');
    await reload('synchronous_standby_names', 'gone');
    const stop = new AbortController();
    const outcome = database.batch(newRow(), { signal: stop.signal }).catch((error: unknown) => error);
    const round = "from pg_stat_activity where wait_event = 'SyncRep' and query = 'commit'";
    await expect.poll(() => server.sql(`select ${round}`), patience).toHaveLength(1);
    const [[pid] = []] = await server.sql(`select pid, pg_cancel_backend(pid) ${round}`);
    // Either the batch is acknowledged, or its commit is repeated in a new session.
    const repeated = expect
      .poll(() => server.sql(`select ${round} and pid <> ${String(pid)}`), patience)
      .toHaveLength(1);
    await Promise.race([outcome, repeated]);
    stop.abort();
    expect(await outcome).toBeInstanceOf(UnknownOutcomeError);
  });
});

describe('behind PgBouncer', () => {
  test.each([
    ['pool_mode = transaction'],
    ['pool_mode = transaction', 'server_round_robin = 1', 'min_pool_size = 2'],
    ['pool_mode = statement'],
  ])('a start and `db status` refuse shared connections (%#)', async (...settings) => {
    const pooled = await throughPgBouncer(server, url, settings);
    expect(await statusOf(pooled)).toMatchObject({
      healthy: false,
      problems: [expect.stringContaining('set pool_mode = session')],
    });
    await expect(open(pooled)).rejects.toThrow('set pool_mode = session');
  });

  test('session mode is healthy, and commits that wait for a standby do not pile up', async () => {
    const pooled = await inSessionMode();
    expect(await statusOf(pooled)).toMatchObject({ healthy: true });
    const database = await open(pooled);
    await reload('synchronous_standby_names', 'gone');
    const write = () => database.batch(newRow(), { deadlineMs: 500 }).catch(String);
    await expect
      .poll(write, patience)
      .toEqual(expect.stringContaining('commits wait for a synchronous standby'));
    expect((await waiting()).length).toBeLessThanOrEqual(3);
  });
});

describe('`db status`', () => {
  test('fails if the synchronous standby is gone or silent, although a replica is connected', async () => {
    const replica = await PostgresServer.create({
      standbyOf: server,
      settings: ["cluster_name = 'replica'"],
    });
    onTestFinished(() => replica.remove());
    await reload('synchronous_standby_names', 'replica');
    await expect
      .poll(() => server.sql('select sync_state from pg_stat_replication'), patience)
      .toEqual([['sync']]);
    expect(await statusOf(url)).toMatchObject({ healthy: true });

    const expectProblem = async (text: string) => {
      expect(await statusOf(url)).toMatchObject({
        healthy: false,
        problems: [expect.stringContaining(text)],
      });
      await expect.poll(waiting, patience).toEqual([]);
    };
    await reload('synchronous_standby_names', 'gone');
    await expectProblem('no synchronous standby is connected');
    await reload('synchronous_standby_names', 'ANY 2 (replica, gone)');
    await expectProblem('only 1 of 2 synchronous standbys');
    await reload('synchronous_standby_names', 'replica');
    replica.signal('SIGSTOP');
    await expectProblem('a test write failed: commits wait for a synchronous standby');
  });

  test('fails with the reason for which the server refuses a write', async () => {
    await server.sql('alter table s3d_rows add constraint refusal check (false) not valid', name);
    onTestFinished(async () => {
      await server.sql('alter table s3d_rows drop constraint refusal', name);
    });
    expect(await statusOf(url)).toMatchObject({
      healthy: false,
      problems: [expect.stringMatching(/^a test write failed: .*"refusal"/)],
    });
  });
});

test("names another user's transaction whose snapshot keeps deleted rows", async () => {
  const database = await open();
  const oldSnapshots = async (old?: { minutes: number; transactions: number }) => {
    const [status] = await serverStatuses({ url: parsePostgresUrl(url) }, old);
    return status?.role === 'primary' ? status.oldSnapshots : status;
  };
  const soon = { minutes: 10, transactions: 20 };
  const reader = await server.connect(name);
  onTestFinished(() => reader.end());
  await reader.query('begin isolation level repeatable read');
  const {
    rows: [own],
  } = await reader.query<{ pid: number }>('select pg_backend_pid() as pid');
  for (let i = 0; i < soon.transactions; i++) await database.batch(newRow());
  expect(await oldSnapshots()).toEqual([]);
  expect(await oldSnapshots(soon)).toEqual([
    expect.stringContaining(`process ${own?.pid} holds an old snapshot`),
  ]);
  await reader.query('commit');
  expect(await oldSnapshots(soon)).toEqual([]);
});
