import { once } from 'node:events';
import { get, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { serve } from '@hono/node-server';
import { Hono } from 'hono';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { diagnosticsRoutes } from '../../../admin/diagnostics/routes.ts';
import type { StreamLine } from '../../../admin/diagnostics/api.ts';
import { answerErrors } from '../../../admin/http/errors.ts';
import type { AdminEnv, AdminOptions } from '../../../admin/options.ts';
import type { Exchange } from '../../../s3/exchange.ts';
import type { Config } from '../../config/config.ts';
import { LogHistory } from './log_history.ts';
import { ProcessDiagnostics } from './process_diagnostics.ts';

let diagnostics: ProcessDiagnostics;
let server: Server;
/** Number of times that the streams have checked their key, which they do once in each turn. */
let turns = 0;

beforeEach(async () => {
  diagnostics = new ProcessDiagnostics({ config: {} as Config, log: new LogHistory(), tracer: undefined });
  const app = new Hono<AdminEnv>();
  app.use((c, next) => {
    c.set('confirmKey', async () => {
      turns += 1;
    });
    return next();
  });
  app.route('/', diagnosticsRoutes({ diagnostics } as Partial<AdminOptions> as AdminOptions));
  app.onError(answerErrors(console));
  server = serve({
    fetch: app.fetch,
    hostname: '127.0.0.1',
    port: 0,
    overrideGlobalObjects: false,
  }) as Server;
  await once(server, 'listening');
});
afterEach(() => server.close().closeAllConnections());

function open(path: string): Promise<IncomingMessage> {
  const { port } = server.address() as AddressInfo;
  return new Promise((resolve) => get({ host: '127.0.0.1', port, path, agent: false }, resolve));
}

function finishRequests(count: number, keyOf: (at: number) => string): void {
  for (let at = 0; at < count; at++) {
    const onSettled: (() => void)[] = [];
    const exchange = {
      startedMs: 0,
      status: 200,
      sentBytes: 0,
      body: { receivedBytes: 1 },
      resource: { bucket: 'b', key: keyOf(at) },
      onSettled,
    };
    void diagnostics.requests.watch(exchange as unknown as Exchange, () => Promise.resolve());
    for (const settle of onSettled) settle();
  }
}

it('sends or counts every request for a reader that falls behind', async () => {
  const response = await open('/diagnostics/trace');
  const rounds = 10;
  // No round alone fills the queue, but together they are more than the buffers of the connection.
  for (let round = 0; round < rounds; round++) {
    finishRequests(1500, () => 'k'.repeat(2000));
    const before = turns;
    await expect.poll(() => turns, { interval: 10 }).toBeGreaterThan(before);
  }
  const seen = { sent: 0, dropped: 0 };
  for await (const text of createInterface({ input: response })) {
    const line = JSON.parse(text) as StreamLine;
    if (line.type === 'request') seen.sent += 1;
    if (line.type === 'dropped') seen.dropped += line.count;
    if (seen.sent + seen.dropped === rounds * 1500) break;
  }
  response.destroy();
  expect(seen.dropped).toBeGreaterThan(0);
});

it.each([
  ['CreateUser', 200],
  ['AssumeRoleWithLDAPIdentity', 200],
  ['CreateUsers', 400],
])('answers a filter for the operation %s with %i', async (operation, status) => {
  const response = await open(`/diagnostics/top?interval_ms=100&operation=${operation}`);
  expect(response.resume().statusCode).toBe(status);
});

it('refuses a 17th reader until one has left', async () => {
  const readers = await Promise.all(Array.from({ length: 16 }, () => open('/diagnostics/trace')));
  const status = async (): Promise<number | undefined> =>
    (await open('/diagnostics/logs')).resume().statusCode;
  expect(await status()).toBe(503);
  readers[0]?.destroy();
  await expect.poll(status).toBe(200);
  for (const reader of readers) reader.destroy();
});

it('counts the requests beyond 1000 groups together', async () => {
  const feed = await diagnostics.open({ kind: 'groups', by: 'key', filter: {}, limit: 1 });
  finishRequests(3000, String);
  const { groups } = await feed.take();
  feed.close();
  expect(groups).toHaveLength(1001);
  expect(groups[0]).toMatchObject({ name: null, requests: 2000, received_bytes: 2000 });
});
