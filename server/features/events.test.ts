import { expect, test } from 'vitest';
import { queuedEvents, queueKey } from '../../backend/notifications/queue_rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { events } from './events.ts';

test('health warns of a destination for which events have waited five minutes', async () => {
  const state = new MemoryState();
  const key = queueKey('broker', { atMs: 1000, unique: new Uint8Array(8) });
  await queuedEvents.withKey(key).write(state, { body: '{}' });
  const warningsAt = (nowMs: number, names: string[]) => {
    const settings = {
      current: { minio: { api: true }, notifications: names.map((name) => ({ name })) },
      onChange: () => undefined,
    };
    return events.warnings!({ context: { settings }, engine: { state, clock: () => nowMs } } as never)();
  };
  expect(await warningsAt(300_000, ['hook', 'broker'])).toEqual([]);
  expect(await warningsAt(601_000, ['hook'])).toEqual([]);
  expect(await warningsAt(601_000, ['hook', 'broker'])).toEqual([
    'events have waited 10 minutes for a destination; the log says why',
  ]);
});
