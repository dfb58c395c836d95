import { describe, expect, it } from 'vitest';
import { Violation } from '../operators/violation.ts';
import { Worker } from './worker.ts';

/** Runs steps up to number 2, of which number 1 fails once. */
async function work(error: Error, { isRestarting }: { isRestarting: boolean }): Promise<number[]> {
  const stop = new AbortController();
  const numbers: number[] = [];
  const step = (number: number): Promise<void> => {
    if (number === 2) stop.abort();
    return numbers.push(number) === 2 ? Promise.reject(error) : Promise.resolve();
  };
  const program = { paceMs: 0, step, check: () => Promise.resolve('') };
  const store = { hasRestartedSince: () => Promise.resolve(isRestarting) };
  await new Worker('restic', { program, store }).run(stop.signal);
  return numbers;
}

describe('a step that fails', () => {
  it('is repeated after a restart', async () => {
    expect(await work(new Error('refused'), { isRestarting: true })).toEqual([0, 1, 1, 2]);
  });

  it('is a violation at any other time', async () => {
    await expect(work(new Error('refused'), { isRestarting: false })).rejects.toThrow('step 1 of restic');
  });

  it('by a wrong answer is a violation during a restart too', async () => {
    await expect(work(new Violation('wrong'), { isRestarting: true })).rejects.toThrow('step 1 of restic');
  });
});
