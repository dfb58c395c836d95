import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { checkTable } from '../../base/level/level_check.ts';
import { OnlyCopyDamagedError } from '../replica/damage.ts';
import { until } from '../testing/driver_cluster.ts';
import { addDamagedTable } from '../testing/large_damage.ts';
import { TestCluster } from '../testing/test_cluster.ts';

vi.mock('../../base/level/level_check.ts', { spy: true });
const real = await vi.importActual<{ checkTable: typeof checkTable }>('../../base/level/level_check.ts');

let cluster: TestCluster;
afterEach(() => cluster.close());

const patience = { deadlineMs: 60_000 };
const row = { table: 't', key: Buffer.from('key'), value: new Uint8Array(4000).fill(7) };

/** Restarts replica 1 with a damaged table. It serves before its check reaches that table, and then fails. */
async function failInBackground(size: number): Promise<void> {
  // The log loses its beginning, so that it can't rebuild the state.
  cluster = await TestCluster.start({
    size,
    retention: { entries: 2, bytes: 16 * 1024 },
    logSegmentBytes: 16 * 1024,
  });
  const database = cluster.servers.get(1)!.database();
  for (let i = 0; i < 30; i++)
    await database.batch({ conditions: [], operations: [{ type: 'put', ...row }] }, patience);
  await database.get(row.table, row.key, patience);
  await cluster.stopServer(1);
  const number = await addDamagedTable(join(cluster.directoryOf(1), 'state-000001'));
  const reached = Promise.withResolvers<undefined>();
  vi.mocked(checkTable).mockImplementation(async (path, sizeBytes) => {
    if (path.endsWith(`${number}.unchecked`)) await reached.promise;
    await real.checkTable(path, sizeBytes);
  });
  const server = await cluster.startServer(1);
  expect(await server.database().get(row.table, row.key, patience)).toEqual(row.value);
  reached.resolve(undefined);
  await until('the check fails', () => cluster.failures.length > 0);
  await cluster.stopServer(1);
}

test('a replica whose check fails after its start is set aside and filled again', async () => {
  await failInBackground(3);
  expect(cluster.failures[0]?.message).toContain('fails its checksum');
  const server = await cluster.startServer(1);
  // A replica refuses reads while it receives a snapshot.
  const read = () => server.database().get(row.table, row.key, patience);
  expect(await vi.waitFor(read, { timeout: 30_000 })).toEqual(row.value);
  expect(await readdir(cluster.directoryOf(1))).toContain('damaged-000001');
});

test('the only copy stops with advice when its check fails, and then refuses to start', async () => {
  await failInBackground(1);
  expect(cluster.failures[0]?.message).toContain('s3d admin db restore');
  await expect(cluster.startServer(1)).rejects.toThrow(OnlyCopyDamagedError);
  expect(await readdir(cluster.directoryOf(1))).not.toContain('damaged-000001');
});
