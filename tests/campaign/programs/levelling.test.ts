import { describe, expect, it } from 'vitest';
import { Random } from '../../sim/random.ts';
import { judgeLevel, tolerances, type Point } from './levelling.ts';

/** Returns a point for every ten seconds. */
function stretch(minutes: number, valueAt: (minute: number) => number): Point[] {
  return Array.from({ length: minutes * 6 + 1 }, (_, at) => ({ atMs: at * 10_000, value: valueAt(at / 6) }));
}

/** Memory that warms up to 300 MiB, with cycles of 60 MiB, noise and rare peaks. */
function memory(seed: number, leakMiBPerMinute: number): (minute: number) => number {
  const random = new Random(seed);
  return (minute) =>
    Math.min(150 + 15 * minute, 300) +
    60 * ((minute / 1.7) % 1) +
    random.between(-10, 10) +
    (random.chance(0.02) ? 200 : 0) +
    leakMiBPerMinute * minute;
}

describe('judgeLevel', () => {
  const seeds = Array.from({ length: 20 }, (_, at) => at + 1);
  const verdicts = (minutes: number, leakMiBPerMinute: number) =>
    new Set(
      seeds.map(
        (seed) => judgeLevel(stretch(minutes, memory(seed, leakMiBPerMinute)), tolerances.memoryMiB).verdict,
      ),
    );

  it('passes memory that warms up and then only swings', () => {
    expect(verdicts(60, 0)).toEqual(new Set(['levels off']));
  });

  it('finds a leak of 1 MiB a minute, which is far smaller than the swings', () => {
    expect(verdicts(60, 1)).toEqual(new Set(['grows']));
  });

  it('finds a descriptor that leaks every four minutes, and a thread every ten', () => {
    const leak = (minutes: number) => stretch(60, (minute) => 80 + Math.floor(minute / minutes));
    expect(judgeLevel(leak(4), tolerances.descriptors).verdict).toBe('grows');
    expect(judgeLevel(leak(10), tolerances.threads)).toEqual({
      verdict: 'grows',
      early: 82,
      late: 85,
      limit: 83,
    });
  });

  it('neither passes nor fails a short stretch', () => {
    expect(verdicts(29, 0)).toEqual(new Set(['too short to judge']));
    expect(verdicts(29, 50)).toEqual(new Set(['too short to judge']));
    expect(judgeLevel([], tolerances.rows).verdict).toBe('too short to judge');
  });

  it('does not judge a long stretch with few points', () => {
    const sparse = stretch(60, () => 100).filter((_, at) => at % 30 === 0);
    expect(judgeLevel(sparse, tolerances.rows).verdict).toBe('too short to judge');
  });
});
