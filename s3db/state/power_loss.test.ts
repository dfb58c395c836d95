import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PowerLoss } from '../../base/files/testing/power_loss.ts';
import { LevelPowerLoss } from '../../base/level/testing/level_power_loss.ts';
import type { Entry } from '../raft/types.ts';
import { loadIdentity } from '../replica/replica_identity.ts';
import { mintRequestId } from '../request_id.ts';
import { encodeBatch, encodeBatchCommand } from '../wire/command.ts';
import { StateMachine } from './state_machine.ts';

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));
const timestampMs = 1_700_000_000_000;

function entryAt(index: number, key: string): Entry {
  const operations = [{ type: 'put', table: 't', key: bytes(key), value: bytes('value') }] as const;
  const body = encodeBatch({ conditions: [], operations });
  const data = encodeBatchCommand({ timestampMs, requestId: mintRequestId(timestampMs), body });
  return { term: 1, index, type: 'command', data };
}

describe('a power loss', () => {
  let directory: string;
  let left: string;
  let loss: LevelPowerLoss;
  let machine: StateMachine;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3db-power-'));
    left = join(directory, 'left');
    loss = new LevelPowerLoss();
    machine = await StateMachine.open(join(directory, 'a'));
    await machine.apply([entryAt(1, 'a'), entryAt(2, 'b')], () => undefined);
  });
  afterEach(async () => {
    loss.stop();
    await machine.close();
    await rm(directory, { recursive: true });
  });

  it('takes no entry once its application has resolved', async () => {
    await loss.copy(join(directory, 'a'), left);
    const found = await StateMachine.open(left);
    expect(found.applied.index).toBe(2);
    expect(await found.get('t', bytes('b'))).toEqual(bytes('value'));
    await found.close();
  });

  it('takes held entries only until they are flushed, and always whole', async () => {
    await machine.apply([entryAt(3, 'c')], () => undefined, { mayHold: true });
    await machine.flush();
    await machine.apply([entryAt(4, 'd')], () => undefined, { mayHold: true });
    await loss.copy(join(directory, 'a'), left);
    const found = await StateMachine.open(left);
    expect(found.applied.index).toBe(3);
    expect([await found.get('t', bytes('c')), await found.get('t', bytes('d'))]).toEqual([
      bytes('value'),
      undefined,
    ]);
    await found.close();
  });

  it('takes nothing of a snapshot once it is staged', async () => {
    const configuration = { voters: [1n], learners: [], removed: [] };
    const snapshot = await machine.openSnapshot((index) => ({ index, term: 1, configuration }));
    const other = await StateMachine.open(join(directory, 'b'));
    await other.stage(snapshot.pieces());
    await snapshot.close();
    await loss.copy(join(directory, 'b'), left);
    await other.close();
    const [staged = ''] = (await readdir(left)).filter((name) => name.startsWith('incoming'));
    // The installation renames the snapshot's directory to that of the newest state.
    await rename(join(left, staged), join(left, 'state-000002'));
    const found = await StateMachine.open(left);
    expect(found.applied.index).toBe(2);
    expect(await found.get('t', bytes('b'))).toEqual(bytes('value'));
    await found.close();
  });

  it('takes no directory of a new replica', async () => {
    const disk = join(directory, 'disk');
    await mkdir(disk);
    const files = await PowerLoss.watch(disk);
    const replica = join(disk, 'srv/db');
    const { replicaId } = await loadIdentity(replica, 1);
    const other = await StateMachine.open(replica);
    try {
      await files.copy(left);
    } finally {
      files.stop();
      await other.close();
    }
    // LevelDB syncs its own files, which PowerLoss can't see.
    expect(await readdir(join(left, 'srv/db'))).toContain('state-000001');
    expect((await loadIdentity(join(left, 'srv/db'), 1)).replicaId).toBe(replicaId);
  });
});
