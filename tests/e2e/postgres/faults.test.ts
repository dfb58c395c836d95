import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { Database } from '../../../s3db/database.ts';
import { StorageFullError, UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';
import type { PostgresOptions } from '../../../s3db/postgres/postgres_database.ts';
import { Servers } from '../../../s3db/postgres/servers.ts';
import { tickMs } from '../../../s3db/postgres/shared_clock.ts';
import { parsePostgresUrl } from '../../../s3db/postgres/url.ts';
import { confirmTime } from '../../../s3db/time/confirmed_time.ts';
import { PostgresServer } from '../../harness/postgres_server.ts';
import { creation, isolations, openDatabase, patience } from './support.ts';

// s3d must not inherit this setting, with which a kill loses commits.
const server = await PostgresServer.create({ settings: ['synchronous_commit = off'] });
afterAll(() => server.remove());
const deadline = { deadlineMs: 120_000 };

async function open(url: string, options: Partial<PostgresOptions> = {}) {
  const database = await openDatabase(url, options);
  onTestFinished(() => database.close());
  return database;
}

/**
 * Counts up eight rows before, during and after each fault. Each step has the last value as its condition, so it fails if
 * an acknowledged one was lost, or if it is applied twice.
 */
async function countThrough(database: Database, faults: readonly (() => Promise<unknown>)[]): Promise<void> {
  const done = new AbortController();
  let steps = 0;
  const counting = Array.from({ length: 8 }, async (_, counter) => {
    const row = { table: 'objects', key: Buffer.from(`counter ${counter}`) };
    await database.batch(creation(`counter ${counter}`, Buffer.from('0')), deadline);
    for (let count = 0; !done.signal.aborted; count++, steps++) {
      const [equals, value] = [Buffer.from(String(count)), Buffer.from(String(count + 1))];
      await database.batch(
        { conditions: [{ ...row, equals }], operations: [{ type: 'put', ...row, value }] },
        deadline,
      );
      expect(await database.get(row.table, row.key, deadline)).toEqual(new Uint8Array(value));
    }
  });
  const disturbing = (async () => {
    for (const fault of [...faults, async () => done.abort()]) {
      await expect.poll(() => steps, patience).toBeGreaterThan(steps + 100);
      await fault();
    }
  })();
  await Promise.all([...counting, disturbing]).finally(() => done.abort());
}

/** Starts a proxy that asks at each commit whether to lose it, to lose its answer, or to deliver it after the next attempt began. */
async function throughProxy(
  url: string,
  choose: () => 'commit' | 'answer' | 'late' | undefined,
): Promise<string> {
  const late: (() => void)[] = [];
  const proxy = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ port: server.port, host: server.host, noDelay: true });
    for (const socket of [client, upstream]) socket.on('error', () => client.destroy());
    upstream.pipe(client);
    client.on('end', () => upstream.end());
    client.on('data', (data: Buffer) => {
      const loss = data.includes('upsert') && data.includes('commit\0') ? choose() : undefined;
      if (loss === undefined) upstream.write(data);
      else client.destroy();
      if (data.includes('begin')) late.shift()?.();
      if (loss === 'commit') upstream.destroy();
      if (loss === 'answer') upstream.end(data);
      if (loss === 'late') late.push(() => upstream.end(data));
    });
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  return url.replace(`:${server.port}`, `:${(proxy.address() as AddressInfo).port}`);
}

test('kill -9 of the server under load loses nothing and repeats nothing', async () => {
  const restart = () => server.kill().then(() => server.start());
  await countThrough(await open((await server.createDatabase()).url), [restart, restart]);
});

test.each(isolations)(
  'with $name, connections that break at the commit apply each batch once',
  async ({ dialectOf }) => {
    let commits = 0;
    const url = await throughProxy(
      (await server.createDatabase()).url,
      () => (['commit', undefined, 'answer', 'answer', undefined, 'late', undefined] as const)[commits++ % 7],
    );
    await countThrough(await open(url, { dialectOf }), []);
    expect(commits).toBeGreaterThan(14);
  },
);

test('a caller that stops waiting learns whether its batch may have been applied', async () => {
  const { url, name } = await server.createDatabase();
  const database = await open(url);
  const blocker = await server.connect(name);
  await blocker.query('begin; lock table s3d_rows');
  const cancel = new AbortController();
  const cancelled = database.batch(creation('cancelled'), { signal: cancel.signal });
  const patient = database.batch(creation('patient'), deadline);
  await expect(database.batch(creation('late'), { deadlineMs: 200 })).rejects.toThrow(UnavailableError);
  cancel.abort(new Error('no longer needed'));
  await expect(cancelled).rejects.toThrow('no longer needed');
  await blocker.end();
  await patient;
  const { items } = await database.scan({ table: 'objects', prefix: Buffer.of(), limit: 10 });
  expect(items.map(({ key }) => Buffer.from(key).toString())).toEqual(['patient']);

  const atCommit = new AbortController();
  const cut = await open(await throughProxy(url, () => (atCommit.abort(), 'answer')));
  await expect(cut.batch(creation('unknown'), { signal: atCommit.signal })).rejects.toThrow(
    UnknownOutcomeError,
  );
});

test.each(['40001', '40003', '40P01', '57P01'])('a commit that fails with %s is repeated', async (code) => {
  const { url, name } = await server.createDatabase();
  const database = await open(url);
  await server.sql(
    `create sequence calls; grant all on calls to s3d;
    create function fail() returns trigger language plpgsql as $$ begin
      if nextval('calls') < 3 then raise sqlstate '${code}'; end if; return null; end $$;
    create constraint trigger fail after insert on s3d_rows initially deferred for each row execute function fail()`,
    name,
  );
  await database.batch(creation('a'), deadline);
  expect(await database.get('objects', Buffer.from('a'))).toBeDefined();
});

test('gateways follow a failover to a synchronous standby', async () => {
  const primary = await PostgresServer.create();
  onTestFinished(() => primary.remove());
  const { url } = await primary.createDatabase();
  const standby = await PostgresServer.create({ standbyOf: primary });
  onTestFinished(() => standby.remove());
  await primary.reload('synchronous_standby_names', '*');
  await expect
    .poll(() => primary.sql('select sync_state from pg_stat_replication'), patience)
    .toEqual([['sync']]);
  const database = await open(url.replace('@', `@${standby.host}:${standby.port},`));
  await countThrough(database, [() => primary.kill().then(() => standby.sql('select pg_promote()'))]);
});

test('a lost synchronous standby is reported, and waiting commits do not pile up', async () => {
  const { url } = await server.createDatabase();
  const database = await open(url);
  const requireStandby = (name: string) => server.reload('synchronous_standby_names', name);
  await requireStandby('gone');
  onTestFinished(() => requireStandby(''));
  let writes = 0;
  const write = () => database.batch(creation(String(writes++)), { deadlineMs: 500 }).catch(String);
  await expect
    .poll(write, patience)
    .toEqual(expect.stringContaining('commits wait for a synchronous standby'));
  await expect.poll(() => database.isFailing, patience).toBe(true);
  expect(
    (await server.sql("select from pg_stat_activity where wait_event = 'SyncRep'")).length,
  ).toBeLessThanOrEqual(3);
  await requireStandby('');
  await database.batch(creation('afterwards'), deadline);
});

test.each(isolations)('with $name, no gateway writes during a restore', async ({ dialectOf }) => {
  const { url, name } = await server.createDatabase();
  const database = await open(url, { dialectOf });
  await database.batch(creation('before'));
  const servers = new Servers({
    url: parsePostgresUrl(url),
    clusterId: 'ours',
    logger: quietLogger,
    mayCreate: false,
    isRestore: true,
    dialectOf,
  });
  onTestFinished(() => servers.close());
  const both = async () => {
    await servers.connection()();
    await server.sql('update s3d_store set restoring = true', name);
    await database.batch(creation('during'));
  };
  await expect(both()).rejects.toThrow(/stop all nodes first|a restore/);
});

test('a full disk refuses writes by name, and keeps what was stored', async () => {
  const disk = join(server.directory, 'small');
  await mkdir(disk);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=12m', 's3d-test', disk]);
  await server.own(disk);
  await server.sql(`create tablespace small location '${disk}'`);
  const { url, name } = await server.createDatabase('owner s3d tablespace small');
  onTestFinished(async () => {
    await server.sql(`drop database ${name} with (force)`);
    await server.sql('drop tablespace small');
    execFileSync('umount', ['-l', disk]);
  });
  const database = await open(url);
  const value = randomBytes(200_000);
  let stored = 0;
  const filling = (async () => {
    for (; stored < 100; stored++) await database.batch(creation(String(stored), value));
  })();
  await expect(filling).rejects.toThrow(StorageFullError);
  await expect(filling).rejects.toThrow('No space left on device');
  expect(database.isDiskFull).toBe(true);
  for (let n = 0; n < stored; n++)
    expect(value.equals((await database.get('objects', Buffer.from(String(n)))) ?? Buffer.of())).toBe(true);
  await database.batch({
    conditions: [],
    operations: [{ type: 'delete', table: 'objects', key: Buffer.from('0') }],
  });
  execFileSync('mount', ['-o', 'remount,size=32m', disk]);
  await database.batch(creation(String(stored), value));
});

test('a row that was changed behind the back of s3d is not returned', async () => {
  const { url, name } = await server.createDatabase();
  const database = await open(url);
  await database.batch(creation('a'));
  await server.sql("update s3d_rows set value = value || 'x'::bytea", name);
  await expect(database.get('objects', Buffer.from('a'))).rejects.toThrow('fails its checksum');
});

test("the store's time ignores a jump of the server's clock, and old receipts are deleted", async () => {
  const { url, name } = await server.createDatabase();
  const first = await openDatabase(url);
  await first.batch(creation('a'));
  await first.close();
  const dayMs = 86_400_000;
  await server.sql(`update s3d_store set wall_ms = wall_ms - ${dayMs}, time_ms = time_ms - ${dayMs}`, name);
  const second = await open(url);
  expect(first.timeMs() - second.timeMs()).toBeGreaterThan(dayMs - 10_000);
  expect(await server.sql('select count(*) from s3d_rows', name)).toEqual([['2']]);
  await server.sql(`update s3d_store set time_ms = time_ms + ${2 * dayMs}, wall_ms = 0`, name);
  await expect.poll(() => server.sql('select count(*) from s3d_rows', name), patience).toEqual([['1']]);
});

test('a process that starts just after the time was confirmed keeps the receipts of batches under way', async () => {
  const { url, name } = await server.createDatabase();
  const storedMs = async () => Number((await server.sql('select time_ms from s3d_store', name))[0]?.[0]);
  const first = await openDatabase(url);
  const timeMs = first.timeMs() + 86_400_000;
  await first.batch({ conditions: [], operations: [confirmTime(timeMs)] });
  await expect.poll(storedMs, patience).toBeGreaterThanOrEqual(timeMs);
  await first.close();
  await open(url);
  // Each round of the upkeep stores the time, and then deletes receipts.
  const beganMs = await storedMs();
  await expect.poll(storedMs, patience).toBeGreaterThan(beganMs + 2 * tickMs);
  expect(await server.sql('select count(*) from s3d_rows', name)).toEqual([['2']]);
});
