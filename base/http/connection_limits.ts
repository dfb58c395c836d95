import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Server, Socket } from 'node:net';
import { ClientCounts } from './client_counts.ts';
import { clientNetwork } from './client_network.ts';
import { keepParsing } from '../runtime/socket_fields.ts';

/** Share of a server's connections that one client may hold. */
const clientShare = 0.75;
/** Minimum time between two reports of refused connections. */
const reportEveryMs = 10_000;
/** Requests that a connection may send before the first of them is answered. */
const maxPipelined = 16;
/** After this number of chunks, the chunks of a body must have `minChunkBytes` on average. */
const examinedChunks = 128;
const minChunkBytes = 16;

export interface OpenConnections {
  /** Closes them at once. Unlike `closeAllConnections` of node:https, this includes those in their TLS handshake. */
  destroyAll(): void;
}

/**
 * Limits the open connections of a server, and how many of them one client may hold. Further ones are closed at once.
 * @param options.onRefused called after a refusal, but at most every ten seconds.
 * @param options.proxies tells whose connection it is; one without an owner counts only for the total.
 */
export function limitConnections(
  server: Server,
  options: {
    readonly max: number;
    readonly onRefused: () => void;
    readonly proxies?: { ownerOf(socket: Socket): string | undefined } | undefined;
  },
): OpenConnections {
  const { max, onRefused, proxies } = options;
  const maxOfClient = Math.ceil(max * clientShare);
  const ofClients = new ClientCounts();
  const open = new Set<Socket>();
  let reportedMs = -Infinity;
  const report = (): void => {
    const nowMs = performance.now();
    if (nowMs - reportedMs < reportEveryMs) return;
    reportedMs = nowMs;
    onRefused();
  };
  server.maxConnections = max;
  server.on('drop', report);
  server.on('connection', (socket: Socket) => {
    open.add(socket);
    socket.once('close', () => open.delete(socket));
    const client = proxies === undefined ? clientNetwork(socket.remoteAddress) : proxies.ownerOf(socket);
    if (client === undefined) return;
    if (ofClients.of(client) >= maxOfClient) {
      socket.destroy();
      report();
      return;
    }
    socket.once('close', ofClients.add(client));
  });
  return {
    destroyAll: () => {
      for (const socket of open) socket.destroy();
    },
  };
}

type Handler = (incoming: IncomingMessage, outgoing: ServerResponse) => void;

/**
 * Closes connections that make node:http call this program thousands of times for one packet: by many requests that
 * don't wait for answers, or by a body in tiny chunks. The limit on requests replaces node:http's own, which breaks TLS
 * connections, so every server needs this.
 */
export function limitCalls(handler: Handler): Handler {
  const unanswered = new WeakMap<Socket, number>();
  return (incoming, outgoing) => {
    const { socket } = incoming;
    if (socket.destroyed) return;
    const count = (unanswered.get(socket) ?? 0) + 1;
    if (count > maxPipelined) {
      socket.destroy();
      return;
    }
    unanswered.set(socket, count);
    outgoing.once('close', () => unanswered.set(socket, (unanswered.get(socket) ?? 1) - 1));
    keepParsing(socket);
    if (incoming.headers['transfer-encoding'] !== undefined) refuseTinyChunks(incoming);
    handler(incoming, outgoing);
  };
}

/** Watches the chunks where node:http delivers them, before they are buffered. */
function refuseTinyChunks(incoming: IncomingMessage): void {
  const push = incoming.push.bind(incoming);
  let chunks = 0;
  let sizeBytes = 0;
  let refused = false;
  incoming.push = (chunk: Buffer | null): boolean => {
    if (refused && chunk !== null) return false;
    chunks += 1;
    sizeBytes += chunk?.length ?? 0;
    if (chunk === null || chunks < examinedChunks || sizeBytes >= chunks * minChunkBytes) return push(chunk);
    refused = true;
    // Without a listener, node:http would go on parsing what has already arrived.
    incoming.socket.on('data', () => undefined);
    incoming.socket.destroy();
    return false;
  };
}
