import { describe, expect, it } from 'vitest';
import { LearnedTime } from './learned_time.ts';

describe('LearnedTime', () => {
  it('goes on from what the database said, and asks again before that is too old', async () => {
    let monotonicMs = 0;
    let asked = 0;
    const answers: (number | undefined | Error)[] = [];
    const time = new LearnedTime({
      ask: async () => {
        asked++;
        const answer = answers.shift();
        if (answer instanceof Error) throw answer;
        return answer;
      },
      wall: () => 777_000_000,
      monotonic: () => monotonicMs,
    });
    expect([time.nowMs(), time.keepRecent()]).toEqual([undefined, false]);
    answers.push(new Error('unreachable'), 5000);
    await expect(time.forRequestId(100)).rejects.toThrow('unreachable');
    expect(await time.forRequestId(100)).toBe(5000);
    monotonicMs = 9000;
    expect(await time.forRequestId(100)).toBe(14_000);
    expect(asked).toBe(2);
    // The clock asks in the background. Nobody needs the result yet, so a failure does not matter.
    monotonicMs = 11_000;
    answers.push(new Error('unreachable'), 50_000);
    expect(await time.forRequestId(100)).toBe(16_000);
    await new Promise(setImmediate);
    expect(time.nowMs()).toBe(16_000);
    expect(await time.forRequestId(100)).toBe(16_000);
    await new Promise(setImmediate);
    expect([time.nowMs(), asked]).toEqual([50_000, 4]);
    monotonicMs += 60_000;
    answers.push(90_000);
    expect(await time.forRequestId(100)).toBe(90_000);
  });

  it('is the wall clock for request ids where the database does not tell', async () => {
    const time = new LearnedTime({ ask: async () => undefined, wall: () => 777 });
    expect(await time.forRequestId(100)).toBe(777);
    expect([time.nowMs(), time.keepRecent()]).toEqual([undefined, true]);
  });
});
