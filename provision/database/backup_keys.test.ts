import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { KeyRegister, rowKey, type UsedKey } from '../../backend/content/encryption/key_register.ts';
import { LocalState } from '../../backend/filesystem/local_state.ts';
import { encodeBackup, type BackupRow } from '../../s3db/state/backup_file.ts';
import { readBackup } from './backup.ts';
import { describeKeys } from './backup_keys.ts';

let directory: string;
let state: LocalState;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'backup-keys-'));
  state = await LocalState.open(join(directory, 'state'));
});
afterEach(async () => {
  await state.close();
  await rm(directory, { recursive: true });
});

function key(id: string, use: UsedKey['use']): UsedKey {
  return { id, use, fingerprint: new Uint8Array(8).fill(id.charCodeAt(0)) };
}

async function* rowsOfState(): AsyncGenerator<BackupRow> {
  yield [Buffer.from('objects\0encryption/key/'), randomBytes(20)];
  const { items } = await state.scan({ table: 'state', prefix: new Uint8Array(0), limit: 100 });
  for (const row of items) yield [Buffer.concat([Buffer.from('state\0'), row.key]), row.value];
}

async function keysOfBackup(): Promise<readonly UsedKey[]> {
  const head = {
    cluster: '00'.repeat(16),
    index: 1,
    term: 1,
    logTime: null,
    created: '2026-01-01T00:00:00Z',
  };
  const pieces: Uint8Array[] = [];
  for await (const piece of encodeBackup(head, rowsOfState())) pieces.push(piece);
  const file = join(directory, 'backup');
  await writeFile(file, Buffer.concat(pieces));
  return (await readBackup(file)).keys;
}

test('a backup names the keys that its content needs, not those that were retired before', async () => {
  expect(describeKeys(await keysOfBackup())).toEqual([]);
  const register = new KeyRegister({ state, randomBytes });
  await register.activate([key('a', 'rest')]);
  for (const used of [key('a', 'rest'), key('t', 'kms')]) await register.use(used);
  const early = await keysOfBackup();
  await register.activate([key('b', 'rest')]);
  await register.use(key('b', 'rest'));
  for (const row of (await register.read()).replaced()) {
    const marked = await register.mark(row);
    expect(marked !== undefined && (await register.retire(marked))).toBe(true);
  }
  expect(early.map(({ id }) => id).sort()).toEqual(['a', 't']);
  expect((await keysOfBackup()).map(({ id }) => id).sort()).toEqual(['b', 't']);
  expect(describeKeys(early)).toEqual([expect.stringContaining(`a (${'61'.repeat(8)})`)]);
});

test('a row that this version can not read counts as that of a needed key', async () => {
  await state.set('state', rowKey(key('new', 'rest')), Buffer.from([9, 1, 2]));
  await state.set('state', rowKey(key('team', 'kms')), Buffer.from([]));
  expect(await keysOfBackup()).toEqual([key('team', 'kms'), key('new', 'rest')]);
});

test('a backup names the version of a key in Vault that it needs', async () => {
  await new KeyRegister({ state, randomBytes }).use({
    ...key('a', 'rest'),
    vaultKey: 's3d',
    probe: 'vault:v3:p',
  });
  expect(describeKeys(await keysOfBackup())).toEqual([expect.stringContaining('a (version 3 of vault:s3d)')]);
});
