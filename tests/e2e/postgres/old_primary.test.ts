import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { Database } from '../../../s3db/database.ts';
import type { PostgresOptions } from '../../../s3db/postgres/postgres_database.ts';
import { PostgresServer } from '../../harness/postgres_server.ts';
import { creation, openDatabase, patience, statusOf } from './support.ts';

// All tests begin after a failover: both servers are writable, and only the promoted one has the row `acknowledged`.
const old = await PostgresServer.create();
afterAll(() => old.remove());
const { url, name } = await old.createDatabase();
await (await openDatabase(url)).close();
const promoted = await PostgresServer.create({ standbyOf: old });
afterAll(() => promoted.remove());
await promoted.sql('select pg_promote()');
const urlOf = (...servers: readonly { readonly host: string; readonly port: number }[]): string =>
  url.replace(/@[^/]+/, `@${servers.map(({ host, port }) => `${host}:${port}`).join()}`);
const both = urlOf(old, promoted);
const writer = await openDatabase(urlOf(promoted));
await writer.batch(creation('acknowledged'));
await writer.close();

const hasRow = async (database: Database, deadlineMs = 60_000) =>
  (await database.get('objects', Buffer.from('acknowledged'), { deadlineMs })) !== undefined;
const endSessions = (server: PostgresServer) =>
  server.sql(`select pg_terminate_backend(pid, 60000) from pg_stat_activity where datname = '${name}'`);
const allow = (server: PostgresServer, isAllowed: boolean) =>
  server.sql(`alter database ${name} allow_connections ${isAllowed}`);
afterEach(() => allow(promoted, true));

async function open(...[hosts, options]: Parameters<typeof openDatabase>) {
  const database = await openDatabase(hosts, { waitMs: 0, reviewMs: 3_600_000, ...options });
  onTestFinished(() => database.close());
  return database;
}

test.each([
  ['first', both],
  ['last', urlOf(promoted, old)],
])('a start takes the later timeline if the old primary is the %s host', async (_, hosts) => {
  const warn = vi.fn();
  expect(await hasRow(await open(hosts, { logger: { ...quietLogger, warn } }))).toBe(true);
  expect(warn).toHaveBeenCalledWith(
    { server: `${old.host}:${old.port}` },
    expect.stringContaining('from before a failover'),
  );
});

async function openOnOldPrimary(options: Partial<PostgresOptions> = {}) {
  await allow(promoted, false);
  const database = await open(both, options);
  expect(await hasRow(database)).toBe(false);
  await allow(promoted, true);
  return database;
}

test('a reconnect leaves the old primary', async () => {
  const database = await openOnOldPrimary();
  await endSessions(old);
  expect(await hasRow(database)).toBe(true);
});

test('working sessions leave the old primary when the new one comes into reach', async () => {
  const database = await openOnOldPrimary({ reviewMs: 100 });
  await expect.poll(() => hasRow(database), patience).toBe(true);
});

test('a process does not go back to the old primary while the new one is away', async () => {
  const database = await open(urlOf(promoted, old));
  await allow(promoted, false);
  await endSessions(promoted);
  await expect
    .poll(() => hasRow(database, 200).catch(String), patience)
    .toEqual(expect.stringContaining('it has timeline 1, but s3d has used 2'));
  await allow(promoted, true);
  expect(await hasRow(database)).toBe(true);
});

test('neither does a restarted process, until the operator deletes the file of timelines', async () => {
  const timelinesFile = join(old.directory, 'timelines.json');
  await open(both, { timelinesFile, onlyReadsTimelines: true });
  expect(existsSync(timelinesFile)).toBe(false);
  await open(both, { timelinesFile });
  await allow(promoted, false);
  await expect(open(both, { timelinesFile })).rejects.toThrow(`delete ${timelinesFile}`);
  await rm(timelinesFile);
  expect(await hasRow(await open(both, { timelinesFile }))).toBe(false);
});

test('the timelines of other systems, as before pg_upgrade, do not count; a damaged file is named', async () => {
  const timelinesFile = join(old.directory, 'other.json');
  await writeFile(timelinesFile, '{"1":9}');
  expect(await hasRow(await open(both, { timelinesFile }))).toBe(true);
  await writeFile(timelinesFile, '{"1":');
  await expect(open(both, { timelinesFile })).rejects.toThrow(`${timelinesFile} is damaged`);
});

test('a file of timelines that cannot be written is only a warning', async () => {
  const warn = vi.fn();
  const timelinesFile = join(old.directory, 'missing', 'timelines.json');
  await open(urlOf(promoted), { timelinesFile, logger: { ...quietLogger, warn } });
  expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining('cannot store'));
});

test("the new primary's standby exposes the old primary, and two primaries of one timeline are refused", async () => {
  const witness = await PostgresServer.create({ standbyOf: promoted });
  onTestFinished(() => witness.remove());
  await expect(open(urlOf(old, witness))).rejects.toThrow(`but ${witness.host}:${witness.port} has 2`);

  const twin = await PostgresServer.create({ standbyOf: old });
  onTestFinished(() => twin.remove());
  await twin.sql('select pg_promote()');
  await expect(open(urlOf(twin, promoted))).rejects.toThrow('are both writable');
});

test('one server with two addresses is not taken for two', async () => {
  expect(await hasRow(await open(urlOf(promoted, { host: 'localhost', port: promoted.port })))).toBe(true);
});

test('a server that withholds its timeline is used only as the single writable one', async () => {
  await old.sql('revoke execute on function pg_control_system from public', name);
  onTestFinished(async () => {
    await old.sql('grant execute on function pg_control_system to public', name);
  });
  await expect(open(both)).rejects.toThrow('are both writable');
  expect(await hasRow(await open(url))).toBe(false);
});

test('`db status` shows the timelines, and fails for two writable servers but not for two addresses', async () => {
  const { lines, problems } = await statusOf(both);
  expect(lines.slice(0, 2)).toEqual([
    expect.stringMatching(/timeline 1$/),
    expect.stringMatching(/timeline 2$/),
  ]);
  expect(problems).toContainEqual(expect.stringContaining('several servers are writable'));
  const twice = await statusOf(urlOf(promoted, { host: 'localhost', port: promoted.port }));
  expect(twice.problems).not.toContainEqual(expect.stringContaining('writable'));
});
