/** The tests hold the shared locks of tables, as any writer does. Whoever wants a whole table then waits for ever. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { removalOperation } from '../../../backend/distributed/audit/removal_queue.ts';
import { retireOperation } from '../../../backend/distributed/transfer/retired_rows.ts';
import { partKey } from '../../../backend/engine/rows/row_keys.ts';
import { completedUploads, encodePart, uploadCleanups } from '../../../backend/engine/rows/upload_rows.ts';
import { readUsage } from '../../../backend/state/read_usage.ts';
import { putRow } from '../../../backend/state/state_rows.ts';
import { deltaKey, encodeUsage } from '../../../backend/state/usage_rows.ts';
import { DistributedState } from '../../../backend/distributed/distributed_state.ts';
import type { Operation } from '../../../s3db/database.ts';
import { PostgresServer } from '../../harness/postgres_server.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig } from '../../harness/test_config.ts';
import { creation, openDatabase, patience } from './support.ts';

async function shareTables(server: PostgresServer, database: string): Promise<void> {
  const session = await server.connect(database);
  onTestFinished(() => session.end());
  for (const table of ['state', 'objects', 'parts'])
    await session.query(`select pg_advisory_lock_shared(${crc32(table)})`);
}

test('small batches that share a transaction lock no table', async () => {
  const server = await PostgresServer.create();
  onTestFinished(() => server.remove());
  const { url, name } = await server.createDatabase();
  const database = await openDatabase(url);
  onTestFinished(() => database.close());
  await shareTables(server, name);
  await Promise.all(
    Array.from({ length: 1000 }, (_, at) => database.batch({ ...creation(String(at)), conditions: [] })),
  );
});

test('background jobs work off their backlogs without locking a table', async () => {
  const config = await writeTestConfig({
    nodes: 2,
    rs: { data: 1, parity: 1 },
    databases: 'postgres',
    extra: '[gc]\ndelay = "1s"\ninterval = "1s"',
  });
  onTestFinished(() => config.remove());
  const postgres = config.postgres!;
  const start = async (): Promise<ServerProcess> => {
    const logFile = join(config.directory, 'log');
    const started = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
    onTestFinished(async () => {
      await started.kill('SIGKILL');
    });
    return started;
  };
  await (await start()).kill('SIGTERM');

  const { url, name } = config.postgresDatabase!;
  const [[clusterId] = []] = await postgres.sql('select cluster_id from s3d_store', name);
  const database = await openDatabase(url, { clusterId: String(clusterId) });
  onTestFinished(() => database.close());
  const many = (make: (at: number) => Operation): Operation[] =>
    Array.from({ length: 600 }, (_, at) => make(at));
  const bucket = { id: randomBytes(16), name: 'busy' };
  const uploadId = randomBytes(16);
  const part = { sizeBytes: 1, md5: randomBytes(16), checksum: randomBytes(8), mtimeMs: 1 };
  const completed = { bucketId: bucket.id, key: 'k', request: randomBytes(32), etag: 'e', sizeBytes: 1 };
  const shard = () => ({ contentId: randomBytes(32), index: 0, node: 99 });
  const backlog = [
    ...many(() =>
      putRow(deltaKey(bucket.id, randomBytes(8)), encodeUsage({ bucket: 'busy', bytes: 2, versions: 1 })),
    ),
    ...many((at) => ({
      type: 'put',
      table: 'parts',
      key: partKey(uploadId, at + 1),
      value: encodePart({ ...part, contentId: randomBytes(32) }),
    })),
    uploadCleanups.at(uploadId).put({}),
    ...many(() => completedUploads.at(randomBytes(16)).put({ ...completed, lastModifiedMs: 1 })),
    ...many(() => removalOperation(shard())),
    ...many(() => retireOperation(shard(), { retiredMs: 1, epoch: undefined })),
  ];
  await database.batch({ conditions: [], operations: backlog });

  await shareTables(postgres, name);
  await start();
  const left = async (): Promise<number> =>
    (await Promise.all(backlog.map(({ table, key }) => database.get(table, key)))).filter(Boolean).length;
  await expect.poll(left, { ...patience, interval: 1000 }).toBe(0);
  expect(await readUsage(new DistributedState(database), bucket)).toMatchObject({
    bytes: 1200,
    versions: 600,
  });
});
