import { randomBytes } from 'node:crypto';

import { encode } from 'cborg';
import { describe, expect, it } from 'vitest';

import {
  advanced,
  cursorRow,
  notBegun,
  pendingComparisons,
  scanWanted,
  withLap,
  type ScanCursor,
} from './scan_cursor.ts';
import { MemoryState } from '../../testing/memory_state.ts';

const id = (first: number): Uint8Array => Uint8Array.of(first, ...new Uint8Array(31));
const nowMs = 5;
const silent: readonly number[] = [];

/**
 * Continues until the scan ends. Contents have the IDs 10, 20, ... 90, one per page.
 * @returns the contents passed
 */
function finish(cursor: ScanCursor): { readonly passed: number[]; readonly end: ScanCursor } {
  const passed: number[] = [];
  let now = cursor;
  while (now.at !== undefined) {
    const next = (Math.floor((now.at[0] ?? 0) / 10) + 1) * 10;
    passed.push(next);
    now = advanced(now, { next: next >= 90 ? undefined : id(next), silent, nowMs });
  }
  return { passed, end: now };
}

const all = [10, 20, 30, 40, 50, 60, 70, 80, 90];

describe('the cursor of a scan', () => {
  it('goes over everything once', () => {
    expect(finish(withLap(notBegun))).toEqual({ passed: all, end: { ...notBegun, finishedMs: nowMs } });
  });

  it('goes over everything once more from where it was asked to, however often that is', () => {
    const once = advanced(withLap(notBegun), { next: id(30), silent, nowMs });
    expect(finish(withLap(once)).passed).toEqual([40, 50, 60, 70, 80, 90, 10, 20, 30]);
    const twice = advanced(withLap(once), { next: id(50), silent, nowMs });
    expect(finish(withLap(twice)).passed).toEqual([60, 70, 80, 90, 10, 20, 30, 40, 50]);
    const second = advanced(advanced(withLap(once), { next: undefined, silent, nowMs }), {
      next: id(20),
      silent,
      nowMs,
    });
    expect(finish(second).passed).toEqual([30]);
    expect(finish(withLap(second)).passed).toEqual([30, 40, 50, 60, 70, 80, 90, 10, 20]);
    expect(finish(withLap(withLap(notBegun))).passed).toEqual(all);
  });

  it('keeps the request of a node that did not answer all the time', () => {
    const request = { why: 'its disk was empty', isMissed: false };
    const begun = withLap({
      ...notBegun,
      requests: [
        { node: 1, ...request },
        { node: 2, ...request },
      ],
    });
    const passed = advanced(begun, { next: id(40), silent: [2], nowMs });
    const { end } = finish(cursorRow.decode(cursorRow.encode(passed)));
    expect(end.requests.map(({ node }) => node)).toEqual([2]);
    expect(finish(withLap(end)).end.requests).toEqual([]);
  });

  it('is read as earlier versions wrote it', () => {
    expect(cursorRow.decode(encode([1, 7, id(3)]))).toEqual({ ...notBegun, finishedMs: 7, at: id(3) });
    expect(cursorRow.decode(encode([1, 7, null]))).toEqual({ ...notBegun, finishedMs: 7 });
  });
});

describe('pendingComparisons', () => {
  it('tells who asked, and how much is left, until the scan has ended', async () => {
    const state = new MemoryState();
    expect(await pendingComparisons(state)).toEqual([]);
    const why = 'its disk was empty';
    await state.batch({ conditions: [], operations: [scanWanted({ node: 3, why, nonce: randomBytes(8) })] });
    const left = (percent: number): string =>
      `${percent}% of all objects are still to be compared with what the nodes have`;
    expect(await pendingComparisons(state)).toEqual([`node 3: ${why}`, left(100)]);
    // Request in the format of earlier versions.
    await state.set('state', Buffer.from('scan-wanted/3'), randomBytes(8));
    expect((await pendingComparisons(state))[0]).toBe('node 3: it asked for it');
    await state.delete('state', Buffer.from('scan-wanted/3'));
    const requests = [{ node: 3, why, isMissed: false }];
    await cursorRow.write(state, { ...notBegun, at: id(64), requests });
    expect(await pendingComparisons(state)).toEqual([`node 3: ${why}`, left(75)]);
    await cursorRow.write(state, notBegun);
    expect(await pendingComparisons(state)).toEqual([]);
  });
});
