import { describe, expect, it } from 'vitest';
import { LogRetention } from './log_retention.ts';

/** Returns a log with entries 1 to `count`. Each takes 100 bytes, including the overhead. */
function log(count: number): LogRetention {
  const sizes = new LogRetention(0);
  const data = new Uint8Array(0);
  sizes.append(Array.from({ length: count }, (_, i) => ({ term: 1, index: i + 1, type: 'command', data })));
  return sizes;
}
const retention = { entries: 10, bytes: 1e6 };

describe('where a log is compacted', () => {
  it('begins at twice what is to stay, and leaves that much', () => {
    expect(log(20).compactionPoint(20, retention)).toBeUndefined();
    expect(log(21).compactionPoint(21, retention)).toBe(11);
    expect(log(30).compactionPoint(30, { entries: 1000, bytes: 1000 })).toBe(20);
  });

  it('is never beyond what is applied', () => {
    expect(log(40).compactionPoint(5, retention)).toBe(5);
  });

  it('is worth it for a quarter of what is to stay', () => {
    expect(log(40).compactionPoint(2, retention)).toBeUndefined();
    expect(log(40).compactionPoint(3, retention)).toBe(3);
  });
});
