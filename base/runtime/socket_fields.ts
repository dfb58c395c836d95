import type { Server, Socket } from 'node:net';

/**
 * Makes an HTTP or HTTPS server answer clients that close their sending half after the request, as HTTP/1.0 tools and
 * some proxies do. By default, node:http takes that for the end of the connection.
 */
export function answerHalfClosed(server: Server): void {
  Object.assign(server, { httpAllowHalfOpen: true });
  // Before the end of the handshake, a half-closed connection is of no use and must not stay open.
  server.on('secureConnection', (socket: Socket) => {
    socket.allowHalfOpen = true;
  });
}
