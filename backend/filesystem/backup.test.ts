import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { decodeCounter, encodeCounter } from '../../s3db/locks/lock_rows.ts';
import { decodeBackup, type BackupRow } from '../../s3db/state/backup_file.ts';
import { databaseOf, localBackup, type LocalDatabases } from './backup.ts';
import { LocalState } from './local_state.ts';

const bytes = (text: string): Buffer => Buffer.from(text);
const options = { clusterId: 'ab'.repeat(16), nowMs: 1000 };

async function openDatabases(): Promise<LocalDatabases> {
  const directory = await mkdtemp(join(tmpdir(), 's3d-backup-'));
  const state = await LocalState.open(join(directory, 'state'));
  const users = await LocalState.open(join(directory, 'users'));
  onTestFinished(async () => {
    await Promise.all([state.close(), users.close()]);
    await rm(directory, { recursive: true });
  });
  return { state, users };
}

async function rowsOf(pieces: AsyncIterable<Uint8Array>): Promise<BackupRow[]> {
  const rows: BackupRow[] = [];
  await decodeBackup(pieces, { rows: async (some) => void rows.push(...some) });
  return rows;
}

test('has the rows of both databases at one moment, in order and without the clock', async () => {
  const databases = await openDatabases();
  const { state, users } = databases;
  await state.set('versions', bytes('v'), bytes('1'));
  await state.set('objects', bytes('o'), bytes('2'));
  await state.set('state', bytes('runtime-config'), bytes('3'));
  await users.set('users', bytes('u'), bytes('4'));
  await users.set('state', bytes('rate-limits'), bytes('5'));
  async function* whileWriting(): AsyncGenerator<Uint8Array> {
    for await (const piece of localBackup(databases, options)) {
      await state.delete('objects', bytes('o'));
      await users.set('users', bytes('later'), bytes('6'));
      yield piece;
    }
  }
  const rows = await rowsOf(whileWriting());
  expect(rows.map(([key, value]) => `${databaseOf(key)}: ${String(Buffer.concat([key, value]))}`)).toEqual([
    'state: objects\0o2',
    'users: state\0rate-limits5',
    'state: state\0runtime-config3',
    'users: users\0u4',
    'state: versions\0v1',
  ]);
  const { logTime } = await decodeBackup(localBackup(databases, options));
  expect(Math.abs(Date.parse(logTime ?? '') - state.timeMs())).toBeLessThan(60_000);
});

test('takes the higher fencing token of a counter that both databases have', async () => {
  const databases = await openDatabases();
  for (const [counter, ofState, ofUsers] of [
    [1, 7, 3],
    [2, 4, 9],
  ] as const) {
    await databases.state.set('state', bytes(`lock:token:${counter}`), encodeCounter(ofState));
    await databases.users.set('state', bytes(`lock:token:${counter}`), encodeCounter(ofUsers));
  }
  const rows = await rowsOf(localBackup(databases, options));
  expect(rows.map(([, value]) => decodeCounter(value))).toEqual([7, 9]);
});
