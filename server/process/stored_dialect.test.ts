import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test, vi } from 'vitest';
import { KeyRegister, keyRowPrefix, neededKeyOf } from '../../backend/content/encryption/key_register.ts';
import { changeDialect, dialectFreshMs, dialectRow } from '../../backend/state/dialect_row.ts';
import { undoBarrier } from '../../backend/state/release_barriers.ts';
import { stateKey } from '../../backend/state/keys.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { encodeRecord } from '../../base/bytes/cbor_record.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { Database } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { parseFlags } from '../config/flags.ts';
import { loadConfig } from '../config/load.ts';
import { Settings } from '../config/settings.ts';
import { Shutdown } from './shutdown.ts';
import { StoredDialect } from './stored_dialect.ts';

const config = await loadConfig('cluster.toml');
const onDisks = { ...config, minio: { ...config.minio, disks: ['/data'] } };
const bytes = Buffer.from('b');

function gateway(state: MemoryState, variable?: string, fromFile = config) {
  const context = {
    ...{ settings: new Settings(fromFile), flags: parseFlags([], { S3D_DIALECT: variable }) },
    ...{ logger: quietLogger, shutdown: new Shutdown(quietLogger), fatal: vi.fn() },
  };
  const stored = new StoredDialect(context, state);
  const guarded = stored.guarding(state as unknown as Database);
  return { ...context, stored, guarded, start: () => stored.refresh().then(() => stored.name) };
}

test.each([
  [undefined, 'aws', config],
  ['minio', 'minio', config],
  [undefined, 'minio', onDisks],
  ['aws', 'aws', onDisks],
  ['', 'minio', { ...config, initial_dialect: 'minio' as const }],
])('with the variable %s, a new store gets %s and keeps it', async (variable, expected, fromFile) => {
  const state = new MemoryState();
  expect(await gateway(state, variable, fromFile).start()).toBe(expected);
  for (const later of ['aws', 'minio']) expect(await gateway(state, later).start()).toBe(expected);
});

test('a wrong value stops the start, and the variable of other programs is ignored', () => {
  expect(() => parseFlags([], { S3D_DIALECT: 'MinIO' })).toThrow(
    "S3D_DIALECT: 'MinIO' is not one of aws, minio",
  );
  expect(parseFlags([], { DIALECT: 'mysql' }).dialect).toBeUndefined();
});

test.each(['members', 'cluster:lineage'] as const)(
  'an earlier store with only the row %s stays as it is',
  async (key) => {
    const state = new MemoryState();
    await state.set('state', stateKey(key), bytes);
    expect(await gateway(state, 'minio', onDisks).start()).toBe('aws');
    expect(await dialectRow.read(state)).toBeUndefined();
  },
);

test('racing gateways agree, and no other row comes before the dialect', async () => {
  const state = new MemoryState();
  const all = ['minio', 'aws', 'minio'].map((name) => gateway(state, name));
  await Promise.all(all.map(({ guarded }) => guarded.set('state', stateKey('members'), bytes)));
  const name = (await dialectRow.read(state))?.name ?? 'none';
  expect(all.map(({ stored }) => stored.name)).toEqual([name, name, name]);
});

test('nobody gets a bucket with the dialect from before a restore, an outage or a change', async () => {
  const state = new MemoryState();
  const { start, guarded, stored } = gateway(state);
  const afterBucket = () => guarded.get('buckets', bytes).then(() => stored.name);
  await start();
  expect(await afterBucket()).toBe('aws');
  await changeDialect(state, { name: 'minio', changedMs: 1 });
  await state.set('buckets', bytes, bytes);
  expect(await afterBucket()).toBe('minio');

  vi.spyOn(state, 'get').mockRejectedValueOnce(new UnavailableError('away'));
  await expect(start()).rejects.toThrow('away');
  await changeDialect(state, { name: 'aws', changedMs: 2 });
  expect(await afterBucket()).toBe('aws');

  await changeDialect(state, { name: 'minio', changedMs: 3 });
  const laterMs = performance.now() + dialectFreshMs;
  const now = vi.spyOn(performance, 'now').mockReturnValue(laterMs);
  onTestFinished(() => now.mockRestore());
  expect(await afterBucket()).toBe('minio');
});

test('the dialect of a later release ends the process, which serves nothing meanwhile', async () => {
  const state = new MemoryState();
  await state.set('state', dialectRow.key, encodeRecord(1, { name: 'ceph', changedMs: 1 }));
  await state.set('buckets', bytes, bytes);
  const { guarded, fatal } = gateway(state);
  await expect(guarded.get('buckets', bytes)).rejects.toThrow("doesn't know the store's dialect");
  await expect(guarded.delete('buckets', bytes)).rejects.toThrow("doesn't know the store's dialect");
  expect(fatal).toHaveBeenCalled();
});

test('only earlier releases take the barrier for a key, and it goes with the dialect', async () => {
  const state = new MemoryState();
  const rows = async () => (await state.scan({ table: 'state', prefix: keyRowPrefix, limit: 9 })).items;
  await gateway(state, 'minio').start();
  expect((await rows()).map(({ key, value }) => neededKeyOf(key, value))).toEqual([undefined, undefined]);
  expect((await new KeyRegister({ state, randomBytes }).read()).needed).toEqual([]);
  await changeDialect(state, { name: 'aws', changedMs: 1 });
  expect((await rows()).map(({ key }) => Buffer.from(key))).toEqual([Buffer.from(undoBarrier.key)]);
});
