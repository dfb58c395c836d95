import { randomBytes } from 'node:crypto';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { describeJob } from '../../admin/jobs/routes.ts';
import type { LeasedRun } from '../../backend/jobs/lease.ts';
import { LeasedLoop, leasedRound } from '../../backend/jobs/leased_loop.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { Job } from '../../base/async/job.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { JobBoard } from './job_board.ts';

const pollMs = 5000;
const hourMs = 3_600_000;

/** Returns a store, and a function that starts a gateway with an hourly job under a lease. */
function setUp() {
  const clock = new ManualClock();
  const state = new MemoryState();
  async function start(work: (run: LeasedRun) => Promise<void> = () => Promise.resolve()) {
    const board = new JobBoard({ logger }, clock);
    const job = new Job({ name: 'repair', scope: 'store', unit: 'rows', pauseRisk: 'nothing heals', clock });
    const rounds = vi.fn(work);
    const loop = new LeasedLoop({
      ...{
        name: 'it',
        failure: 'failed',
        holder: 'test',
        key: Buffer.from('repair-lease'),
        leaseMs: 2 * hourMs,
      },
      ...{ state, clock, logger, randomBytes, pauseMs: hourMs, jobs: [job] },
      turn: (run) => leasedRound(job, run, rounds),
    });
    board.add(job);
    loop.start();
    board.follow(state);
    const stop = (): Promise<void> => loop.close().then(() => board.close());
    onTestFinished(stop);
    await clock.advance(0);
    return { board, rounds, stop, state: async () => (await board.known())[0]?.state };
  }
  return { clock, state, start };
}

describe('JobBoard', () => {
  it('passes an order from any gateway to the one with the lease, once', async () => {
    const { clock, start } = setUp();
    const [holder, other] = [await start(), await start()];
    expect([await holder.state(), await other.state()]).toEqual(['idle', 'standby']);
    await other.board.order('repair', 'run');
    await clock.advance(3 * pollMs);
    expect(holder.rounds).toHaveBeenCalledTimes(2);
    expect(other.rounds).not.toHaveBeenCalled();
  });

  it('keeps a pause when the lease changes hands and after a restart, and warns of it', async () => {
    const { clock, start } = setUp();
    const [holder, other] = [await start(), await start()];
    await holder.board.order('repair', 'pause');
    await holder.stop();
    const restarted = await start();
    await clock.advance(hourMs);
    expect([other, restarted].map(({ rounds }) => rounds.mock.calls.length)).toEqual([0, 0]);
    expect(other.board.warnings()).toEqual([expect.stringContaining('repair is paused, so nothing heals')]);
    await expect(other.board.order('repair', 'run')).rejects.toMatchObject({ code: 'JobPaused' });
    await other.board.order('repair', 'resume');
    await clock.advance(pollMs);
    expect(restarted.rounds).toHaveBeenCalledOnce();
    expect(restarted.board.warnings()).toEqual([]);
  });

  it('starts no job before the orders could be read', async () => {
    const { clock, state, start } = setUp();
    const scan = vi.spyOn(state, 'scan').mockRejectedValue(new UnavailableError('away'));
    const { rounds } = await start();
    await clock.advance(pollMs);
    expect(rounds).not.toHaveBeenCalled();
    scan.mockRestore();
    await clock.advance(pollMs);
    expect(rounds).toHaveBeenCalledOnce();
  });

  it('shows a job as failing while its lease cannot be read, also on standby', async () => {
    const { clock, state, start } = setUp();
    const gateways = [await start(), await start()];
    const states = () => Promise.all(gateways.map((gateway) => gateway.state()));
    const get = vi.spyOn(state, 'get').mockRejectedValue(new UnavailableError('away'));
    await clock.advance(hourMs);
    expect(await states()).toEqual(['failing', 'failing']);
    get.mockRestore();
    await clock.advance(hourMs);
    expect(await states()).toEqual(['idle', 'standby']);
  });

  it('shows the last known state of a linked pause while it cannot be read', async () => {
    const { board, state } = await setUp().start();
    const read = vi.fn(() => Promise.resolve(true));
    board.link('repair', { pause: { read, write: () => Promise.resolve() } });
    expect(await state()).toBe('paused');
    read.mockRejectedValue(new UnavailableError('away'));
    expect(await state()).toBe('paused');
    read.mockResolvedValue(false);
    expect(await state()).toBe('idle');
  });

  it('ends a running round at its next step, even if the pause is over soon after', async () => {
    const { start } = setUp();
    const end = Promise.withResolvers<undefined>();
    const { board, rounds } = await start(() => end.promise);
    const { keep } = rounds.mock.calls[0]![0];
    const kept = [await keep()];
    await board.order('repair', 'pause');
    const whilePausing = await board.list();
    kept.push(await keep());
    await board.order('repair', 'resume');
    kept.push(await keep());
    end.resolve(undefined);
    expect(whilePausing).toMatchObject([{ state: 'running', isPaused: true }]);
    expect(kept).toEqual([true, false, false]);
  });
});

it('shows a job that gateways share as a whole on each of them, and warns if it is late', async () => {
  const clock = new ManualClock();
  const interval = { ms: () => hourMs, remedy: 'add a host' };
  const gateways = ['leader', 'helper', 'bystander'].map((name) => {
    const board = new JobBoard({ logger }, clock);
    const job = new Job({ name: 'scan', scope: 'store', unit: 'rows', clock, interval });
    if (name !== 'leader') job.lease = 'elsewhere';
    board.add(job);
    job.setPaused(false);
    return { name, board, job };
  });
  for (const { name, board } of gateways) {
    const reports = gateways.filter((other) => other.name !== name);
    board.hear(() =>
      Promise.all(
        reports.map(async (other) => ({
          ...{ name: other.name, adminUrl: '', servesS3: true, eventTargets: [], atMs: clock.nowMs() },
          jobs: (await other.board.known({ isLocal: true })).map(describeJob),
        })),
      ),
    );
  }
  for (let step = 0; step <= 64; step += 1) {
    if (step > 0) await clock.advance(10_000);
    gateways[0]!.job.did(10);
    gateways[1]!.job.did(30);
    gateways[0]!.job.reached(step / 1024);
  }
  for (const { board } of gateways) {
    expect(await board.known()).toMatchObject([{ perSecond: 4, share: 1 / 16, leftSeconds: 9600 }]);
    expect(await board.delays()).toEqual([
      expect.stringMatching(/^the job scan needs 2.* every .*; add a host$/),
    ]);
    board.link('scan', { progress: async () => ({ left: 400 }) });
    expect(await board.known()).toMatchObject([{ leftSeconds: 100, delay: { intervalSeconds: 3600 } }]);
  }
});
