import { beforeEach, expect, it, vi } from 'vitest';
import { isEssential } from '../../s3db/database.ts';
import { hastyClock, reportArchive, stallArchive, whileArchiving } from '../testing/fake_archiver.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { awaitArchived, beforeCopy } from './archive_hold.ts';

const { signal } = new AbortController();
let state: MemoryState;
let nowMs: number;

beforeEach(() => {
  state = new MemoryState();
  nowMs = 2_000_000_000_000;
  state.timeMs = () => nowMs;
});

async function isArchived(newestMs = nowMs): Promise<boolean> {
  return newestMs < (await awaitArchived(state, { newestMs, signal, clock: hastyClock })).beforeMs;
}

it('holds and writes nothing without an archive', async () => {
  expect(await isArchived()).toBe(true);
  await (
    await beforeCopy(state)
  )();
  expect(state.rows.size).toBe(0);
});

it.each([
  ['waiting', true],
  ['yielded', true],
  ['starting', false],
  ['running', false],
] as const)('with a silent archive that is %s, frees: %s', async (reported, isFreed) => {
  await reportArchive(state, { state: reported });
  expect(await isArchived()).toBe(isFreed);
});

it('is released by a copy that began after the request, also in a full database', async () => {
  await reportArchive(state);
  const batch = vi.spyOn(state, 'batch');
  expect(await whileArchiving(state, () => Promise.all([isArchived(), isArchived()]))).toEqual([true, true]);
  expect(batch.mock.calls.every(([sent]) => isEssential(sent))).toBe(true);
});

it('is not released by a copy that began before the request', async () => {
  await stallArchive(state);
  const confirm = await beforeCopy(state);
  const waiting = isArchived();
  await new Promise(setImmediate);
  await confirm();
  expect(await waiting).toBe(false);
});

it('needs no request for rows that are much older than the last answer', async () => {
  await reportArchive(state);
  await whileArchiving(state, isArchived);
  expect(await isArchived(nowMs - 600_000)).toBe(true);
  expect(await isArchived(nowMs - 30_000)).toBe(false);
});

it('says how long the archive has been stuck, without asking again', async () => {
  await stallArchive(state);
  nowMs += 60_000;
  const batch = vi.spyOn(state, 'batch');
  expect(await awaitArchived(state, { newestMs: nowMs, signal })).toMatchObject({ stuckMs: 60_000 });
  expect(batch).not.toHaveBeenCalled();
});
