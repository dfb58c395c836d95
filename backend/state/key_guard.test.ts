import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Database } from '../../s3db/database.ts';
import { InvalidRequestError } from '../../s3db/errors.ts';
import { DistributedState } from '../distributed/distributed_state.ts';
import { LocalState } from '../filesystem/local_state.ts';
import { MemoryState } from '../testing/memory_state.ts';
import type { GlobalState } from './global_state.ts';
import { stateKeys } from './keys.ts';
import { putRow } from './state_rows.ts';

const value = Buffer.of(1);

async function openLocal(): Promise<GlobalState> {
  const directory = await mkdtemp(join(tmpdir(), 's3d-keys-'));
  const state = await LocalState.open(join(directory, 'state'));
  onTestFinished(() => state.close().then(() => rm(directory, { recursive: true })));
  return state;
}

/** Returns a state over a database that takes every key. */
function openDistributed(): GlobalState {
  const rows = new Map<string, Uint8Array>();
  const database: Pick<Database, 'get' | 'batch'> = {
    get: async (table, key) => rows.get(`${table} ${key.join()}`),
    batch: async ({ operations }) => {
      for (const one of operations)
        if (one.type === 'put') rows.set(`${one.table} ${one.key.join()}`, one.value);
      return { index: 1 };
    },
  };
  return new DistributedState(database as Database);
}

describe.each([
  ['LocalState', openLocal],
  ['DistributedState', openDistributed],
  ['MemoryState', (): GlobalState => new MemoryState()],
])('%s', (_, open) => {
  test('writes every declared key', async () => {
    const state = await open();
    const keys = stateKeys.flatMap((subject) => Object.keys(subject.keys)).map((key) => Buffer.from(key));
    await state.batch({ conditions: [], operations: keys.map((key) => putRow(key, value)) });
    for (const key of keys) expect(await state.exists('state', key)).toBe(true);
  });

  test('refuses the whole batch with an undeclared key', async () => {
    const state = await open();
    const members = Buffer.from('members');
    for (const key of ['unknown', 'members2', 'epoch', 'job/other/gc'].map((text) => Buffer.from(text))) {
      await expect(state.set('state', key, value)).rejects.toThrow(`"${key.toString()}" of table state`);
      const operations = [putRow(members, value), putRow(key, value)];
      await expect(state.batch({ conditions: [], operations })).rejects.toThrow(InvalidRequestError);
      expect(await state.exists('state', key)).toBe(false);
    }
    expect(await state.exists('state', members)).toBe(false);
  });

  test('deletes an undeclared key, and writes it in other tables', async () => {
    const state = await open();
    const key = Buffer.from('unknown');
    await expect(state.delete('state', key)).resolves.toBeUndefined();
    await state.set('objects', key, value);
    expect(await state.exists('objects', key)).toBe(true);
  });
});
