import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { bufferPool } from '../base/bytes/buffer_pool.ts';
import { DataGatherer } from './data_gatherer.ts';
import { kib } from './limits.ts';

const bytes = randomBytes(400 * kib);

it('passes on every byte once and in order, however frames are cut and delayed', async () => {
  let nowMs = 0;
  using _ = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const part = fc.record({ size: fc.integer({ min: 1, max: 40 * kib }), ms: fc.constantFrom(0, 0, 60) });
  const frames = fc.array(fc.array(part, { minLength: 1, maxLength: 10 }), { maxLength: 5 });
  const property = fc.property(frames, (all) => {
    const gatherer = new DataGatherer();
    for (const parts of all) {
      const frame = bytes.subarray(
        0,
        parts.reduce((sum, { size }) => sum + size, 0),
      );
      const passed: Buffer[] = [];
      let at = 0;
      for (const { size, ms } of parts) {
        nowMs += ms;
        const ready = gatherer.add(frame.subarray(at, (at += size)), frame.length - at);
        if (ready !== undefined) passed.push(ready);
      }
      expect(Buffer.concat(passed).equals(frame)).toBe(true);
      for (const chunk of passed) bufferPool.sent(chunk);
    }
  });
  await fc.assert(property);
});

it('lends a quick frame as one chunk, and passes a slow one on as it arrives', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  using _ = now;
  const gatherer = new DataGatherer();
  const add = (left: number) => gatherer.add(bytes.subarray(0, 16 * kib), left * 16 * kib);
  const [first, second, whole] = [add(2), add(1), add(0)];
  expect([first, second, whole?.length]).toEqual([undefined, undefined, 48 * kib]);
  bufferPool.sent(whole!);
  expect(whole).toHaveLength(0);

  expect(add(3)).toBeUndefined();
  now.mockReturnValue(100);
  expect([add(2), add(1), add(0)].map((chunk) => chunk?.length)).toEqual([32 * kib, 16 * kib, 16 * kib]);
});
