import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { damaged } from './errors.ts';
import { decide, majorityOf, type Vote } from './quorum.ts';
import type { DiskVersion } from './xl_meta.ts';

function object(time: number, data: number, hold = 'OFF'): DiskVersion {
  const content = {
    folder: '',
    data,
    parity: 0,
    blockBytes: 1,
    shard: 1,
    shards: [],
    storedBytes: 1,
    parts: [],
  };
  return { id: 'null', mtimeNs: BigInt(time), kind: 'object', metadata: new Map([['hold', hold]]), content };
}

function outcome(votes: readonly Vote[]): unknown {
  const [found] = decide(votes);
  return found?.doubt === undefined ? found?.version : 'doubt';
}

describe('decide', () => {
  // `a` and `b` are an older and a newer write, `-` is a disk without the key, and `?` one that can't tell.
  it.each([
    ['aa??', 2, 'a'],
    ['aabb', 2, 'b'],
    ['aa--', 2, 'a'],
    ['a--?', 2, '-'],
    ['--??', 2, '-'],
    ['a-??', 2, '?'],
    ['ab??', 2, '?'],
    ['-???', 2, '?'],
    ['aaaaa-------', 8, '-'],
    ['aaaaaa------', 8, '?'],
    ['aaaaaabbbbbb', 8, '?'],
  ])('%s with %d data shards is %s', (disks, data, expected) => {
    const states: Record<string, Vote> = {
      a: [object(1, data)],
      b: [object(2, data)],
      '-': [],
      '?': damaged('failed'),
    };
    const votes = disks.split('').map((state) => states[state]!);
    expect(outcome(votes)).toEqual(expected === '?' ? 'doubt' : (states[expected] as DiskVersion[])[0]);
  });

  it('never undoes what MinIO has acknowledged, whichever disks fail', async () => {
    const change = fc.constantFrom('write', 'overwrite', 'delete', 'hold');
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 16 }),
        fc.nat(),
        change,
        fc.nat(),
        fc.nat(),
        (disks, code, kind, extra, failed) => {
          const data = disks - (code % majorityOf(disks));
          const before = kind === 'write' ? undefined : object(1, data);
          const after = {
            write: object(2, data),
            overwrite: object(2, data),
            delete: undefined,
            hold: object(1, data, 'ON'),
          }[kind];
          const quorum = Math.max(majorityOf(disks), kind === 'delete' ? 0 : data);
          const reached = quorum + (extra % (disks - quorum + 1));
          const votes = Array.from({ length: disks }, (_, at): Vote => {
            const version = at < reached ? after : before;
            return (failed >> at) % 2 === 1 ? damaged('failed') : version === undefined ? [] : [version];
          });
          expect([after, 'doubt']).toContain(outcome(votes));
          if (failed % 2 ** disks === 0) expect(outcome(votes)).toBe(after);
        },
      ),
      { numRuns: 3000 },
    );
  });
});
