import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { auditApprovedKey } from '../state/audit_report.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { Lineage } from '../state/lineage.ts';
import { FileDataStore } from './file_data_store.ts';
import { FileAudit } from './file_audit.ts';

const orphans = 7;
let directory: string;
let state: MemoryState;
let data: FileDataStore;
let audit: FileAudit;

async function filesLeft(): Promise<number> {
  const names = await readdir(directory, { recursive: true });
  return names.filter((name) => /[0-9a-f]{64}-\d+$/.test(name)).length;
}

/** Writes 307 files and references 300 of them. So a little more than 2% are orphans. A pass removes at most 2. */
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-orphans-'));
  state = new MemoryState();
  data = await FileDataStore.open(directory);
  const lineage = new Lineage({ state, clock: { nowMs: Date.now }, randomBytes, logger: quietLogger });
  await new FileAudit({ state, data, lineage, logger: quietLogger, clock: Date.now }).prepare();
  for (let i = 0; i < 300 + orphans; i++) {
    const id = randomBytes(32);
    const name = id.toString('hex');
    // Use the same names as the store, but don't wait for the disk.
    await writeFile(join(directory, name.slice(0, 2), `${name}-1`), 'x');
    if (i < 300) await state.set('objects', id, Buffer.of(1));
  }
  await data.close();
  data = await FileDataStore.open(directory);
  audit = new FileAudit({ state, data, lineage, logger: quietLogger, clock: Date.now, maxOrphans: 2 });
});
afterEach(async () => {
  await audit.close();
  await data.close();
  await rm(directory, { recursive: true });
});

describe('the audit of a content directory', () => {
  it('judges by all orphans, also where it removes only some at a time', async () => {
    expect(await audit.run()).toMatchObject({ orphans, deleted: 0 });
    expect(await filesLeft()).toBe(300 + orphans);
  });

  it.each([
    { lostRows: 0, questions: 0 },
    { lostRows: 92, questions: 0 },
    { lostRows: 93, questions: 1 },
    { lostRows: 300, questions: 1 },
  ])(
    'keeps all files, and asks only if a crash does not explain them: %o',
    async ({ lostRows, questions }) => {
      const keys = await Array.fromAsync(state.listKeys('objects', Buffer.of()));
      for (const key of keys.slice(0, lostRows)) await state.delete('objects', key);
      expect((await audit.run())?.awaitingApproval).toHaveLength(questions);
      expect(await filesLeft()).toBe(300 + orphans);
    },
  );

  it('asks about few orphans too if the directory has no lineage mark, and gives it none', async () => {
    const mark = vi.spyOn(data, 'mark').mockResolvedValue(undefined);
    expect(await audit.run()).toMatchObject({ deleted: 0, awaitingApproval: [{ orphans }] });
    expect(mark.mock.calls.flat().filter(Boolean)).toEqual([]);
  });

  it('waits for the check of the metadata, and can be closed meanwhile', async () => {
    const check = Promise.withResolvers<boolean>();
    Object.assign(state, { isChecked: () => check.promise });
    await state.set('state', auditApprovedKey, Buffer.of(1));
    const listing = vi.spyOn(data, 'earlierContents');
    audit.start();
    await audit.close();
    expect(listing).not.toHaveBeenCalled();
  });

  it('begins when the check has passed', async () => {
    const check = Promise.withResolvers<boolean>();
    Object.assign(state, { isChecked: () => check.promise });
    audit.start();
    await audit.approve();
    check.resolve(true);
    await expect.poll(filesLeft).toBe(300);
  });

  it('judges and removes nothing if the metadata is damaged', async () => {
    Object.assign(state, { isChecked: () => Promise.resolve(false) });
    await audit.approve();
    expect(await audit.run()).toBeUndefined();
    expect(await filesLeft()).toBe(300 + orphans);
  });

  it('removes all that was approved, pass by pass', async () => {
    audit.start();
    await audit.approve();
    await expect.poll(filesLeft).toBe(300);
    await expect.poll(() => state.exists('state', auditApprovedKey)).toBe(false);
  });
});
