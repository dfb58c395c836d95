import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { writeTestConfig } from '../../tests/harness/test_config.ts';
import { openFilesystemBackend } from '../embed.ts';
import { loadConfig } from './load.ts';

async function configWith(top: string) {
  const config = await writeTestConfig({ nodes: 0, databases: 0, top });
  onTestFinished(() => config.remove());
  return config;
}

const rule = (fields: string): string => `compression.rules = [{ algorithm = "gzip"${fields} }]`;

test.each([
  ['cache.size = 100', 'cache.size: expected a size from "1MiB" to "1TiB"'],
  ['cache.ttl = "0s"', 'cache.ttl: expected a duration from "1s" to "30d"'],
  ['cache.max_entry_size = "65MiB"', 'cache.max_entry_size: expected a size from "1B" to "64MiB"'],
  ['cache.location_size = "2GiB"', 'cache.location_size: expected a size from "64KiB" to "1GiB"'],
  ['cache.location_ttl = "31m"', 'cache.location_ttl: expected at most half of gc.delay, "1800s"'],
  ['cache.redis_url = "127.0.0.1:1"', 'cache.redis_url: expected a URL'],
  ['cache.redis_url = "redis://"', 'cache.redis_url: expected a URL'],
  ['cache.redis_url = "redis://:%ff@127.0.0.1:1"', 'cache.redis_url: expected a URL'],
  ['cache.redis_url = "redis://127.0.0.1:1/first"', 'cache.redis_url: expected a URL'],
  ['cache.redis_timeout = "1m"', 'cache.redis_timeout: expected a duration from "1ms" to "10s"'],
  ['integrity.verify_objects = "yes"', 'integrity.verify_objects: invalid input: expected boolean'],
  ['compression = { algorithm = "lz4", level = 1 }', 'compression.level: must be left out'],
  [rule(', bucket = "logs", level = 10'), 'rules[0].level: must be a whole number from 1 to 9 for gzip'],
  [rule(''), 'rules[0]: expected bucket, storage_class or both'],
  [rule(', bucket = "Logs"'), "rules[0].bucket: expected a bucket's name"],
  [rule(', storage_class = "COLD"'), 'rules[0].storage_class: expected one of STANDARD,'],
])('the config refuses %s', async (text, message) => {
  await expect(loadConfig((await configWith(text)).file)).rejects.toThrow(message);
});

test.each<[object, string | RegExp]>([
  [{ verifyObjects: 1 }, 'verifyObjects must be true or false, not 1'],
  [{ cache: { sizeBytes: '1GiB' } }, 'cache.sizeBytes must be a whole number'],
  [{ cache: { ttlMs: 0 } }, 'cache.ttlMs must be a whole number from 1000'],
  [{ cache: { redis: { url: 'password' } } }, /cache.redis.url must be a URL .* not a value of type string$/],
  [{ cache: { redis: { url: 'redis://127.0.0.1:1' } } }, 'cache.redis.secret must be 32 bytes or more'],
  [{ compression: { algorithm: 'xz' } }, "algorithm must be one of none, zstd, gzip, snappy, lz4, not 'xz'"],
  [
    { compression: { algorithm: 'none', rules: [{ algorithm: 'gzip', level: 10 }] } },
    'rules[0].level must be',
  ],
  [{ compression: { algorithm: 'lz4' }, compressionLevel: 3 }, 'compressionLevel must be left out'],
])('the library refuses %j', async (wrong, message) => {
  const { basePath } = await configWith('');
  await expect(openFilesystemBackend({ basePath, region: 'r', ...wrong })).rejects.toThrow(message);
  expect(existsSync(basePath)).toBe(false);
});
