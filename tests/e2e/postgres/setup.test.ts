import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { TestAuthority } from '../../../transport/testing/certificates.ts';
import { postgresPassword, PostgresServer } from '../../harness/postgres_server.ts';
import { creation, openDatabase } from './support.ts';

const { ca, cert, key } = new TestAuthority().issue('localhost');
const server = await PostgresServer.create({
  settings: ['ssl = on'],
  files: { 'server.crt': cert, 'server.key': key, 'ca.pem': ca },
});
afterAll(() => server.remove());
const { url, name } = await server.createDatabase();
const trusted = `sslrootcert=${join(server.directory, 'data', 'ca.pem')}`;
const connects = async (...args: Parameters<typeof openDatabase>) => (await openDatabase(...args)).close();

test.each([
  [postgresPassword, 'wrong', 'password authentication failed for user "s3d"'],
  [`:${postgresPassword}`, '', 'asks for a password, but none is given'],
  [name, 'missing', 'database "missing" does not exist'],
  [`:${server.port}`, `:${server.port + 1}`, 'ECONNREFUSED'],
  ['disable', 'verify-full', 'unable to verify'],
  ['disable', `verify-full&${trusted}`, 'does not match'],
  ['disable', 'verify-full&sslrootcert=/missing.pem', '/missing.pem'],
])('a wrong URL is refused with the reason (%#)', async (right, wrong, reason) => {
  await expect(connects(url.replace(right, wrong), { waitMs: 0 })).rejects.toThrow(reason);
});

test('connects with TLS, and with a password from a file', async () => {
  const passwordFile = join(server.directory, 'password');
  await writeFile(passwordFile, `${postgresPassword}\r\n`);
  const secure = url
    .replace(`:${postgresPassword}`, '')
    .replace('127.0.0.1', 'localhost')
    .replace('disable', `verify-full&${trusted}`);
  const database = await openDatabase(secure, { passwordFile });
  expect(
    await server.sql(
      "select bool_or(ssl) from pg_stat_ssl join pg_stat_activity using (pid) where application_name = 's3d'",
    ),
  ).toEqual([[true]]);
  await database.close();
  await connects(url.replace('disable', 'require'));
  await connects(url.replace('disable', `verify-ca&${trusted}`));
});

test('a user who may not create tables is told what is needed', async () => {
  const foreign = await server.createDatabase('');
  await server.sql('revoke create on schema public from public', foreign.name);
  await expect(connects(foreign.url)).rejects.toThrow(
    `permission denied for schema public; make s3d the owner of the database ${foreign.name}`,
  );
});

test.each([
  ["update s3d_store set cluster_id = 'theirs'", 'belongs to cluster theirs'],
  ['update s3d_store set format = 2', 'the tables have format 2'],
  ['update s3d_store set restoring = true', 'has not finished'],
  ['revoke delete on s3d_rows from s3d', 'permission denied for table s3d_rows'],
])('after "%s", the database is refused and left as it is', async (change, reason) => {
  const used = await server.createDatabase();
  const database = await openDatabase(used.url);
  await database.batch(creation('a'));
  await database.close();
  await server.sql(change, used.name);
  const contents = () =>
    server.sql('select key, value, format, cluster_id from s3d_rows, s3d_store', used.name);
  const before = await contents();
  await expect(connects(used.url)).rejects.toThrow(reason);
  expect(await contents()).toEqual(before);
});

test('a database that is replaced by an empty one is not served', async () => {
  const used = await server.createDatabase();
  const database = await openDatabase(used.url);
  await server.sql(`drop database ${used.name} with (force)`);
  await server.sql(`create database ${used.name} owner s3d`);
  await expect(database.get('objects', Buffer.from('a'))).rejects.toThrow('has no tables of s3d');
  await database.close();
});
