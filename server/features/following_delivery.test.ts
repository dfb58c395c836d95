import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { DeliveryWorker } from '../../backend/notifications/delivery_worker.ts';
import { queuedEvents, queueKey } from '../../backend/notifications/queue_rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { loadConfig } from '../config/load.ts';
import { Settings } from '../config/settings.ts';
import { FollowingDelivery } from './following_delivery.ts';
import { JobBoard } from '../process/job_board.ts';

test('an event that is under way when the destinations change is delivered by the next worker', async () => {
  const config = await loadConfig('cluster.toml');
  const settings = new Settings(config);
  const use = (...urls: string[]): void =>
    settings.use({ ...config, notifications: urls.map((url) => ({ name: 'hook', type: 'webhook', url })) });
  const state = new MemoryState();
  const key = queueKey('hook', { atMs: Date.now(), unique: randomBytes(8) });
  await state.batch({
    conditions: [],
    operations: [{ type: 'put', table: 'state', key, value: queuedEvents.encode({ body: '{}' }) }],
  });
  const jobs = new JobBoard({ logger });
  jobs.follow(state);
  const tried: string[] = [];
  const delivery = new FollowingDelivery({
    ...{ settings, jobs, logger },
    open: (destinations) =>
      new DeliveryWorker({
        ...{ state, logger, randomBytes, clock: Date.now, holder: 'test' },
        ...{ maxQueued: 10, retentionMs: 3_600_000, intervalMs: 5 },
        destinations: destinations.map((one) => ({
          ...one,
          deliver: () => {
            tried.push('url' in one ? one.url : '');
            return tried.length === 1 ? new Promise(() => undefined) : Promise.resolve();
          },
          close: () => Promise.resolve(),
        })),
      }),
  });
  onTestFinished(() => delivery.close().finally(() => jobs.close()));
  delivery.start();

  use('silent');
  await expect.poll(() => tried).toEqual(['silent']);
  use();
  await expect.poll(() => jobs.known()).toEqual([]);
  use('answering');
  await expect.poll(() => state.get('state', key)).toBeUndefined();
  expect(tried).toEqual(['silent', 'answering']);
});
