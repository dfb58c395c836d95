import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Random } from '../../sim/random.ts';
import { OperationCounts } from '../operation_counts.ts';
import type { S3Answer } from '../../harness/s3_caller.ts';
import { minimums, Workload } from './workload.ts';

/** Works for a moment on a cluster without objects that answers every change with the given status. */
async function work(status: number): Promise<{ operations: OperationCounts; violations: string[] }> {
  const operations = new OperationCounts();
  const violations: string[] = [];
  const workload = new Workload({
    fleet: {
      runningGateways: [0],
      caller: () => ({
        async call({ method }): Promise<S3Answer> {
          await sleep(1);
          return { status: method === 'GET' ? 404 : status, headers: {}, body: Buffer.alloc(0) };
        },
      }),
    },
    operations,
    random: new Random(1),
    workers: 4,
    callsPerSecond: 500,
    log: () => undefined,
    onViolation: (what) => violations.push(what),
  });
  workload.start();
  while ((operations.toJSON()['PUT']?.failed ?? 0) + (operations.toJSON()['PUT']?.unknown ?? 0) < 50) {
    await sleep(10);
  }
  await workload.stop();
  return { operations, violations };
}

test.each([403, 503])(
  'a cluster that answers every change with %i breaks no promise, but fails',
  async (status) => {
    const { operations, violations } = await work(status);
    expect(violations).toEqual([]);
    expect(operations.shortfalls(minimums, { minutes: 1, overloaded: true })).toContainEqual(
      expect.stringMatching(/^only 0 of \d+ operations of the kind 'PUT' succeeded/),
    );
  },
);
