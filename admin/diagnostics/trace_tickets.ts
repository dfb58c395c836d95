/**
 * Lets a gateway follow the requests of the others for `mc admin trace`. The signature of mc can't be passed on, so the
 * gateway checks the caller itself, and shows the others a ticket that is sealed under the cluster's secret.
 */
import type { IncomingMessage } from 'node:http';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import type { MiddlewareHandler } from 'hono';
import { parseJson } from '../../base/parsing/json.ts';
import { SealedSecretError } from '../../iam/store/sealed_secret.ts';
import type { RequestFilter } from '../../s3/watch/request_record.ts';
import { ageOf } from '../history/store_jobs.ts';
import { HttpError } from '../http/errors.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import type { StreamLine } from './api.ts';
import { ask, type Chosen } from './relay.ts';
import type { Collected } from './source.ts';
import { sendStream } from './stream.ts';

/** Most traces of a gateway's own clients, and most for other gateways. */
export const maxTraces = 8;
const header = 'x-s3d-trace-ticket';
/** Binds the ciphertext to this use. No access key has such an ID. */
const purpose = 'diagnostics/trace';
const ticketMs = 60_000;

interface Ticket {
  readonly filter: RequestFilter;
  readonly expiresMs: number;
}

export function requestLines({ requests, dropped }: Collected): StreamLine[] {
  const lines = requests.map((record) => ({ type: 'request', ...record }) as const);
  return dropped === 0 ? lines : [...lines, { type: 'dropped', count: dropped }];
}

/** Returns the other gateways that serve clients. Call it only for a caller who may see all requests. */
export async function tracedPeers(
  { history, peerAuthorities, console: keys }: AdminOptions,
  filter: RequestFilter,
): Promise<Chosen> {
  if (history === undefined || keys === undefined) return { own: {}, peers: [] };
  const [own, ...others] = await history.reports();
  const ticket: Ticket = { filter, expiresMs: keys.clock() + ticketMs };
  const headers = {
    [header]: Buffer.from(keys.sealer.seal(JSON.stringify(ticket), purpose)).toString('base64url'),
  };
  const request = {
    method: 'GET',
    path: '/diagnostics/trace',
    headers,
    body: undefined,
    ca: await peerAuthorities?.(),
  };
  const serving = others.filter((report) => report.servesS3 && !ageOf(report, history.nowMs()).silent);
  return {
    own: serving.length === 0 ? {} : { gateway: own.name },
    peers: serving.map(({ name, adminUrl, relayUrl = adminUrl }) => ({
      name,
      ask: (signal) => ask(relayUrl, { ...request, signal }),
    })),
  };
}

/** Answers a request with a valid ticket. Any other goes on to the administrators' login. */
export function ticketedTraces(options: AdminOptions): MiddlewareHandler<AdminEnv> {
  const source = options.diagnostics;
  let traces = 0;
  return async (c, next) => {
    const filter = c.req.method === 'GET' ? openTicket(c.req.header(header), options) : undefined;
    if (filter === undefined || source === undefined) return next();
    const feed = await source.open({ kind: 'requests', filter, withDetails: true });
    try {
      if (++traces > maxTraces)
        throw new HttpError('too many traces are running', { code: 'SlowDown', status: 503 });
      await sendStream(c.env.outgoing, {
        take: async () => requestLines(await feed.take()),
        // The asking gateway checks its caller before it passes a line on.
        confirmKey: () => Promise.resolve(),
        stopping: source.stopping,
      });
      return RESPONSE_ALREADY_SENT;
    } finally {
      traces -= 1;
      feed.close();
    }
  };
}

export function hasTraceTicket({ headers }: IncomingMessage, options: AdminOptions): boolean {
  const text = headers[header];
  return typeof text === 'string' && openTicket(text, options) !== undefined;
}

function openTicket(text: string | undefined, { console: keys }: AdminOptions): RequestFilter | undefined {
  if (text === undefined || keys === undefined) return undefined;
  try {
    const { filter, expiresMs } = parseJson(
      keys.sealer.open(Buffer.from(text, 'base64url'), purpose),
    ) as Ticket;
    return expiresMs > keys.clock() ? filter : undefined;
  } catch (error) {
    if (error instanceof SealedSecretError) return undefined;
    throw error;
  }
}
