import { expect, onTestFinished, test } from 'vitest';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { loadConfig } from '../config/load.ts';
import { Settings } from '../config/settings.ts';
import { readGcDelayMs } from '../config/stored_values.ts';
import { encodeReport } from '../history/rows.ts';
import { Shutdown } from '../process/shutdown.ts';
import { StoredSettings } from './stored_settings.ts';

const config = await loadConfig('cluster.toml');

async function open(state = new MemoryState(), fromFile = config) {
  const context = {
    settings: new Settings(fromFile),
    identity: { secret: Buffer.alloc(32) },
    logger: quietLogger,
    shutdown: new Shutdown(quietLogger),
  };
  onTestFinished(async () => {
    await context.shutdown.close(10_000);
  });
  return { state, settings: context.settings, stored: await StoredSettings.open(context, state) };
}

test('every value that is shown can be set again, and means the same', async () => {
  const { stored, settings } = await open();
  await stored.change(
    Object.fromEntries(Object.entries(await stored.show()).map(([key, { value }]) => [key, value])),
  );
  expect(new Set(Object.values(await stored.show()).map(({ source }) => source))).toEqual(
    new Set(['runtime']),
  );
  expect(settings.current).toEqual(config);
});

test('changes by two gateways at once are both kept, also on a full disk', async () => {
  const one = await open();
  const other = await open(one.state);
  one.state.isNearlyFull = true;
  await Promise.all([one.stored.change({ 'gc.ratio': 0.2 }), other.stored.change({ 'scrub.rate': '1MB/s' })]);
  expect((await open(one.state)).settings.current).toMatchObject({
    gc: { ratio: 0.2 },
    scrub: { rate: 1e6 },
  });
});

test('the delay of garbage collection can be set, and is known before the settings are open', async () => {
  const { stored, state } = await open();
  expect(await readGcDelayMs(config, state)).toBe(3_600_000);
  await stored.change({ 'gc.delay': '2d' });
  expect(await readGcDelayMs(config, state)).toBe(2 * 86_400_000);
  await stored.change({ 'gc.delay': '0s' });
  expect((await stored.show())['gc.delay']).toEqual({ value: '0s', source: 'runtime' });
  await stored.change({ 'gc.delay': null });
  expect(await readGcDelayMs(config, state)).toBe(3_600_000);
});

test('a key that older processes would ignore changes only when they are upgraded', async () => {
  const { stored, state } = await open();
  const report = (format: number) => {
    const gateway = { name: 'a:1', adminUrl: '', servesS3: true, jobs: [], eventTargets: [] };
    const { key, value } = encodeReport({ ...gateway, atMs: Date.now(), format });
    return state.set('state', key, value);
  };
  await report(6);
  await stored.change({ 'gc.delay': '2d', 'metadata.move_replicas': false });
  await expect(stored.change({ 'metadata.move_replicas': true })).rejects.toThrow(
    'An older version runs on a:1',
  );
  await report(7);
  await stored.change({ 'metadata.move_replicas': true });
});

test('a key of a later version is ignored and kept', async () => {
  const state = new MemoryState();
  const key = Buffer.from('runtime-config');
  await state.set('state', key, Buffer.from('{"later.key":1,"gc.ratio":0.3}'));
  const { stored, settings } = await open(state);
  expect(settings.current.gc.ratio).toBe(0.3);
  await stored.change({ 'gc.ratio': null });
  expect((await stored.show())['gc.ratio']).toEqual({ value: 0.5, source: 'file' });
  expect(Buffer.from((await state.get('state', key)) ?? []).toString()).toBe('{"later.key":1}');
});

test.each([
  ['repair.rate', '0MiB/s', 'above 0'],
  ['repair.rate', 50, 'a rate such as'],
  ['repair.rat', '1MiB/s', "did you mean 'repair.rate'"],
  ['rs.data', 4, 'not a key that can change'],
  ['constructor', null, 'not a key that can change'],
  ['compaction.rate', '1KB/s', 'at least "64KiB/s"'],
  ['scrub.rate', 'fast', 'a rate such as'],
  ['scrub.interval', '1s', 'from "1m" to "365d"'],
  ['gc.delay', '-1s', 'a duration such as'],
  ['gc.ratio', 50, '<=1'],
  ['objects.chunk_size', '9MiB', 'from "64KiB" to "8MiB"'],
  ['objects.max_object_size', -1, 'from "1B" to "48TiB"'],
  ['logging.requests', 'all', '"bodies"'],
  ['logging.body_size', '65KiB', 'at most "64KiB"'],
  ['logging.rules', [{ bucket: 'a/b', level: 'off' }], 'the name of a bucket'],
])('%s = %j is refused, with the changes beside it', async (key, value, reason) => {
  const { stored } = await open();
  const before = await stored.show();
  const changing = stored.change({ 'scrub.interval': '2d', 'gc.ratio': 0.2, [key]: value });
  await expect(changing).rejects.toThrow(key);
  await expect(changing).rejects.toThrow(reason);
  expect(await stored.show()).toEqual(before);
});

test.each<[string, typeof config]>([
  ['the filesystem backend', { ...config, backend: 'filesystem' }],
  [
    'PostgreSQL',
    {
      ...config,
      db: [],
      metadata: { ...config.metadata, engine: 'postgres', url: 'postgres://u@localhost/d' },
    },
  ],
])(
  'with %s, what needs replicas is not turned on, but a stored value stops nothing',
  async (name, fromFile) => {
    const values = { 'archive.disks': true, 'metadata.replicas': 3, 'metadata.move_replicas': true };
    const state = new MemoryState();
    await state.set('state', Buffer.from('runtime-config'), Buffer.from(JSON.stringify(values)));
    const { stored } = await open(state, fromFile);
    await stored.change({ 'gc.ratio': 0.2 });
    await stored.change({ 'archive.disks': false, 'metadata.replicas': 0, 'metadata.move_replicas': null });
    for (const [key, value] of Object.entries(values))
      await expect(stored.change({ [key]: value })).rejects.toThrow(`${key}: has no effect with ${name}`);
  },
);
