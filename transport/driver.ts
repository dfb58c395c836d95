import type { Logger } from '../base/logger.ts';
import type { Buffer } from 'node:buffer';
import type { CreditBudget } from './body_reader.ts';
import type { ListenPlace } from './listen_any.ts';
import type { Resolve } from './resolve.ts';

/**
 * Network protocol that carries the lanes: each lane is an ordered, reliable byte stream in both directions. Lanes do
 * the framing, flow control, authentication and heartbeats themselves, so a driver only listens, connects and opens
 * streams.
 */
export interface Driver {
  readonly name: string;
  /**
   * Flow-control credit that all connections of this process share. Only for a driver whose connections use one socket;
   * with other drivers, each connection has its own credit.
   */
  readonly receiveBudget?: CreditBudget;
  /**
   * Listens for connections. Resolves once the port is bound. Port 0 selects a free one.
   * @throws ListenError
   */
  listen(options: DriverListenOptions, accept: AcceptStream): Promise<Listener>;
  /**
   * Connects to a server.
   * @throws TransportError `unreachable`, or `refused` if the server's certificate is not valid
   */
  connect(options: DriverConnectOptions): Promise<Connection>;
  /**
   * Returns the preferred driver if `connect` fell back to another one, whose name is `via`. Returns undefined if `via`
   * is the preferred one. Drivers that never fall back do not have this method.
   */
  better?(via: string): Driver | undefined;
  /**
   * Returns the driver to try when a connection over `via` falls silent. Drivers with only one protocol do not have this
   * method.
   */
  other?(via: string): Driver | undefined;
  /** Returns whether the server at this address is a part of this process. */
  isOwn?(address: Pick<DriverConnectOptions, 'host' | 'port'>): boolean;
}

/** Certificate and key of a server, and the CA of the cluster's certificates, in PEM format. */
export interface ServerTls {
  readonly cert: string | Buffer;
  readonly key: string | Buffer;
  readonly ca: string | Buffer;
}

export interface ClientTls {
  /** CA certificate of the cluster in PEM format. No other CA is trusted. */
  readonly ca: string | Buffer;
  /**
   * Accepts any certificate. Peers are then authenticated only by the cluster secret, and nothing protects the data
   * from a man in the middle. Each dial with this option logs a warning.
   */
  readonly insecureSkipVerify?: boolean;
}

export interface DriverListenOptions extends ListenPlace {
  /** Certificate, key and CA. Required by all drivers except `pipe`. */
  readonly tls?: ServerTls;
  readonly logger?: Pick<Logger, 'info' | 'warn'>;
}

export interface DriverConnectOptions {
  /** IP address, or DNS name that is looked up for each attempt to connect. */
  readonly host: string;
  readonly port: number;
  /** DNS resolver. Default: the system's. */
  readonly resolve?: Resolve;
  /** DNS name that the server's certificate must contain. */
  readonly servername: string;
  readonly tls?: ClientTls;
  readonly timeoutMs: number;
  /** Aborts the attempt to connect. */
  readonly signal?: AbortSignal;
  readonly logger?: Pick<Logger, 'info' | 'warn'>;
}

/** Called for each stream that a client opens. The stream delivers no data before `start` is called. */
export type AcceptStream = (stream: ByteStream, origin: StreamOrigin) => void;

export interface StreamOrigin {
  /** Remote address for logs; empty if unknown. */
  readonly address: string;
  /** Closes the whole connection of the stream, or only the stream if the driver cannot do that. */
  drop(): void;
}

export interface Listener {
  readonly host: string;
  readonly port: number;
  /**
   * Uses another certificate for new connections. If the driver's library cannot do that in place, the listener is
   * reopened on the same port and its connections are closed; peers reconnect.
   * @throws ListenError if it could not be reopened, so that nothing listens any more; after any other error, it still
   * listens
   */
  reload(tls: ServerTls): Promise<void>;
  /** Closes all connections and frees the port. */
  close(): Promise<void>;
}

export interface Connection {
  /**
   * Name of the driver that the connection uses. `auto` chooses `http3`, `tls` or `http2`. WebTransport sessions are
   * `webtransport/http3` or `webtransport/http2`.
   */
  readonly via: string;
  openStream(): Promise<ByteStream>;
  /** Sets the listener that is called once if the connection ends for any reason other than `close`. */
  onLost(listener: (error: Error) => void): void;
  close(): Promise<void>;
}

export interface ByteStream {
  /**
   * Channel binding: a value that is the same at both ends only if nobody ends TLS in between. It is keying material of
   * the TLS session, or the hash of a pinned certificate. Undefined if the driver has no TLS, or its library offers neither.
   */
  readonly binding?: Uint8Array | undefined;
  /** Whether each received chunk has memory of its own, which the receiver may free. */
  readonly givesChunks?: boolean;
  /** Whether it has a TCP connection to itself, so that its bytes delay no other stream. */
  readonly isAlone?: boolean;
  /** Starts the delivery of data. Must be called once; data that arrives earlier is kept until then. */
  start(events: ByteStreamEvents): void;
  /**
   * Sends a chunk without copying it, so it must not be changed afterwards. If this returns false, the caller should
   * wait for `onDrain`; a little more is still accepted.
   */
  write(chunk: Uint8Array): boolean;
  /** Ends the stream after everything written was sent. `onClose` follows within a limited time. */
  end(): void;
  /** Ends the stream at once. `onClose` follows. */
  destroy(): void;
}

export interface ByteStreamEvents {
  onData(chunk: Buffer): void;
  /** Returns whether `onData` would keep no view of the next chunk, if that has this size. The stream may then reuse its memory. */
  copies?(sizeBytes: number): boolean;
  onDrain(): void;
  /** Called once, however the stream ends. No other event follows. */
  onClose(error: Error | undefined): void;
}
