import { inspect } from 'node:util';
import { createClient, RESP_TYPES } from '@redis/client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Keyring } from '../../backend/content/encryption/keyring.ts';
import type { Engine } from '../../backend/engine/engine.ts';
import { openFixture } from '../../backend/engine/testing/fixture.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { get, newBucket, patternOf, put } from '../contract/requests.ts';
import { prepareRedis } from './redis_server.ts';

const patience = { timeout: 60_000 };
const contentOf = (key: string): Buffer => Buffer.alloc(200_000, `secret of ${key}`);

/** Opens a gateway whose only cache is Redis, with the encrypted objects `a` and `b`. */
async function setUp(options: { readonly url: string; readonly timeoutMs: number }) {
  const redis = { ...options, secret: patternOf(32) };
  const logger = { ...quietLogger, warn: vi.fn() };
  const encryption = { readKeyring: async () => Keyring.parse('a7'.repeat(32), 'test'), atRest: true };
  const fixture = await openFixture({ cache: { redis }, encryption, logger });
  onTestFinished(fixture.close);
  const bucket = await newBucket(fixture.engine);
  for (const key of ['a', 'b']) await put(fixture.engine, { bucket, key }, contentOf(key));
  const wrongReads: string[] = [];
  onTestFinished(() => expect(wrongReads).toEqual([]));
  /** Reads an object, and returns whether it came from Redis. */
  const isHit = async (key: string, engine: Engine = fixture.engine): Promise<boolean> => {
    const before = fixture.data.reads;
    const read = await get(engine, { bucket, key }).catch((error: unknown) => Buffer.from(String(error)));
    if (!contentOf(key).equals(read)) wrongReads.push(String(read.subarray(0, 200)));
    return fixture.data.reads === before;
  };
  return { ...fixture, redis, logger, isHit };
}

test('gateways share entries that Redis can neither read nor change', async () => {
  const { url, start } = await prepareRedis();
  await start();
  const { engine, another, redis, isHit } = await setUp({ url, timeoutMs: 10_000 });
  const client = await createClient({ url, RESP: 2 }).connect();
  onTestFinished(() => client.destroy());
  const entryOf = async (name: string) =>
    (await client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer }).get(name))!;
  const names: string[] = [];
  const foreign = await another({ cache: { redis: { ...redis, secret: patternOf(32, 2) } } });
  for (const [key, gateway] of [
    ['a', engine],
    ['b', engine],
    ['a', foreign],
  ] as const) {
    await expect.poll(() => isHit(key, gateway), patience).toBe(true);
    names.push(...(await client.keys('*')).filter((name) => !names.includes(name)));
  }
  const [a = '', b = '', ofOtherCluster = ''] = names;
  expect(await isHit('a', await another())).toBe(true);
  const entry = await entryOf(a);
  expect(entry.includes('secret')).toBe(false);
  expect(await client.pTTL(a)).toBeGreaterThan(0);

  for (const damage of [
    () => client.set(a, Buffer.from(entry.with(500, entry[500]! ^ 1))),
    () => client.set(a, entry.subarray(0, 10)),
    () => client.append(a, 'more'),
    async () => client.set(a, await entryOf(b)),
    async () => client.set(a, await entryOf(ofOtherCluster)),
    () => client.multi().del(a).lPush(a, 'a list').exec(),
  ]) {
    const { redisErrors } = engine.content.stats();
    await damage();
    expect([await isHit('a'), await isHit('a')]).toEqual([false, true]);
    expect(engine.content.stats().redisErrors).toBe(redisErrors + 1);
  }
});

test('reads go on while Redis is absent, hangs or dies, and use it again when it is back', async () => {
  const { url, start } = await prepareRedis();
  const { isHit, logger } = await setUp({ url, timeoutMs: 500 });
  expect(await isHit('a')).toBe(false);
  const server = await start();
  await expect.poll(() => isHit('a'), patience).toBe(true);
  server.signal('SIGSTOP');
  await expect.poll(() => isHit('a'), patience).toBe(false);
  // If each of these waited for the timeout, the test would exceed its own.
  for (let i = 0; i < 500; i++) expect(await isHit('a')).toBe(false);
  server.signal('SIGCONT');
  await expect.poll(() => isHit('a'), patience).toBe(true);
  await server.kill('SIGKILL');
  expect(await isHit('a')).toBe(false);
  await start();
  await expect.poll(() => isHit('a'), patience).toBe(true);
  const log = inspect(logger.warn.mock.calls, { depth: 8 });
  expect(log).toContain('Redis is not available');
  expect(log).not.toContain('sesame');
});
