import { describe, expect, it } from 'vitest';
import { absent, Ledger } from './ledger.ts';

/** Returns a ledger in which the values were acknowledged for the key `k`, at the times 10, 20 and so on. */
function written(...values: readonly string[]): Ledger {
  const ledger = new Ledger();
  for (const [at, value] of values.entries()) {
    ledger.begin('k', value);
    ledger.acknowledge('k', value, 10 * (at + 1));
  }
  return ledger;
}

describe('the ledger', () => {
  it('accepts only the last acknowledged write', () => {
    const ledger = written('a', 'b');
    expect(ledger.observe('k', 'b', 30)).toBeUndefined();
    expect(ledger.observe('k', 'a', 30)).toBe('k is the older a, but must be b');
    expect(ledger.observe('k', absent, 30)).toBe('k is absent, but must be b');
    expect(ledger.observe('k', 'x', 30)).toBe('k is x, which nobody wrote, but must be b');
  });

  it('objects to a deleted object that returns', () => {
    expect(written('a', absent).observe('k', 'a', 30)).toBe('k is the older a, but must be absent');
  });

  it('lets a write without an answer take effect late, but not go back', () => {
    const ledger = written('a');
    ledger.begin('k', 'b');
    expect(ledger.observe('k', 'a', 20)).toBeUndefined();
    expect(ledger.observe('k', 'b', 30)).toBeUndefined();
    expect(ledger.observe('k', 'a', 40)).toBeDefined();
  });

  it('objects to a write without an answer once it is closed', () => {
    const ledger = written('a');
    ledger.begin('k', absent);
    ledger.closeOpenWrites();
    expect(ledger.observe('k', absent, 20)).toBeDefined();
  });

  it.each([
    [absent, false],
    ['a', false],
    ['b', true],
    ['c', true],
  ])('after a loss that begins between b and c, %s is allowed: %s', (found, isAllowed) => {
    const ledger = written('a', 'b', 'c');
    ledger.allowLossSince(25);
    expect(ledger.observe('k', found, 40) === undefined).toBe(isAllowed);
    expect(ledger.undone).toBe(found === 'b' ? 1 : 0);
  });

  it.each([
    ['a', 'b'],
    ['b', 'a'],
  ])('keeps one history after a loss: %s is not followed by %s', (first, second) => {
    const ledger = written('a', 'b');
    ledger.allowLossSince(15);
    expect(ledger.observe('k', first, 30)).toBeUndefined();
    expect(ledger.observe('k', second, 40)).toBeDefined();
  });

  it('does not let a loss excuse a later write', () => {
    const ledger = written('a', 'b');
    ledger.allowLossSince(15);
    ledger.begin('k', 'c');
    ledger.acknowledge('k', 'c', 30);
    expect(ledger.observe('k', 'a', 40)).toBeDefined();
    expect(ledger.observe('k', 'b', 40)).toBeDefined();
  });

  it('knows whether a key has changed', () => {
    expect([15, 25].map((sinceMs) => written('a', 'b').hasChangedSince('k', sinceMs))).toEqual([true, false]);
  });

  it('lets disks that are apart answer what they know, and expects the newest state afterwards', () => {
    const ledger = written('a', 'b', 'c');
    expect(ledger.observeApart('k', 'b', 25)).toBeUndefined();
    expect(ledger.observeApart('k', 'a', 25)).toBeDefined();
    expect(ledger.observe('k', 'b', 40)).toBeDefined();
  });
});
