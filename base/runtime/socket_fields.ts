/** Private fields of Node.js's servers and sockets; see docs/internals/private-interfaces.md. */
import type { ServerResponse } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { Duplex } from 'node:stream';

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

/**
 * Keeps node:http from pausing its parser. It would do so after the handler returns, if a request arrives while earlier
 * answers fill the socket's buffer. That happens without pipelining too, because a client can have all of an answer
 * before the socket reports the drain. TLS goes on delivering the records that it has received, the paused parser
 * rejects them with HPE_PAUSED, and a valid request is lost.
 *
 * Buffers stay bounded without the pause: a connection has at most `maxPipelined` requests, and each body and each
 * answer has its own back-pressure. The socket, which node:http has stopped, reads again when the request is complete or
 * its body is asked for. Node.js has no public switch for this.
 */
export function keepParsing(socket: Socket): void {
  Object.assign(socket, { _paused: false });
}

/** Returns whether an answer has begun on the socket and isn't complete. Only node:http knows which one has its turn. */
export function isAnswering(socket: Duplex): boolean {
  const { _httpMessage: answer } = socket as { readonly _httpMessage?: ServerResponse | null };
  return answer?.headersSent === true && !answer.writableEnded;
}

/** Returns the TCP socket below a TLS socket. */
export function socketBelow(secure: Duplex): Socket | null | undefined {
  return (secure as { readonly _parent?: Socket | null })._parent;
}
