import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { sleep } from '../../../base/time/clock.ts';
import { Job } from '../../../base/async/job.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { AuditWorker } from './audit_worker.ts';

it('gives each job its turns while the others have work without end', async () => {
  const clock = new ManualClock();
  const turns = { audit: 0, sweep: 0, removals: 0 };
  const job = (name: string): Job => new Job({ name, scope: 'store', unit: 'shards', clock });
  const endless = (name: keyof typeof turns) => async (run: LeasedRun) => {
    turns[name] += 1;
    while (!run.signal.aborted && (await run.keep())) await sleep(1000, { clock, signal: run.signal });
  };
  const worker = AuditWorker.open({
    audit: { job: job('audit'), auditIfDue: endless('audit') },
    sweep: { job: job('sweep'), sweep: endless('sweep') },
    removals: { job: job('removals'), drain: endless('removals') },
    lineage: { follow: () => Promise.resolve() },
    ...{ state: new MemoryState(), clock, logger: quietLogger, randomBytes, holder: 'test' },
  });
  await expect.poll(() => turns.audit).toBe(1);
  await clock.advance(12_000);
  await worker.close();
  expect(turns).toEqual({ audit: 3, sweep: 3, removals: 3 });
});
