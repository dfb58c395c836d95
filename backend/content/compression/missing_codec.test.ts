import { expect, it, onTestFinished, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { get, newBucket, put } from '../../../tests/contract/requests.ts';
import { openFixture } from '../../engine/testing/fixture.ts';
import { Compressor } from './compressor.ts';

// The libraries fail like this where their optional packages were left out.
vi.mock('lz4-napi', () => Promise.reject(new Error('Cannot find native binding.')));
vi.mock('snappy', () => Promise.reject(new Error('Cannot find native binding.')));

it.each([
  ['lz4-napi', { algorithm: 'lz4' }],
  ['snappy', { algorithm: 'zstd', rules: [{ bucket: 'logs', algorithm: 'snappy' }] }],
] as const)("an engine that needs %s for new content doesn't start without it", async (name, compression) => {
  const { another, close } = await openFixture();
  onTestFinished(close);
  await expect(another({ compression })).rejects.toThrow(`the package ${name} can't be loaded`);
});

it.each([
  ['lz4-napi', '02e8030000'],
  ['snappy', '01e807'],
])('content of an earlier config that needs %s does not count as damaged', async (name, frameStart) => {
  const logger = { ...quietLogger, error: vi.fn() };
  const { engine, close } = await openFixture({ compression: { algorithm: 'zstd' }, logger });
  onTestFinished(close);
  const where = { bucket: await newBucket(engine), key: 'old' };
  // Without the library, nothing after the algorithm and the length of a frame is read.
  vi.spyOn(Compressor.prototype, 'shrink').mockResolvedValueOnce(Buffer.from(`${frameStart}00`, 'hex'));
  await put(engine, where, Buffer.alloc(1000));
  await expect(get(engine, where)).rejects.toThrow(`the package ${name} can't be loaded`);
  expect(engine.content.stats().mismatches).toBe(0);
  expect(logger.error).not.toHaveBeenCalled();
});
