import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { hasDamagedEnd, logWithRecords, readLogFile } from './log_file.ts';

const blockBytes = 32 * 1024;

test('records of any size are read as they were written', () => {
  for (let left = 0; left < 16; left++) {
    const records = [blockBytes - 7 - left, 0, 100_000, 5].map((size) => randomBytes(size));
    const read = readLogFile(logWithRecords(records));
    expect(read.end).toBe('clean');
    expect(read.records.map((one, at) => records[at]!.equals(one))).toEqual([true, true, true, true]);
  }
});

test.each([100, blockBytes - 300])(
  'each flipped bit in a last record of zeros behind %i bytes is damage',
  (size) => {
    const before = randomBytes(size);
    const log = Buffer.from(logWithRecords([before, Buffer.alloc(700)]));
    expect(hasDamagedEnd(log)).toBe(false);
    for (let at = 7 + size; at < log.length; at++) {
      const isHeader = at < 14 + size || (at >= blockBytes && at < blockBytes + 7);
      for (const bit of isHeader ? [0, 1, 2, 3, 4, 5, 6, 7] : [at % 8]) {
        log[at]! ^= 1 << bit;
        expect(hasDamagedEnd(log), `byte ${at}, bit ${bit}`).toBe(true);
        log[at]! ^= 1 << bit;
      }
    }
  },
);

test('other bytes in a last record are damage, but a short one or a sector of zeros is not', () => {
  const log = logWithRecords([Buffer.alloc(100, 7), Buffer.alloc(2000, 7)]);
  expect(hasDamagedEnd(Buffer.from(log).fill(9, 600, 900))).toBe(true);
  for (let size = 0; size < log.length; size += size < 120 ? 1 : 97)
    expect(hasDamagedEnd(log.subarray(0, size))).toBe(false);
  for (const from of [107, 512, 1024, 1536, 2048]) {
    const to = Math.min(log.length, from - (from % 512) + 512);
    expect(hasDamagedEnd(Buffer.from(log).fill(0, from, to))).toBe(false);
  }
});
