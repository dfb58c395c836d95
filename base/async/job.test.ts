import { describe, expect, it } from 'vitest';
import { Job } from './job.ts';
import { ManualClock } from '../testing/manual_clock.ts';

function setUp() {
  const clock = new ManualClock();
  return { clock, job: new Job({ name: 'it', scope: 'store', unit: 'rows', clock }) };
}

describe('Job', () => {
  it('has a rate and a time left only while it advances', async () => {
    const { clock, job } = setUp();
    const unknown = { perSecond: undefined, leftSeconds: undefined };
    job.did(10);
    expect(job.status({ left: 100, leftSeconds: 5 })).toMatchObject({ ...unknown, left: 100, done: 10 });
    await clock.advance(2000);
    job.did(10);
    expect(job.status({ left: 100 })).toMatchObject({ perSecond: 5, leftSeconds: 20 });
    expect(job.status()).toMatchObject({ perSecond: 5, leftSeconds: undefined, share: undefined });
    await clock.advance(61_000);
    expect(job.status({ left: 100 })).toMatchObject(unknown);
  });

  it('estimates the end of a pass from its own part of it, without the time of a pause', async () => {
    const { clock, job } = setUp();
    const step = async (share: number): Promise<void> => {
      await clock.advance(10_000);
      job.did(1);
      job.reached(share);
    };
    await step(0.25);
    await step(0.5);
    expect(job.status()).toMatchObject({ share: 0.5, leftSeconds: 20 });
    job.setPaused(true);
    expect(job.status()).toMatchObject({ state: 'paused', share: 0.5, leftSeconds: undefined });
    await clock.advance(3_600_000);
    job.setPaused(false);
    await step(0.625);
    await step(0.75);
    expect(job.status().leftSeconds).toBe(20);
  });

  it('is failing until a round succeeds, and keeps the last error', async () => {
    const { clock, job } = setUp();
    const failing = job.round(() => Promise.reject(new Error('broken')));
    expect(job.status().state).toBe('running');
    await expect(failing).rejects.toThrow('broken');
    expect(job.status().state).toBe('failing');
    await clock.advance(1000);
    await job.round(() => Promise.resolve());
    expect(job.status()).toMatchObject({
      state: 'idle',
      errors: 1,
      lastError: { atMs: clock.startMs, message: 'broken' },
      lastRunMs: clock.startMs + 1000,
    });
  });
});

describe('a job with an interval', () => {
  const hourMs = 3_600_000;
  function hourly() {
    const clock = new ManualClock();
    const interval = { ms: () => 10 * hourMs, remedy: 'hurry' };
    const job = new Job({ name: 'it', scope: 'store', unit: 'rows', clock, interval });
    const after = async (hours: number, share: number | undefined) => {
      await clock.advance(hours * hourMs);
      job.reached(share);
      return job.status().delay?.passSeconds;
    };
    return { job, after };
  }

  it('is late only after it was watched for a while, and until a pass is in time', async () => {
    const { after } = hourly();
    expect(await after(100, 0.5)).toBeUndefined();
    expect(await after(0.5, 0.501)).toBeUndefined();
    expect(await after(0.5, 0.55)).toBeCloseTo(20 * 3600);
    expect(await after(9, 1)).toBeCloseTo(20 * 3600);
    expect(await after(0, undefined)).toBeCloseTo(20 * 3600);
    expect(await after(0, 0)).toBeCloseTo(20 * 3600);
    expect(await after(0.1, undefined)).toBeUndefined();
  });

  it('is late if it stands still for a whole interval', async () => {
    const { after } = hourly();
    expect([await after(0, 0), await after(9, 0), await after(2, 0)]).toEqual([
      undefined,
      undefined,
      11 * 3600,
    ]);
  });

  it('does not count the time in which another process had the lease', async () => {
    const { job, after } = hourly();
    await after(0, 0.1);
    job.lease = 'elsewhere';
    job.lease = 'mine';
    expect(await after(50, 0.2)).toBeUndefined();
  });
});
