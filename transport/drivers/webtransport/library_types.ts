/** The part of the public interface of `@fails-components/webtransport` that the driver uses. */

export interface LibraryStream {
  readonly readable: ReadableStream<Uint8Array>;
  readonly writable: WritableStream<Uint8Array>;
}

export interface LibrarySession {
  readonly ready: Promise<void>;
  readonly closed: Promise<unknown>;
  /** Address of the client; only on the server's side. */
  readonly peerAddress?: string;
  readonly incomingBidirectionalStreams: ReadableStream<LibraryStream>;
  readonly incomingUnidirectionalStreams: ReadableStream<unknown>;
  readonly datagrams: { readonly readable: ReadableStream<unknown> };
  createBidirectionalStream(): Promise<LibraryStream>;
  close(): void;
}

export interface LibraryServer {
  readonly ready: Promise<void>;
  readonly closed: Promise<void>;
  startServer(): void;
  stopServer(): void;
  address(): { readonly port: number };
  sessionStream(path: string): AsyncIterable<LibrarySession, void>;
}

interface Http2Server extends LibraryServer {
  sessionStream(path: string): ReadableStream<LibrarySession>;
}

/** The options that both engines for HTTP/3 read. */
export interface Http3ServerOptions {
  /** IP address. */
  readonly host: string;
  readonly port: number;
  /** Certificate and key in PEM format. */
  readonly cert: string;
  readonly privKey: string;
}

export interface Pinning {
  readonly serverCertificateHashes: { algorithm: string; value: Uint8Array }[];
}

export interface Http3ClientOptions extends Pinning {
  /** In milliseconds. */
  readonly quicConnectTimeout: number;
}

export interface Http3Classes {
  readonly Http3Server: new (options: Http3ServerOptions) => LibraryServer;
  readonly Http3Client: new (url: string, options: Http3ClientOptions) => LibrarySession;
}

export interface Library extends Http3Classes {
  readonly Http2Server: new (options: object) => Http2Server;
  readonly WebTransport: new (url: string, options: object) => LibrarySession;
  /** Reason why no engine for HTTP/3 could be loaded; undefined if one was. */
  readonly http3Problem: string | undefined;
}
