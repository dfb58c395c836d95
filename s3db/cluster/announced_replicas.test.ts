import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { mintRequestId } from '../request_id.ts';
import { StateMachine } from '../state/state_machine.ts';
import { encodeBatch, encodeBatchCommand } from '../wire/command.ts';
import { announcement, Announcements, withdrawal } from './announced_replicas.ts';

const four = { id: 4, host: 'four.example', port: 1, raftPort: 2 };
const startMs = 1_700_000_000_000;
let directory: string;
let state: StateMachine;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3db-announced-'));
  state = await StateMachine.open(join(directory, 'a'));
});
afterEach(async () => {
  await state.close();
  await rm(directory, { recursive: true });
});

async function apply(batch: ReturnType<typeof announcement>): Promise<void> {
  const requestId = mintRequestId(startMs);
  const data = encodeBatchCommand({ timestampMs: startMs, requestId, body: encodeBatch(batch) });
  await state.apply([{ term: 1, index: state.applied.index + 1, type: 'command', data }], () => undefined);
}

it('reads announcements again only when the state has changed', async () => {
  const scan = vi.spyOn(state, 'scan');
  const announcements = new Announcements();
  for (let i = 0; i < 10; i++) expect(await announcements.read(state)).toEqual([]);
  expect(scan).toHaveBeenCalledTimes(1);
  await apply(announcement(four));
  for (let i = 0; i < 10; i++) expect(await announcements.read(state)).toEqual([four]);
  expect(scan).toHaveBeenCalledTimes(2);
  await apply(withdrawal(four.id));
  expect(await announcements.read(state)).toEqual([]);
});
