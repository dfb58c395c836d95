/** Skipped tests for the test of the reporter. */
import { expect, it } from 'vitest';

it('runs', () => expect(1).toBe(1));
it.skipIf(true)('listed (needs a reason)', () => undefined);
it('not listed', ({ skip }) => skip('another reason'));
