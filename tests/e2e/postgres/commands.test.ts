import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { PostgresServer, postgresPassword, postgresTable } from '../../harness/postgres_server.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig } from '../../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../../harness/aws_sdk.ts';
import { askAdmin } from '../../harness/cluster_status.ts';
import { patience } from './support.ts';

const Bucket = 'moving';

test('a store moves from s3db to PostgreSQL and back, with all its objects', async () => {
  const postgres = await PostgresServer.create();
  onTestFinished(() => postgres.remove());
  const config = await writeTestConfig({ nodes: 5, databases: 1, extra: '[objects]\ninline = "4KiB"' });
  onTestFinished(() => config.remove());
  const text = await readFile(config.file, 'utf8');
  const [onPostgres, back, wrong] = ['postgres', 'back', 'wrong'].map((name) =>
    join(config.directory, `${name}.toml`),
  ) as [string, string, string];
  const database = await postgres.createDatabase();
  const withPostgres = text.replace(/\[\[db\]\][^[]*/, `${postgresTable(database)}\n`);
  await writeFile(onPostgres, withPostgres);
  await writeFile(wrong, withPostgres.replace(postgresPassword, 'wrong'));
  await writeFile(back, text.replace('db/node-1', 'db/new'));

  const start = async (...args: string[]) => {
    const server = await ServerProcess.start({ name: 's3d', args, logFile: join(config.directory, 'log') });
    onTestFinished(async () => {
      await server.kill('SIGKILL');
    });
    return server;
  };
  const gateway = {
    url: `https://127.0.0.1:${config.port}`,
    caFile: join(config.basePath, 'certs', 'ca.pem'),
  };
  const objects = new Map<string, Buffer>();
  const addAndVerify = async (attempts = 1) => {
    const s3 = awsSdk({ ...gateway, attempts });
    for (const size of [100, 1_000_000]) {
      const [Key, Body] = [`object ${objects.size}`, randomBytes(size)];
      await s3.send(new PutObjectCommand({ Bucket, Key, Body }));
      objects.set(Key, Body);
    }
    for (const [Key, content] of objects) {
      const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key }));
      expect(content.equals(await Body!.transformToByteArray())).toBe(true);
    }
  };
  const db = async (...args: string[]) => {
    const { code, stdout, stderr } = await runS3d(['admin', 'db', ...args]);
    return `${stdout}${stderr}exit ${code}`;
  };

  // The other configs don't name the dialect, so it must come with the rows.
  await writeFile(config.file, `initial_dialect = "minio"\n${text}`);
  let store = await start('-config', config.file);
  await awsSdk(gateway).send(new CreateBucketCommand({ Bucket }));
  await addAndVerify();
  const copy = () => db('copy', '--from', config.file, '--to', onPostgres);
  expect(await copy()).toContain('only the databases may run');
  await store.kill('SIGTERM');
  let replica = await start('-db', '-config', config.file);
  expect(await copy()).toMatch(/rows are copied and checked.*exit 0$/s);
  expect(await copy()).toContain('the database is not empty');
  await replica.kill('SIGTERM');

  expect((await runS3d(['-db', '-config', onPostgres])).stderr).toContain('there is no database to run');
  expect((await runS3d(['-config', wrong])).stderr).toMatch(
    /metadata\.url: \S+ password authentication failed/,
  );
  // A snapshot is old after so many transactions.
  const reader = await postgres.connect(database.name);
  await reader.query('begin isolation level repeatable read; select 1');
  await postgres.sql('do $$ begin for i in 1..100000 loop perform txid_current(); commit; end loop; end $$');
  store = await start('-config', onPostgres);
  await addAndVerify();
  expect(await db('status', '-config', onPostgres)).toMatch(/primary {2}PostgreSQL.*exit 0$/s);
  expect(await db('backup', join(config.directory, 'backup'), '-config', onPostgres)).toMatch(/exit 0$/);
  const health = () => askAdmin(gateway, { path: '/health' });
  expect((await health()).body).toMatchObject({
    dialect: 'minio',
    writable: true,
    replication: [{ role: 'leader', up: true }],
  });
  await expect.poll(health, patience).toMatchObject({
    body: { warnings: expect.arrayContaining([expect.stringContaining('holds an old snapshot')]) as unknown },
  });
  await reader.end();
  await postgres.reload('synchronous_standby_names', 'gone');
  const throughGateway = ['-config', onPostgres, '-url', `https://127.0.0.1:${config.port + 1000}`];
  await expect
    .poll(() => db('status', ...throughGateway), { ...patience, interval: 2000 })
    .toMatch(/the gateway's writes fail.*exit 1$/s);
  await postgres.reload('synchronous_standby_names');
  await postgres.kill();
  await expect.poll(health, patience).toMatchObject({ status: 503 });
  expect(await db('status', '-config', onPostgres)).toMatch(/does not answer.*exit 1$/s);
  await postgres.start();
  await expect.poll(health, patience).toMatchObject({ status: 200, body: { writable: true } });
  await addAndVerify(attemptsUnderFaults);
  expect(await store.kill('SIGTERM')).toMatchObject({ code: 0 });

  replica = await start('-db', '-config', back);
  expect(await db('copy', '-from', onPostgres, '-to', back)).toMatch(/rows are copied and checked.*exit 0$/s);
  await replica.kill('SIGTERM');
  await start('-config', back);
  await addAndVerify();
  expect((await health()).body).toMatchObject({ dialect: 'minio' });
});
