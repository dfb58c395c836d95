import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { freedKeysFolder } from '../../../backend/minio_disks/disk.ts';
import { MemoryState } from '../../../backend/testing/memory_state.ts';
import type { ReadOptions } from '../../../s3db/database.ts';
import type { ProcessContext } from '../../process/context.ts';
import { StateGate } from '../../process/state_gate.ts';
import { OldStateWatch } from './watch.ts';

const nothing = (): undefined => undefined;
const mark = vi.fn<() => Promise<undefined>>();
const examineArchive = vi.fn<() => Promise<string | undefined>>();
let ids: number[];
let state: MemoryState;
let gate: StateGate;
let close: () => Promise<void>;

function start(minioDisks: string[] = []): Promise<OldStateWatch> {
  const context = {
    config: { minio: { disks: minioDisks, host_disks: [] } },
    logger: { debug: nothing, info: nothing, warn: nothing, error: nothing },
    roles: { nodes: [], isWholeStore: true },
    settings: { code: { data: 2, parity: 2 } },
    shutdown: { add: (_: string, step: typeof close) => (close = step) },
  };
  const storage = { mark, usage: async () => ({ shards: 0 }) };
  const nodes = () => ids.map((id) => ({ id, isLocal: true, state: () => 'up', storage }));
  const parts = { state, gate, nodes, examineArchive, refreshMembers: async () => undefined };
  return OldStateWatch.start(
    context as unknown as ProcessContext,
    { ...parts, databases: { current: new Map() } } as never,
  );
}

beforeEach(() => {
  ids = [0];
  state = new MemoryState();
  gate = new StateGate(StateGate.memory(), new AbortController().signal);
  for (const witness of [mark, examineArchive]) witness.mockReset().mockResolvedValue(undefined);
});
afterEach(() => close());

test('the first request waits for a disk that is up, but has not answered', async () => {
  mark.mockRejectedValue(new Error('no answer'));
  const watch = await start();
  expect(gate.passage).toBe('unchecked');
  mark.mockResolvedValue(undefined);
  await expect.poll(() => gate.passage, { timeout: 15_000 }).toBe('open');
  expect(watch.warnings()).toEqual([]);
});

test('a read that may be stale is not held up by the check, but is refused by a verdict', async () => {
  mark.mockRejectedValue(new Error('no answer'));
  await start();
  const read = (options: ReadOptions) =>
    gate.guarding(state as never).get('users', Uint8Array.of(1), options);
  await expect(read({ deadlineMs: 1 })).rejects.toThrow('could not be compared');
  await expect(read({ deadlineMs: 1, consistency: 'stale' })).resolves.toBeUndefined();
  gate.set('closed', 'outdated');
  await expect(read({ consistency: 'stale' })).rejects.toThrow('outdated');
});

test("health isn't good while the archive can't be compared", async () => {
  examineArchive.mockRejectedValue(new Error('no answer'));
  const watch = await start();
  expect(gate.passage).toBe('open');
  expect(watch.warnings()).toEqual([{ unknown: expect.stringContaining('the archive') as string }]);
});

test("nothing is served while a verdict can't be written", async () => {
  await start();
  expect(gate.passage).toBe('open');
  vi.spyOn(state, 'batch').mockRejectedValue(new Error('writes fail'));
  examineArchive.mockResolvedValue('the archive goes on');
  ids.push(1);
  await expect.poll(() => gate.passage, { timeout: 15_000 }).toBe('unchecked');
});

test.each([true, false])('the verdict says whether files of MinIO were freed since: %s', async (isFreed) => {
  const disk = await mkdtemp(join(tmpdir(), 's3d-old-state-'));
  onTestFinished(() => rm(disk, { recursive: true }));
  await mkdir(join(disk, freedKeysFolder), { recursive: true });
  if (isFreed) await writeFile(join(disk, freedKeysFolder, 'photos'), '1\n');
  examineArchive.mockResolvedValue('the archive goes on');
  await start([disk]);
  expect(gate.reason).toContain('accept-older');
  expect(gate.reason.includes("MinIO's files may have been freed")).toBe(isFreed);
  // Clients without a key get this text too.
  expect(gate.reason).not.toContain('photos');
});
