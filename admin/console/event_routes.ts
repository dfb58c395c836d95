import type { ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import { Hono } from 'hono';
import type { AdminEnv } from '../options.ts';
import { sharedSnapshots } from './cluster_snapshot.ts';
import { ConsoleError, required, type RouteOptions } from './requests.ts';
import { proofOf } from '../http/session_proof.ts';

const intervalMs = 2000;
const maxStreams = 64;
/** Unsent bytes at which a client that doesn't read is disconnected. */
const maxBufferedBytes = 1024 ** 2;

/** Route that sends the state of the cluster to administrators as server-sent events. */
export function eventRoutes(options: RouteOptions): Hono<AdminEnv> {
  const snapshot = sharedSnapshots(options);
  let streams = 0;
  const app = new Hono<AdminEnv>();
  app.get('/events', async (c) => {
    const { incoming, outgoing } = c.env;
    const proof = proofOf(incoming, c.req.query('token'));
    const verify = () => options.sessions.verify(proof, { allowStale: true });
    if (!required(await verify()).credential.admin) {
      throw new ConsoleError('AccessDenied', 'the access key is not an administrator key');
    }
    if (incoming.method === 'HEAD') return c.body(null);
    if (streams >= maxStreams)
      throw new ConsoleError('SlowDown', `${maxStreams} live views are open already`);
    streams += 1;
    try {
      await sendEvents(outgoing, {
        snapshot,
        isAllowed: async () => (await verify())?.credential.admin === true,
      });
    } catch (error) {
      options.logger.warn({ err: error }, 'a live view of the console failed; the browser will reconnect');
    } finally {
      streams -= 1;
      outgoing.end();
    }
    return RESPONSE_ALREADY_SENT;
  });
  return app;
}

async function sendEvents(
  outgoing: ServerResponse,
  source: { readonly snapshot: () => Promise<string>; readonly isAllowed: () => Promise<boolean> },
): Promise<void> {
  outgoing.writeHead(200, { 'Content-Type': 'text/event-stream', 'X-Accel-Buffering': 'no' });
  do {
    outgoing.write(`data: ${await source.snapshot()}\n\n`);
    await sleep(intervalMs, undefined, { ref: false });
    if (outgoing.writableLength > maxBufferedBytes) outgoing.destroy();
  } while (!outgoing.destroyed && (await source.isAllowed()));
}
