import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { LocalState } from '../../filesystem/local_state.ts';
import { KeyRetiredError } from './errors.ts';
import { KeyRegister, neededKeyOf, rowKey, type UsedKey } from './key_register.ts';

let directory: string;
let state: LocalState;
let register: KeyRegister;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-register-'));
  state = await LocalState.open(directory);
  register = new KeyRegister({ state, randomBytes });
});
afterEach(async () => {
  await state.close();
  await rm(directory, { recursive: true });
});

function key(id: string, use: UsedKey['use'] = 'rest'): UsedKey {
  return { id, use, fingerprint: new Uint8Array(8).fill(id.charCodeAt(0)) };
}

/** Row as written by versions whose register had no history. */
async function writeEarlierRow(name: UsedKey, retiring: boolean): Promise<void> {
  await state.set('state', rowKey(name), encodeRecord(1, { ...name, token: randomBytes(16), retiring }));
}

async function replaced(): Promise<string[]> {
  return (await register.read()).replaced().map(({ id, use }) => `${id} ${use}`);
}

async function retire(id: string): Promise<boolean> {
  const row = (await register.read()).replaced().find((candidate) => candidate.id === id);
  const marked = row === undefined ? undefined : await register.mark(row);
  return marked !== undefined && register.retire(marked);
}

describe('the register of keys', () => {
  it('knows which key came into use last, for each use and id', async () => {
    await register.activate([key('a'), key('t', 'kms')]);
    await register.activate([key('b'), key('t', 'kms'), key('u', 'kms')]);
    await register.activate([key('a')]);
    expect(await replaced()).toEqual(['a rest']);
    const records = await register.read();
    expect(records.newest(key('a'))?.id).toBe('b');
    expect(records.wasActive('a')).toBe(true);
    expect(records.wasActive('t')).toBe(false);
  });

  it('orders keys that come into use at the same time', async () => {
    const ids = ['a', 'b', 'c', 'd'];
    await Promise.all(ids.map((id) => register.activate([key(id)])));
    expect((await register.read()).history.map(({ id }) => id).sort()).toEqual(ids);
    expect(await replaced()).toHaveLength(3);
  });

  it('retires a key only when nothing was wrapped under it since it was marked, and for good', async () => {
    await register.activate([key('a')]);
    const value = await register.use(key('a'));
    await register.activate([key('b')]);
    const [row] = (await register.read()).replaced();
    const marked = row === undefined ? undefined : await register.mark(row);
    if (marked === undefined) throw new Error('the key could not be marked');
    expect(await register.use(key('a'))).not.toEqual(value);
    expect(await register.retire(marked)).toBe(false);
    expect(await retire('a')).toBe(true);
    await expect(register.use(key('a'))).rejects.toThrow(KeyRetiredError);
    expect((await register.read()).needed).toEqual([]);
    expect(await replaced()).toEqual([]);
  });

  it('makes programs that know no retired keys refuse the row of one', async () => {
    await register.activate([key('a')]);
    await register.use(key('a'));
    const usable = await state.get('state', rowKey(key('a')));
    await register.activate([key('b')]);
    expect(await retire('a')).toBe(true);
    const retired = await state.get('state', rowKey(key('a')));
    const asBefore = (row: Uint8Array | undefined): unknown =>
      decodeRecord(row ?? new Uint8Array(0), { kind: 'encryption key', newest: 1 }).boolean('retiring');
    expect(asBefore(usable)).toBe(false);
    expect(() => asBefore(retired)).toThrow('has version 2');
  });

  it('takes a key that an earlier version was retiring for the older one', async () => {
    await writeEarlierRow(key('a'), true);
    await writeEarlierRow(key('b'), false);
    await register.activate([key('a')]);
    expect(await replaced()).toEqual(['a rest']);
  });

  it('takes the key of the first gateway for the newest where nothing else tells', async () => {
    await writeEarlierRow(key('a'), false);
    await writeEarlierRow(key('b'), false);
    await register.activate([key('b')]);
    expect(await replaced()).toEqual(['a rest']);
  });

  it('leaves a key alone that an earlier version brought into use meanwhile', async () => {
    await register.activate([key('a')]);
    await writeEarlierRow(key('b'), false);
    expect(await replaced()).toEqual([]);
    await register.activate([key('b')]);
    expect(await replaced()).toEqual(['a rest']);
  });

  it('tells the rows of needed keys from all others', async () => {
    await register.activate([key('a')]);
    await register.use(key('a'));
    await register.use(key('t', 'kms'));
    await register.activate([key('b')]);
    await retire('a');
    await state.set('state', Buffer.from('engine:rotation:progress'), randomBytes(3));
    const { items } = await state.scan({ table: 'state', prefix: new Uint8Array(0), limit: 100 });
    expect(items).toHaveLength(4);
    expect(items.flatMap((row) => neededKeyOf(row.key, row.value) ?? [])).toEqual([key('t', 'kms')]);
  });
});
