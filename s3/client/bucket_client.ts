import { hash } from 'node:crypto';
import { request as requestHttp, type IncomingMessage } from 'node:http';
import { request as requestHttps } from 'node:https';
import { sha256Hex } from '../../auth/signature.ts';
import { sleep } from '../../base/clock.ts';
import { given } from '../../base/given.ts';
import { readWhole } from '../../base/read_whole.ts';
import { encodeForListing } from '../http/percent.ts';
import { readXml, type XmlElement } from '../xml/read.ts';
import { RequestError } from './errors.ts';
import { signedHeaders, type Signer } from './signing.ts';

/** Where a store listens, and how requests to it are signed. */
export interface BucketAccess {
  /** At least one. */
  readonly urls: readonly string[];
  /** Trusted authorities as PEM. Undefined for those of the system. */
  readonly ca: string | undefined;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Token of temporary credentials. */
  readonly sessionToken?: string;
}

export interface BucketCall {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly key?: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  /** Names in lower case; values with one character per byte. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Ends the request as a connection that failed. Without it, only silence does. */
  readonly signal?: AbortSignal;
}

interface BucketOptions extends BucketAccess {
  /** Pause before each repetition of a request. */
  readonly retryPausesMs?: readonly number[];
}

export interface BucketAnswer {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
}

const idleMs = 120_000;
const defaultPausesMs = [250, 500, 1000, 2000, 4000, 8000];
/** Limit for an answer that is read whole. It is more than a listing, or the largest file of a database's archive. */
const answerLimit = { bytes: 64 * 1024 ** 2, error: () => new Error('the answer is too long') };

/** Sends signed S3 requests for one bucket. Paths are never normalized, so keys such as `../a` stay as they are. */
export class BucketClient {
  readonly bucket: string;
  readonly #options: BucketOptions;
  readonly #credential: Signer['credential'];
  #failures = 0;

  constructor(options: BucketOptions, bucket: string) {
    this.bucket = bucket;
    this.#options = options;
    const { accessKeyId, secretAccessKey, sessionToken: token } = options;
    this.#credential = {
      accessKeyId,
      secretAccessKey,
      temporary: token === undefined ? undefined : { token },
    };
  }

  /** Runs a step, and repeats it after transient failures. */
  async retrying<T>(step: (attempt: number) => Promise<T>): Promise<T> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await step(attempt);
      } catch (error) {
        await this.backOff(error, attempt);
      }
    }
  }

  /** Waits before the next attempt, which goes to the next gateway. Throws the error if there should be none. */
  async backOff(error: unknown, attempt: number): Promise<void> {
    const pauseMs = (this.#options.retryPausesMs ?? defaultPausesMs)[attempt];
    if (!(error instanceof RequestError && error.isTransient) || pauseMs === undefined) throw error;
    this.#failures++;
    await sleep(pauseMs);
  }

  /** Sends a request that may be repeated, and parses the answer. */
  async document(call: BucketCall, rootName: string): Promise<XmlElement> {
    const { text } = await this.retrying(() => this.send(call));
    return readXml(Buffer.from(text), rootName);
  }

  /**
   * Sends a request once, and reads the whole answer.
   * @throws RequestError
   */
  async send(
    call: BucketCall,
  ): Promise<{ readonly headers: IncomingMessage['headers']; readonly text: string }> {
    const { status, headers, body } = await this.exchange(call);
    const text = new TextDecoder().decode(body);
    if (status >= 300) throw this.#refusal(call, { status, text });
    // A slow CompleteMultipartUpload has sent its status 200 before it fails.
    if (text.includes('<Error>')) throw this.#refusal(call, { status: 500, text });
    return { headers, text };
  }

  /**
   * Sends a request once. The caller reads or destroys the answer.
   * @throws RequestError
   */
  async open(call: BucketCall): Promise<IncomingMessage> {
    const response = await this.#request(call);
    const status = response.statusCode ?? 0;
    if (status < 300) return response;
    throw this.#refusal(call, { status, text: new TextDecoder().decode(await this.#read(call, response)) });
  }

  /**
   * Sends a request once, and returns the whole answer, whatever its status and its bytes.
   * @throws RequestError with the code `NoAnswer`
   */
  async exchange(call: BucketCall): Promise<BucketAnswer> {
    const response = await this.#request(call);
    return {
      status: response.statusCode ?? 0,
      headers: response.headers,
      body: await this.#read(call, response),
    };
  }

  /** Returns the error for a connection that failed. */
  noAnswer(call: BucketCall, error: unknown): RequestError {
    const cause: unknown = call.signal?.aborted === true ? call.signal.reason : error;
    const message = `${this.#describe(call)} got no complete answer: ${String(cause)}`;
    const reason = cause instanceof Error ? cause.message : String(cause);
    return new RequestError(message, { code: 'NoAnswer', isTransient: true, reason });
  }

  #request(call: BucketCall): Promise<IncomingMessage> {
    const { urls, ca } = this.#options;
    const { method, signal } = call;
    const url = new URL(urls[this.#failures % urls.length] ?? '');
    const options = { method, timeout: idleMs, ...this.#sign(call, url), ...given({ ca, signal }) };
    return new Promise((resolve, reject) => {
      const request = (url.protocol === 'https:' ? requestHttps : requestHttp)(url, options, resolve);
      request.on('timeout', () => request.destroy(new Error(`silent for ${idleMs / 1000} s`)));
      request.on('error', (error) => reject(this.noAnswer(call, error)));
      if (call.body !== undefined) request.write(call.body);
      request.end();
    });
  }

  #read(call: BucketCall, response: IncomingMessage): Promise<Buffer> {
    return readWhole(response, answerLimit).catch((error: unknown) =>
      Promise.reject(this.noAnswer(call, error)),
    );
  }

  #refusal(call: BucketCall, { status, text }: { status: number; text: string }): RequestError {
    const error = text.includes('<Error>') ? readXml(Buffer.from(text), 'Error') : undefined;
    const code = error?.text('Code') ?? `status ${status}`;
    const message = `${this.#describe(call)}: ${error?.text('Message') ?? 'refused'} (${code})`;
    return new RequestError(message, { code, isTransient: [500, 502, 503, 504].includes(status) });
  }

  #describe({ method, key }: BucketCall): string {
    return `${method} of ${key === undefined ? '' : `${JSON.stringify(key)} in `}bucket ${this.bucket}`;
  }

  #sign(call: BucketCall, url: URL): { path: string; headers: Record<string, string> } {
    const path = `/${this.bucket}${call.key === undefined ? '' : `/${encodeForListing(call.key)}`}`;
    const query = Object.entries(call.query ?? {})
      .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]))
      .join('&');
    const target = query === '' ? path : `${path}?${query}`;
    const headers = { ...call.headers, host: url.host, 'x-amz-content-sha256': sha256Hex(call.body ?? '') };
    const signer = { credential: this.#credential, region: this.#options.region, nowMs: Date.now() };
    // node:http re-encodes Content-Disposition if it knows the length by then, so the length comes last, and not from end().
    const length = given({ 'content-length': call.body?.length.toString() });
    return {
      path: target,
      headers: { ...signedHeaders({ method: call.method, target, headers }, signer), ...length },
    };
  }
}

/** Returns the header that S3 requires for documents, and for content in a bucket with object lock. */
export function contentMd5(body: Uint8Array): Record<string, string> {
  return { 'content-md5': hash('md5', body, 'base64') };
}
