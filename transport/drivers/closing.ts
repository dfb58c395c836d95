/**
 * Limits for the end of an HTTP/2 connection. Even after `destroy()`, node:http2 keeps a session's socket until its last
 * bytes are sent, and after a GOAWAY until the peer has closed it. No timeout applies to either wait.
 */
import assert from 'node:assert';
import type { Http2SecureServer, Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { closeGraceMs } from '../limits.ts';

/** Returns the real socket. `connection.socket` is a proxy that can't destroy it, but chainable methods return it. */
export function socketOf(connection: Http2Session): TLSSocket {
  const socket = connection.socket.setMaxListeners(connection.socket.getMaxListeners());
  assert(socket instanceof TLSSocket);
  return socket;
}

/** Destroys a socket unless it closes by itself within the grace period. */
export function destroyAfterGrace(socket: Socket): void {
  if (socket.destroyed) return;
  const timer = setTimeout(() => socket.destroy(), closeGraceMs);
  socket.once('close', () => clearTimeout(timer));
}

/** Keeps a server from waiting for its clients. Returns the function to call when the server begins to close. */
export function limitClosing(server: Http2SecureServer): () => void {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  });
  // A peer sends GOAWAY only when it has given up all its lanes.
  server.on('session', (session) => session.once('goaway', () => session.destroy()));
  return () => {
    sockets.forEach(destroyAfterGrace);
    server.on('connection', destroyAfterGrace);
  };
}
