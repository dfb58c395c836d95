import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { blockLength, stripeBytes, stripeCount, type Geometry } from '../stripes.ts';
import { RunCutter, type Run } from './run_cutter.ts';

/** Returns the data shards as FORMAT.md defines them. */
function shardsOf(content: Buffer, geometry: Geometry): Buffer[] {
  return Array.from({ length: geometry.data }, (_, index) =>
    Buffer.concat(
      Array.from({ length: stripeCount(geometry) }, (_, stripe) => {
        const length = blockLength(geometry, stripe);
        const start = stripe * stripeBytes(geometry) + index * length;
        return Buffer.concat([content.subarray(start, start + length)], length);
      }),
    ),
  );
}

it('cuts any chunks into the shards of the format, whatever the runs and the announced size are', async () => {
  const cases = fc.record({
    sizeBytes: fc.integer({ min: 1, max: 2000 }),
    data: fc.integer({ min: 1, max: 6 }),
    blockSizeBytes: fc.integer({ min: 1, max: 64 }),
    cuts: fc.array(fc.integer({ min: 0, max: 200 })),
    lengths: fc.array(fc.integer({ min: 1, max: 7 }), { minLength: 1 }),
    announced: fc.oneof(fc.constantFrom('right' as const, undefined), fc.nat(3000)),
  });
  await fc.assert(
    fc.property(cases, ({ cuts, lengths, announced, ...shape }) => {
      const geometry = { ...shape, parity: 2 };
      const content = randomBytes(geometry.sizeBytes);
      let asked = 0;
      const cutter = new RunCutter({
        ...shape,
        sizeBytes: announced === 'right' ? shape.sizeBytes : announced,
        allocate: (sizeBytes) => Buffer.alloc(sizeBytes, 0xaa),
        free: (buffer) => buffer.fill(0xdb),
        stripesOfRun: ({ most }) => Math.min(most, lengths[asked++ % lengths.length]!),
      });
      const runs: Run[] = [];
      let at = 0;
      for (const cut of [...cuts, geometry.sizeBytes]) {
        runs.push(...cutter.push(content.subarray(at, at + cut)));
        at = Math.min(at + cut, geometry.sizeBytes);
      }
      runs.push(...cutter.finish());
      const shards = Array.from({ length: geometry.data }, (_, index) =>
        Buffer.concat(
          runs.map(({ rows, rowBytes }) => Buffer.concat([...rows[index]!, Buffer.alloc(0)], rowBytes)),
        ),
      );
      expect(shards).toEqual(shardsOf(content, geometry));
      expect(runs[0]!.blockBytes).toBe(blockLength(geometry, 0));
      expect(runs.reduce((sum, run) => sum + run.contentBytes, 0)).toBe(geometry.sizeBytes);
    }),
    { numRuns: 500 },
  );
});

it('takes single bytes, more than were announced, and buffers that are used again', () => {
  const cutter = new RunCutter({ data: 2, blockSizeBytes: 100_000, sizeBytes: 10 });
  const reused = Buffer.alloc(1);
  const runs: Run[] = [];
  for (let i = 0; i < 200_000; i += 1) runs.push(...cutter.push(reused.fill(i & 255)));
  expect(runs.map(({ rows }) => rows.map((row) => row.length))).toEqual([[1, 1]]);
  expect(Buffer.concat(runs[0]!.rows.flat()).every((byte, i) => byte === (i & 255))).toBe(true);
  expect([...cutter.finish()]).toEqual([]);
});

it('allocates no more than small content needs', () => {
  const cutter = new RunCutter({ data: 3, blockSizeBytes: 262_144, sizeBytes: 5 });
  expect([...cutter.push(Buffer.from('abcde'))]).toEqual([]);
  expect([...cutter.finish()][0]!.rows[0]![0]!.buffer.byteLength).toBe(5);
});
