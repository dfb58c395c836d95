/** Only this file uses private fields of the HTTP/3 library. Check it when the library's version changes. */
import type { Http2SecureServer, ServerHttp2Stream } from 'node:http2';
import type * as Http3 from '@currentspace/http3';

export const fields = {
  http2Server: (server: Http3.Http3SecureServer) => server['_h2Server'] as Http2SecureServer,
  /** Returns null for a session over QUIC. */
  http2Session: (session: Http3.Http3ServerSession) => session._h2Session,
  http2Stream: (stream: Http3.ServerHttp3Stream) =>
    '_h2Stream' in stream ? (stream._h2Stream as ServerHttp2Stream) : undefined,
  /** Returns the number of the QUIC connection, or -1 over HTTP/2. */
  handle: (part: Http3.Http3ServerSession | Http3.ServerHttp3Stream): number => part._connHandle,
  stopMetrics: (session: Http3.Http3ServerSession): void => session._stopMetricsEmitter(),
  sendAsServer: (stream: Http3.ServerHttp3Stream, bytes: Buffer): number =>
    stream._blocked ? 0 : (stream._eventLoop?.streamSend(stream._connHandle, stream.id, bytes, false) ?? 0),
  sendAsClient: (stream: Http3.ClientHttp3Stream, bytes: Buffer): number =>
    stream._blocked ? 0 : (stream._eventLoop?.streamSend(stream.id, bytes, false) ?? 0),
};
