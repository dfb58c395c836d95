import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { incidentRow } from '../../backend/notifications/incidents.ts';
import { queuedEvents, queueKey } from '../../backend/notifications/queue_rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { events } from './events.ts';

test('health warns of a destination for which events have waited five minutes, and for an hour of dropped ones', async () => {
  const state = new MemoryState();
  const key = queueKey('broker', { atMs: 1000, unique: new Uint8Array(8) });
  await queuedEvents.withKey(key).write(state, { body: '{}' });
  const warningsAt = (nowMs: number, names: string[]) => {
    const settings = {
      current: { minio: { api: true }, notifications: names.map((name) => ({ name })) },
      onChange: () => undefined,
    };
    const part = events.open!({ context: { settings }, engine: { state, clock: () => nowMs } } as never);
    return events.warnings!({ part } as never)();
  };
  expect(await warningsAt(300_000, ['hook', 'broker'])).toEqual([]);
  expect(await warningsAt(601_000, ['hook'])).toEqual([]);
  expect(await warningsAt(601_000, ['hook', 'broker'])).toEqual([
    'events have waited 10 minutes for a destination; the log says why',
  ]);
  await incidentRow('excess').write(state, { destination: 'gone', atMs: 1000 });
  expect(await warningsAt(601_000, [])).toEqual([]);
  await incidentRow('dropped').write(state, { destination: 'gone', atMs: 1000 });
  expect(await warningsAt(601_000, [])).toEqual([expect.stringContaining('events were dropped')]);
  expect(await warningsAt(3_601_000, [])).toEqual([]);
});

test('health warns for an hour after any thread could not queue an event, also after a restart', async () => {
  let nowMs = Date.now();
  const shared = { eventLossMinute: new Int32Array(1) };
  const folder = await mkdtemp(join(tmpdir(), 's3d-events-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const config = { base_path: folder, disks: {}, notifications: [], events: {}, proxy: { s3_url: '' } };
  const settings = { current: config, fromFile: config, onChange: () => undefined };
  const registry = new Registry();
  const open = (place: object) =>
    events.worker!(
      { clock: () => nowMs } as never,
      {
        context: { config, clock: () => nowMs, settings, identity: {}, logger: quietLogger, ...place },
        registry,
      } as never,
    );
  const health = events.ownHealth!({ worker: open({ threads: shared }) } as never);
  expect(health.warnings()).toEqual([]);
  const bucket = { settings: new Map([['notification', 'damaged']]) };
  await open({ mainThread: shared }).reportEvent!({ event: 'ObjectAccessed:Get', bucket } as never);
  expect(health.warnings()).toEqual([expect.stringContaining('were dropped')]);
  expect(await registry.metrics()).toContain('s3d_notification_unqueued_events_total 1');
  await expect.poll(() => readdir(folder)).toHaveLength(1);
  const afterRestart = async (): Promise<string[]> => {
    const gateway = { worker: open({}) } as never;
    await events.prepare!({} as never, gateway);
    return events.ownHealth!(gateway).warnings();
  };
  const lost = [expect.stringContaining('may have been lost')];
  expect(await afterRestart()).toEqual(lost);
  nowMs += 62 * 60_000;
  expect(await afterRestart()).toEqual([]);
  await open({}).mark.set(true);
  expect([await afterRestart(), await afterRestart()]).toEqual([lost, lost]);
  expect(health.warnings()).toEqual([]);
});
