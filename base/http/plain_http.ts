import type { Server, Socket } from 'node:net';
import { hasCode } from '../system_errors.ts';
import { socketBelow } from '../runtime/socket_fields.ts';

/** Reason phrase of the answer, by which s3d's own clients know it. */
export const tlsExpected = 'TLS Expected';
const sentence = 'This port of s3d expects TLS: use https:// instead of http://.\n';
const answer =
  `HTTP/1.1 400 ${tlsExpected}\r\nContent-Type: text/plain\r\n` +
  `Content-Length: ${sentence.length}\r\nConnection: close\r\nServer: s3d\r\n\r\n${sentence}`;

/**
 * Makes an HTTPS server answer plain HTTP with one sentence. OpenSSL recognizes such a request when the handshake fails,
 * so TLS connections pay nothing for this. It is no redirect, because a client would go on sending its data unencrypted.
 */
export function explainPlainHttp(server: Server): void {
  // Node closes the TCP socket directly after this event.
  server.prependListener('tlsClientError', (error, socket: Socket) => {
    const plain = socketBelow(socket);
    if (hasCode(error, 'ERR_SSL_HTTP_REQUEST') && plain?.writable === true) plain.write(answer);
  });
}
