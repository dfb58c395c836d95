import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Admission } from '../../base/async/admission.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { Status } from '../raft/types.ts';
import type { ClusterRows } from './cluster_rows.ts';
import { StateComparer } from './state_comparer.ts';

test('a comparison lets requests run within a page of rows, and rests with the jobs', async () => {
  const clock = new ManualClock();
  const admission = new Admission({ clock });
  admission.requestStarted();
  const comparison = { id: 'one', path: '', startedMs: 0 };
  const seen = { rows: 0, reports: 0 };
  const comparer = new StateComparer({
    admission,
    cluster: () => ({ comparison }) as ClusterRows,
    status: () => ({ id: 1n }) as Status,
    write: () => Promise.resolve(void (seen.reports += 1)),
    logTimeMs: () => 0,
    othersAreUp: () => true,
    onDiffers: () => expect.unreachable(),
    newId: () => 'two',
    logger: quietLogger,
  });
  async function* page() {
    for (; seen.rows < 10_000; seen.rows += 1)
      yield await Promise.resolve([Buffer.from(`${seen.rows}`), Buffer.from('value')] as const);
  }
  comparer.compare(comparison, page());
  await setImmediate();
  expect(seen.rows).toBeLessThan(100);

  await clock.advance(1000);
  for (let turn = 0; turn < 1000; turn += 1) await setImmediate();
  expect(seen.reports).toBe(0);
  await clock.advance(1000);
  await expect.poll(() => seen, { timeout: 20_000 }).toEqual({ rows: 10_000, reports: 1 });
});
