import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { RedisCache } from './redis_cache.ts';

it.each([
  ['localhost', ['localhost']],
  ['127.0.0.1', []],
])('rediss://%s sends the server names %j', async (host, expected) => {
  const names: string[] = [];
  // The server has no certificate, so the handshake ends after the client's first message.
  const server = createServer({
    SNICallback(name, done) {
      names.push(name);
      done(null);
    },
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const ended = once(server, 'tlsClientError');
  const url = `rediss://${host}:${(server.address() as AddressInfo).port}`;
  const ports = { logger: quietLogger, clock: new ManualClock() };
  const cache = await RedisCache.open({ url, secret: new Uint8Array(32) }, ports);
  await ended;
  cache.close();
  expect(names).toEqual(expected);
});
