/** The first page of a listing whose first 20,000 objects were deleted, beside a page without deleted rows. */
import { join } from 'node:path';
import { currentKey } from '../../../../backend/engine/rows/row_keys.ts';
import { LocalState } from '../../../../backend/filesystem/local_state.ts';
import { quietLogger } from '../../../../base/testing/quiet_logger.ts';
import type { Batch, ScanPage, ScanRequest } from '../../../../s3db/database.ts';
import { PostgresDatabase } from '../../../../s3db/postgres/postgres_database.ts';
import { parsePostgresUrl } from '../../../../s3db/postgres/url.ts';
import { postgresPrograms, PostgresServer } from '../../../harness/postgres_server.ts';
import { cpuMsOf, type Figure, type JobBenchmark } from '../figures.ts';
import { fillLevel, listedRows, objectName, sortedObjects } from '../sorted_objects.ts';

const bucket = { id: new Uint8Array(16), name: 'bench', owner: { id: 'bench', displayName: 'bench' } };
const deletions = 20_000;
const pageKeys = 1000;
/** Loading PostgreSQL takes too long for more. */
const postgresObjects = 30_000;
const name = 'first page after 20,000 deletions';

interface Store {
  scan(request: ScanRequest & { readonly table: 'objects' }): Promise<ScanPage>;
  batch(batch: Batch): Promise<unknown>;
}

export const benchmark: JobBenchmark = {
  needsOnlyMetadata: true,
  measure: async ({ objects, directory }) => [
    ...(await onLevel(join(directory, 'state'), Math.max(objects, postgresObjects))),
    ...(postgresPrograms() === undefined ? [] : await onPostgres()),
  ],
};

async function onLevel(directory: string, objects: number): Promise<Figure[]> {
  await fillLevel(directory, sortedObjects(bucket, objects));
  const state = await LocalState.open(directory);
  try {
    await state.isChecked();
    await deleteObjects(state);
    const before = await compare(state);
    const cpuMs = await cpuMsOf(() => state.compactDeleted(async () => true));
    return [
      { name: `${name}, LevelDB, until the compaction a second later`, note: before },
      { name: `${name}, LevelDB`, note: await compare(state) },
      { name: 'compaction of 20,000 deleted objects', cpuMs },
    ];
  } finally {
    await state.close();
  }
}

async function onPostgres(): Promise<Figure[]> {
  const server = await PostgresServer.create({ settings: ['fsync = off', 'autovacuum = off'] });
  try {
    const { url, name: databaseName } = await server.createDatabase();
    const database = await PostgresDatabase.open({
      url: parsePostgresUrl(url),
      clusterId: 'bench',
      logger: quietLogger,
    });
    const reader = await server.connect(databaseName);
    try {
      for (const operations of sortedObjects(bucket, postgresObjects))
        await database.batch({ conditions: [], operations }, { deadlineMs: 60_000 });
      await reader.query('begin isolation level repeatable read; select 1');
      await deleteObjects(database);
      const underSnapshot = await compare(database);
      await reader.query('commit');
      const place = `${name} among 30,000 objects, PostgreSQL without a vacuum`;
      return [
        { name: `${place}, under an old snapshot`, note: underSnapshot },
        { name: place, note: await compare(database) },
      ];
    } finally {
      await reader.end();
      await database.close();
    }
  } finally {
    await server.remove();
  }
}

async function deleteObjects(store: Store): Promise<void> {
  for (let from = 0; from < deletions; from += pageKeys) {
    const rows = Array.from({ length: pageKeys }, (_, at) => listedRows(bucket.name, from + at)).flat();
    await store.batch({ conditions: [], operations: rows.map((row) => ({ type: 'delete', ...row })) });
  }
}

/** Compares the page with the same rows read from behind the deleted ones. The quickest of several runs counts. */
async function compare(store: Store): Promise<string> {
  const prefix = currentKey(bucket.name, '');
  const startAfter = currentKey(bucket.name, objectName(deletions - 1));
  const ratios = [];
  for (const limit of [pageKeys, 10]) {
    const timeMs = async (from: Pick<ScanRequest, 'startAfter'>): Promise<number> => {
      const startMs = performance.now();
      const { items } = await store.scan({ table: 'objects', prefix, limit, ...from });
      if (items.length !== limit) throw new Error(`a page has ${items.length} objects`);
      return performance.now() - startMs;
    };
    let [pageMs, controlMs] = [Infinity, Infinity];
    for (let run = 0; run < 20; run++) {
      controlMs = Math.min(controlMs, await timeMs({ startAfter }));
      pageMs = Math.min(pageMs, await timeMs({}));
    }
    ratios.push(
      `${limit} keys in ${pageMs.toFixed(2)} ms, ${(pageMs / controlMs).toFixed(1)} times the control`,
    );
  }
  return ratios.join('; ');
}
