import { describe, expect, it } from 'vitest';

import { missedBackup, readBackups, recordBackup } from './backup_rows.ts';
import { MemoryState } from '../testing/memory_state.ts';

const hourMs = 3_600_000;
const startMs = 2_000_000_000_000;

const at = (...hours: readonly number[]): { createdMs: number; index: number }[] =>
  hours.map((hour) => ({ createdMs: startMs + hour * hourMs, index: hour }));

describe('the record of backups', () => {
  it('has the newest ones, oldest first', async () => {
    const state = new MemoryState();
    expect(await readBackups(state)).toEqual([]);
    const all = at(...Array.from({ length: 12 }, (_, i) => i * 24));
    for (const backup of all) {
      const { items } = await state.scan({
        table: 'state',
        prefix: Buffer.from('metadata-backup/'),
        limit: 100,
      });
      // Record it twice, as happens when the first answer is lost.
      for (let i = 0; i < 2; i += 1) {
        const operations = recordBackup(
          backup,
          items.map(({ key }) => key),
        );
        await state.batch({ conditions: [], operations });
      }
    }
    expect(await readBackups(state)).toEqual(all.slice(-8));
  });

  it('tells when regular backups have stopped', () => {
    const missed = (hours: readonly number[], now: number): string | undefined =>
      missedBackup(at(...hours), startMs + now * hourMs);
    expect(missed([], 1000)).toBeUndefined();
    expect(missed([0, 24], 1000)).toBeUndefined();
    expect(missed([0, 24, 48], 96)).toBeUndefined();
    expect(missed([0, 24, 48], 97)).toContain('the last backup of the metadata is 49 h old');
    expect(missed([0, 0.1, 0.2], 2)).toBeUndefined();
  });
});
