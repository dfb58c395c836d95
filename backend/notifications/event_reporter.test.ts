import { randomBytes } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { ReportedEvent } from '../object_changes.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { DestinationQueue } from './destination_queue.ts';
import { objectOfEvent } from './event_json.ts';
import { eventObserver } from './event_observer.ts';
import { eventReporter } from './event_reporter.ts';
import { queuedEvents, queuePrefix } from './queue_rows.ts';

const [read, tag] = ['ObjectAccessed:Get', 'ObjectCreated:PutTagging'];
const rule = {
  id: '',
  arn: 'arn:minio:sqs::hook:webhook',
  events: [`s3:${read}`, `s3:${tag}`],
  prefix: '',
  suffix: '',
  isMinio: true,
};
const bucket = {
  name: 'b',
  owner: { id: '1' },
  settings: new Map([['notification', JSON.stringify([rule])]]),
};

function open() {
  const ports = {
    state: new MemoryState(),
    clock: Date.now,
    randomBytes,
    logger: quietLogger,
    onLoss: vi.fn(),
    onBacklog: vi.fn(),
  };
  const rowsOf = eventObserver({ ...ports, region: '', hasDestination: () => Promise.resolve(true) });
  const report = eventReporter({ ...ports, rowsOf });
  return {
    ...ports,
    report: (event: string, key = 'k') => report({ event, key, bucket, atMs: 1 } as unknown as ReportedEvent),
  };
}

test('reads go on while the metadata takes no writes, and their events wait up to a limit', async () => {
  const { state, report, onLoss, onBacklog } = open();
  const outage = Promise.withResolvers<never>();
  const batch = vi.spyOn(state, 'batch').mockReturnValueOnce(outage.promise);
  for (let count = 0; count < 2003; count++) await report(read);
  expect([batch.mock.calls.length, onLoss.mock.calls.length]).toEqual([1, 3]);
  expect(onBacklog.mock.calls).toEqual([[true]]);
  await report(tag);
  outage.reject(new Error('no leader'));
  await expect
    .poll(() => batch.mock.calls.flatMap(([one]) => one.operations).length, { timeout: 20_000 })
    .toBe(2001);
  expect(onLoss).toHaveBeenCalledTimes(4);
  await expect.poll(() => onBacklog.mock.lastCall).toEqual([false]);
});

test('in a full queue, reads displace no change', async () => {
  const { report, ...ports } = open();
  for (const [at, event] of [tag, read, tag, read, read, read].entries()) await report(event, String(at));
  const queue = new DestinationQueue({ name: 'hook' } as never, { ...ports, maxQueued: 3, retentionMs: 1 });
  await queue.trim(new AbortController().signal, { expire: false });
  const { items } = await ports.state.scan({ table: 'state', prefix: queuePrefix('hook'), limit: 10 });
  expect(items.map(({ value }) => objectOfEvent(queuedEvents.decode(value).body))).toEqual([
    'b/0',
    'b/2',
    'b/5',
  ]);
});
