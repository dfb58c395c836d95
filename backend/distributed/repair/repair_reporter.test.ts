import { expect, test } from 'vitest';
import { Admission } from '../../../base/async/admission.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { ContentLayout } from '../locator.ts';
import { RepairReporter } from './repair_reporter.ts';

/** A gateway with a client, whose jobs rest for another second. `commits` has the number of rows of each. */
async function restingGateway() {
  const clock = new ManualClock();
  const admission = new Admission({ clock });
  admission.requestStarted();
  await clock.advance(1000);
  const commits: number[] = [];
  const database = { isDown: false };
  const reporter = new RepairReporter({
    clock,
    logger: quietLogger,
    repairTurn: (signal) => admission.turn({ isRepair: true, signal }),
    state: {
      batch: ({ operations }) => {
        if (database.isDown) return Promise.reject(new Error('no leader'));
        commits.push(operations.length);
        return Promise.resolve();
      },
    },
  });
  const read = async (from: number, to: number) => {
    for (let id = from; id < to; id += 1) {
      const geometry = { data: 2, parity: 1, sizeBytes: 100, blockSizeBytes: 65_536 };
      const contentId = new Uint8Array(32).fill(id);
      const content: ContentLayout = { ...geometry, contentId, layout: 1, placement: [0, 1, 2] };
      reporter.report(content, [0]);
      await clock.advance(1);
    }
  };
  return { clock, commits, database, reporter, read };
}

test('the first damaged reads are queued at once, and further ones together after the rest', async () => {
  const { clock, commits, read } = await restingGateway();
  await read(0, 30);
  expect(commits.splice(0)).toEqual(Array(8).fill(1));
  await clock.advance(1000);
  expect(commits.splice(0)).toEqual([22]);
  await clock.advance(31_000);
  await read(0, 31);
  expect(commits).toEqual([1]);
});

test('at most a hundred reports wait, and closing writes them', async () => {
  const { commits, reporter, read } = await restingGateway();
  await read(0, 200);
  await reporter.close();
  expect(commits.slice(8)).toEqual([100]);
});

test('reports that could not be written are taken again from the next read', async () => {
  const { clock, commits, database, reporter, read } = await restingGateway();
  database.isDown = true;
  await read(0, 20);
  await clock.advance(2000);
  database.isDown = false;
  await read(0, 20);
  await reporter.close();
  expect(commits).toEqual([20]);
});
