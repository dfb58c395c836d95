/** Failures for the test of the reporter. */
import { afterAll, describe, expect, it } from 'vitest';

it('fails', () => expect(1).toBe(2));

describe('a suite', () => {
  afterAll(() => Promise.reject(new Error('from\na hook')));
  it('passes', () => expect(Promise.reject(new Error('never awaited'))).toBeDefined());
});
