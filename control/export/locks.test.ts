import { expect, it } from 'vitest';
import { covers, inForce } from './locks.ts';
import type { Lock } from './records.ts';

const kept = (mode: 'GOVERNANCE' | 'COMPLIANCE', year: number): Lock => ({
  retention: { mode, until: `${year}-01-01T00:00:00.000Z` },
});

it('leaves out a retention that has ended, and a hold that was released', () => {
  const nowMs = Date.UTC(2030, 5);
  expect(inForce({ ...kept('COMPLIANCE', 2030), legal_hold: false }, nowMs)).toBeUndefined();
  expect(inForce({ ...kept('COMPLIANCE', 2030), legal_hold: true }, nowMs)).toEqual({ legal_hold: true });
  expect(inForce(kept('GOVERNANCE', 2031), nowMs)).toEqual(kept('GOVERNANCE', 2031));
});

it('takes a lock for enough only if it is as long and as strict', () => {
  expect(covers(kept('COMPLIANCE', 2032), kept('GOVERNANCE', 2031))).toBe(true);
  expect(covers(kept('GOVERNANCE', 2032), kept('COMPLIANCE', 2031))).toBe(false);
  expect(covers(kept('COMPLIANCE', 2030), kept('COMPLIANCE', 2031))).toBe(false);
  expect(covers({ legal_hold: true }, kept('GOVERNANCE', 2031))).toBe(false);
});
