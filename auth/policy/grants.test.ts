import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { StepsExceededError } from '../errors.ts';
import { coversPattern, isGranted, matchesWildcard } from './grants.ts';
import { StepBudget } from '../step_budget.ts';
import { anyRun, matchesTokens, wildcardTokens } from '../wildcard.ts';

test('a pattern that covers another matches all that the other matches', async () => {
  const pattern = fc.string({ unit: fc.constantFrom('a', '*', '?'), maxLength: 4 });
  const text = fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 4 });
  const holds = async (wide: string, narrow: string, name: string): Promise<boolean> =>
    !coversPattern(wide, narrow) || !matchesWildcard(narrow, name) || matchesWildcard(wide, name);
  await fc.assert(fc.property(pattern, pattern, text, holds), {
    numRuns: 2000,
    examples: [['a?', 'a*', 'a']],
  });
  expect(coversPattern('logs-*', 'logs-eu-*')).toBe(true);
});

describe('matchesWildcard', () => {
  test('agrees with a regular expression', async () => {
    const letters = fc.constantFrom('a', 'b', '.', '*', '?');
    const pattern = fc.string({ unit: letters, maxLength: 8 });
    const text = fc.string({ unit: fc.constantFrom('a', 'b', '.', '*', '\n'), maxLength: 10 });
    await fc.assert(
      fc.property(pattern, text, (p, t) => {
        const source = p.replace(/[.]/g, '\\.').replace(/\*/g, '.*').replace(/\?/g, '.');
        expect(matchesWildcard(p, t)).toBe(new RegExp(`^${source}$`, 's').test(t));
      }),
      { numRuns: 2000 },
    );
  });

  test('takes a number of steps that grows linearly, but for patterns with ?', () => {
    const steps = (pattern: string, length: number): number => {
      const budget = new StepBudget(1_000_000);
      const tokens = wildcardTokens(pattern.repeat(length / pattern.length), { wildcards: true });
      matchesTokens([anyRun, ...tokens, 0x62, anyRun], 'a'.repeat(2 * length), budget);
      return 1_000_000 - budget.left;
    };
    for (const pattern of ['a', 'a*', 'aaaaaaa*', '**']) {
      expect(steps(pattern, 16_000)).toBeLessThan(2.1 * steps(pattern, 8_000));
      expect(steps(pattern, 16_000)).toBeLessThan(100_000);
    }
    expect(() => steps('a?', 8_000)).toThrow(StepsExceededError);
  });
});

describe('isGranted', () => {
  const policy = [
    { bucket: 'logs-*', actions: ['s3:Get*', 's3:ListBucket'] },
    { bucket: 'team-?', actions: ['s3:*'] },
  ];

  test.each([
    ['s3:GetObject', 'logs-2026', true],
    ['s3:getobject', 'logs-2026', true],
    ['s3:PutObject', 'logs-2026', false],
    ['s3:GetObject', 'Logs-2026', false],
    ['s3:GetObject', 'xlogs-2026', false],
    ['s3:PutObject', 'team-a', true],
    ['s3:PutObject', 'team-ab', false],
    ['s3:ListBucket', 'logs-', true],
    ['s3:ListBucketVersions', 'logs-', false],
    ['s3:ListAllMyBuckets', '', false],
  ])('%s on %j: %s', (action, bucket, expected) => {
    expect(isGranted(policy, action, bucket)).toBe(expected);
  });

  test('grants nothing without a grant, and all with stars', () => {
    expect(isGranted([], 's3:GetObject', 'b')).toBe(false);
    expect(isGranted([{ bucket: '*', actions: [] }], 's3:GetObject', 'b')).toBe(false);
    expect(isGranted([{ bucket: '*', actions: ['s3:*'] }], 's3:ListAllMyBuckets', '')).toBe(true);
    expect(isGranted([{ bucket: '*', actions: ['*'] }], 's3:GetObject', 'b')).toBe(true);
  });
});
