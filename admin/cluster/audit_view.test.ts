import { describe, expect, test } from 'vitest';
import { auditReportRow } from '../../backend/state/audit_report.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { auditHaltedKey } from '../../backend/state/lineage.ts';
import { auditWarnings, readWarnings, refuseWhileHalted, viewAudit } from './audit_view.ts';

describe('what an operator reads of the audit', () => {
  test('names the store that asks, on both backends', async () => {
    const state = new MemoryState();
    expect(auditWarnings(await viewAudit(state), { hasNodes: true })).toEqual([]);
    const awaitingApproval = [{ node: 0, orphans: 3, shards: 20 }];
    const report = { finishedMs: 5, shards: 40, orphans: 4, deleted: 1, awaitingApproval };
    await auditReportRow.write(state, report);
    const view = await viewAudit(state);
    expect(view).toEqual({ halted: false, finishedMs: 5, orphans: 4, deleted: 1, awaitingApproval });
    expect(auditWarnings(view, { hasNodes: true })[0]).toMatch(/^node 0: 3 of 20 shards are named by no/);
    expect(auditWarnings(view, { hasNodes: false })[0]).toMatch(/^the content directory: 3 of 20 files are/);
  });

  test.each([
    ['restored 0123', 'the metadata was restored from a backup'],
    ['node 3 served other metadata than this', 'node 3 served other metadata than this'],
  ])('says why nothing is deleted: %s', async (value, reason) => {
    const state = new MemoryState();
    await state.set('state', auditHaltedKey, Buffer.from(value));
    const [line, ...more] = auditWarnings(await viewAudit(state), { hasNodes: true });
    expect(line).toContain(`nothing is deleted: ${reason}`);
    expect(line).toContain("'s3d admin audit resume'");
    expect(more).toEqual([]);
    await expect(refuseWhileHalted(state)).rejects.toThrow(reason);
    await state.delete('state', auditHaltedKey);
    await refuseWhileHalted(state);
    state.failure = new Error('no leader');
    const unreadable: unknown = expect.stringContaining('no leader');
    expect(await readWarnings(state, { hasNodes: true })).toEqual([unreadable, unreadable]);
  });
});
