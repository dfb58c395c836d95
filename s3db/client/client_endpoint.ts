import { emptySha256, sha256Hex } from '../../auth/signature.ts';
import { given } from '../../base/given.ts';
import aws4 from 'aws4';
import type { Pool } from 'undici';
import { formatAddress } from '../../base/http/address.ts';
import { NotSentError } from '../wire/replica_link.ts';

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** Host name in the server's certificate, if it differs from `host`. */
  readonly servername?: string;
}

export interface EndpointOptions {
  readonly endpoint: Endpoint;
  /**
   * CA certificate in PEM format. No other CA is trusted. A function is called for each new connection, so that the CA
   * can be replaced.
   */
  readonly ca: string | Buffer | (() => string);
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly connections: number;
  /** Maximum size of an answer. Default 64 MiB; -1 means no limit, for answers that are read in pieces. */
  readonly maxResponseBytes?: number;
}

export interface Call {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** Path and query string of the URL. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Buffer;
}

export interface Answer {
  readonly status: number;
  readonly body: Uint8Array;
  /** HOST:PORT of the leader, as far as the answering replica knows it. */
  readonly leader: string | undefined;
}

const connectTimeoutMs = 1000;
const keepAliveTimeoutMs = 50_000;
const defaultResponseBytes = 64 * 1024 * 1024;
/** Codes of errors that occur before any byte of a request is sent. */
const notSentCodes = new Set([
  'ECONNREFUSED',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'EAI_AGAIN',
  'UND_ERR_CONNECT_TIMEOUT',
  'CERT_HAS_EXPIRED',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

/** Client for one replica, with persistent TLS connections and signed requests. */
export class ClientEndpoint {
  readonly name: string;
  readonly #options: EndpointOptions;
  #pool: Promise<Pool> | undefined;
  #closed = false;

  constructor(options: EndpointOptions) {
    this.name = formatAddress(options.endpoint);
    this.#options = options;
  }

  /**
   * Sends a request.
   * @throws NotSentError if it was not sent; after any other error, the outcome is unknown
   */
  async send(call: Call, signal: AbortSignal): Promise<Answer> {
    try {
      const { method, path, body } = call;
      const pool = await this.#connections();
      const response = await pool.request({
        method,
        path,
        headers: this.signedHeaders(call),
        signal,
        ...given({ body }),
      });
      const leader = response.headers['x-s3db-leader'];
      return {
        status: response.statusCode,
        body: await response.body.bytes(),
        leader: typeof leader === 'string' ? leader : undefined,
      };
    } catch (error) {
      const code = error instanceof Error && 'code' in error ? error.code : undefined;
      if (typeof code === 'string' && notSentCodes.has(code)) {
        throw new NotSentError(`${this.name}: ${code}`, { cause: error });
      }
      throw error;
    }
  }

  /** Like `send`, but the answer is read in pieces. `signal` can abort it at any time. */
  async download(
    call: Call,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly pieces: AsyncIterable<Uint8Array> }> {
    const { method, path } = call;
    const pool = await this.#connections();
    const response = await pool.request({ method, path, headers: this.signedHeaders(call), signal });
    return { status: response.statusCode, pieces: response.body };
  }

  async close(): Promise<void> {
    this.#closed = true;
    const pool = await this.#pool;
    await pool?.destroy();
  }

  async #connections(): Promise<Pool> {
    if (this.#closed) throw new Error(`the client for ${this.name} is closed`);
    return (this.#pool ??= openPool(this.name, this.#options));
  }

  /** Returns the headers to send: those of the call and those of SigV4. */
  signedHeaders(call: Call): Record<string, string> {
    const { region, accessKeyId, secretAccessKey } = this.#options;
    const { method, path, body } = call;
    const headers: Record<string, string> = {
      ...call.headers,
      host: this.name,
      'x-amz-content-sha256': body === undefined ? emptySha256 : sha256Hex(body),
    };
    const request = {
      service: 's3db',
      region,
      method,
      path,
      headers,
      ...given({ body }),
    };
    // `aws4` signs a copy of the headers.
    const signed = aws4.sign(request, { accessKeyId, secretAccessKey }).headers ?? {};
    return Object.fromEntries(Object.entries(signed).map(([name, value]) => [name, String(value)]));
  }
}

/** Creates the connections. Their library is big, and most processes never send a request, so it is loaded here. */
async function openPool(name: string, options: EndpointOptions): Promise<Pool> {
  const { buildConnector, Pool } = await import('undici');
  const { servername } = options.endpoint;
  return new Pool(`https://${name}`, {
    connections: options.connections,
    pipelining: 1,
    keepAliveTimeout: keepAliveTimeoutMs,
    keepAliveMaxTimeout: keepAliveTimeoutMs,
    // Each request has its own deadline.
    headersTimeout: 0,
    bodyTimeout: 0,
    maxResponseSize: options.maxResponseBytes ?? defaultResponseBytes,
    connect: (target, callback) => {
      const { ca } = options;
      const connect = buildConnector({
        ca: typeof ca === 'function' ? ca() : ca,
        timeout: connectTimeoutMs,
        allowH2: false,
        ...given({ servername }),
      });
      connect(target, callback);
    },
  });
}
