import { cp, mkdtemp, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'smol-toml';
import { expect, onTestFinished, test } from 'vitest';
import { formerFilesRow } from '../../backend/distributed/former_files.ts';
import { decodeBucket, encodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { bucketKey } from '../../backend/engine/rows/row_keys.ts';
import { openFilesystemBackend } from '../../backend/filesystem/filesystem_backend.ts';
import { openStoppedMetadata } from '../../backend/filesystem/metadata.ts';
import { auditHaltedKey } from '../../backend/state/lineage.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { withReplica } from '../../s3db/backup/recover.ts';
import { loadConfig } from '../../server/config/load.ts';
import { adminTable, storeTables } from '../plan/config_tables.ts';
import { planMachine } from '../plan/store_plan.ts';
import { convertStore } from './convert.ts';

const owner = { id: 'me', displayName: 'me' };
const region = 'us-east-1';

async function newStore() {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-convert-'));
  onTestFinished(() => rm(basePath, { recursive: true, force: true }));
  const key = { access_key_id: 'someone', secret_access_key: 'a secret of enough length' };
  const plan = planMachine({ nodes: ['.'], db: ['.'] }, { code: { data: 1, parity: 0 }, port: 8443 });
  const text = stringify({
    version: '1.0',
    base_path: basePath,
    region,
    auth: [adminTable(key)],
    ...storeTables(plan, key),
  });
  const config = await loadConfig('s3d.toml', { text, backend: 'distributed' });
  const said: string[] = [];
  const place = { basePath, metadataPath: basePath, logger };
  return {
    said,
    place,
    path: (name: string) => join(basePath, name),
    addBucket: async (
      bucket: string,
      buckets: Parameters<typeof openFilesystemBackend>[0]['buckets'] = [],
    ) => {
      const backend = await openFilesystemBackend({ basePath, region, logger, buckets });
      await backend.createBucket({ bucket, owner, region }).finally(() => backend.close());
    },
    convert: (record = () => Promise.resolve()) =>
      convertStore(config, {
        ...place,
        clusterId: '0123456789abcdef',
        record,
        say: (line) => void said.push(line),
      }),
    rows: () =>
      withReplica(join(basePath, 'db'), 1, async ({ state }) => ({
        buckets: (await state.scan({ table: 'buckets', prefix: new Uint8Array(0), limit: 10 })).items.length,
        hasFiles: (await state.get('state', formerFilesRow.key)) !== undefined,
        isHalted: (await state.get('state', auditHaltedKey)) !== undefined,
      })),
  };
}

test('a conversion that was cut off takes what was written since, and then stops the filesystem backend', async () => {
  const store = await newStore();
  await store.addBucket('first');
  await expect(store.convert(() => Promise.reject(new Error('killed')))).rejects.toThrow('killed');
  await store.addBucket('second');
  await writeFile(store.path('archive.s3d/of-the-operator'), '');
  await store.convert();
  expect(await store.rows()).toEqual({ buckets: 2, hasFiles: false, isHalted: false });
  expect(await readdir(store.path('.'))).toEqual(['archive.s3d', 'db', 'fs', 'shards', 'state']);
  expect(await readdir(store.path('archive.s3d'))).toEqual(['of-the-operator']);
  await expect(store.addBucket('third')).rejects.toThrow('has grown');
});

test('a conversion goes on after the old metadata was renamed', async () => {
  const store = await newStore();
  await store.addBucket('first');
  await expect(store.convert(() => Promise.reject(new Error('killed')))).rejects.toThrow('killed');
  await rename(store.path('state'), store.path('state.converted'));
  await expect(store.addBucket('second')).rejects.toThrow('has grown');
  await store.convert();
  await store.convert();
  expect(await store.rows()).toMatchObject({ buckets: 1 });
  expect((await stat(store.path('state'))).isFile()).toBe(true);
});

test('old metadata that returns never replaces the replica', async () => {
  const store = await newStore();
  await store.addBucket('first');
  await cp(store.path('state'), store.path('copy'), { recursive: true });
  await store.addBucket('second');
  await store.convert();
  await rm(store.path('state'));
  await rename(store.path('copy'), store.path('state'));
  await store.convert();
  expect(store.said.at(-1)).toContain('is from before this store grew');
  expect(await store.rows()).toMatchObject({ buckets: 2 });
});

test('a store stays as it is while deletion is halted, or a bucket is public by its config', async () => {
  const store = await newStore();
  const record = () => expect.unreachable('the conversion was recorded');
  await store.addBucket('first', [{ name: 'site', owner, public: true }]);
  await expect(store.convert(record)).rejects.toThrow("bucket 'site' is public");
  await store.addBucket('second');
  const { state, users } = await openStoppedMetadata(store.place);
  await state.set('state', auditHaltedKey, Buffer.from('restored'));
  await Promise.all([state.close(), users.close()]);
  await expect(store.convert(record)).rejects.toThrow('deletion is halted');
  await store.addBucket('third');
});

test('a store whose metadata is an older copy than its files stays as it is', async () => {
  const store = await newStore();
  await store.addBucket('first');
  await cp(store.path('state'), store.path('copy'), { recursive: true });
  await store.addBucket('second');
  for (const name of ['state', 'archive.s3d']) await rm(store.path(name), { recursive: true });
  await rename(store.path('copy'), store.path('state'));
  await expect(store.convert()).rejects.toThrow('deletion is halted');
});

test('metadata that is lost is mended before the conversion, or prevents it', async () => {
  const [archived, bare] = [await newStore(), await newStore()];
  for (const store of [archived, bare]) {
    await store.addBucket('first');
    await rm(store.path('state'), { recursive: true });
  }
  await archived.convert();
  expect(await archived.rows()).toMatchObject({ buckets: 1 });
  await rm(bare.path('archive.s3d'), { recursive: true });
  await expect(bare.convert()).rejects.toThrow('deletion is halted');
});

test("a bucket that is being migrated counts as files, because its objects may be MinIO's", async () => {
  const store = await newStore();
  await store.addBucket('first');
  const { state, users } = await openStoppedMetadata(store.place);
  const row = decodeBucket((await state.get('buckets', bucketKey('first')))!);
  const settingPlaces = new Map([['migration', '{}']] as const);
  await state.set('buckets', bucketKey('first'), encodeBucket({ ...row, settingPlaces }));
  await Promise.all([state.close(), users.close()]);
  await store.convert();
  expect(await store.rows()).toMatchObject({ hasFiles: true });
});
