import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { canonicalPath, canonicalQuery } from '../../auth/canonical.ts';
import { sha256Hex } from '../../auth/signature.ts';
import { ownText } from '../../base/files/text_file.ts';
import { sleep } from '../../base/time/clock.ts';
import { given } from '../../base/given.ts';
import { readWhole } from '../../base/bytes/read_whole.ts';
import { S3Error } from '../errors.ts';
import { readXml, type XmlElement } from '../xml/read.ts';
import { RequestError } from './errors.ts';
import { httpSender, type HttpAnswer, type HttpSender } from '../../base/http/http_sender.ts';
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
  /** The signature doesn't cover a stream, and a call with one can't be repeated. */
  readonly body?: Uint8Array | { readonly pieces: AsyncIterable<Uint8Array>; readonly length: number };
  /** Ends the request as a connection that failed. Without it, only silence does. */
  readonly signal?: AbortSignal | undefined;
}

interface BucketOptions extends BucketAccess {
  /** Pause before each repetition of a request. */
  readonly retryPausesMs?: readonly number[];
  /** Default: the connections that the process shares, which trust `ca`. */
  readonly sender?: HttpSender;
}

export interface BucketAnswer {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
}

const idleMs = 120_000;
const transientStatuses = [408, 429, 500, 502, 503, 504];
const defaultPausesMs = [250, 500, 1000, 2000, 4000, 8000];
/** Limit for an answer that is read whole. It is more than a listing, or the largest file of a database's archive. */
const answerLimit = { bytes: 64 * 1024 ** 2, error: () => new Error('the answer is too long') };

/** Sends signed S3 requests for one bucket. Paths are never normalized, so keys such as `../a` stay as they are. */
export class BucketClient {
  readonly bucket: string;
  readonly #options: BucketOptions;
  readonly #credential: Signer['credential'];
  readonly #sender: HttpSender;
  readonly #owner: string | undefined;
  #failures = 0;

  /** @param owner the account to which the bucket must belong */
  constructor(options: BucketOptions, bucket: string, owner?: string) {
    this.bucket = bucket;
    this.#owner = owner;
    this.#options = options;
    const { sessionToken: token, ca } = options;
    // Signing keys are cached by this object, so clients with the same options share them.
    this.#credential = token === undefined ? options : { ...options, temporary: { token } };
    this.#sender = options.sender ?? httpSender({ ca, idleMs });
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
    const text = ownText(body);
    if (status >= 300) throw this.#refusal(call, { status, headers, text });
    // A slow CompleteMultipartUpload has sent its status 200 before it fails.
    if (text.includes('<Error>')) throw this.#refusal(call, { status: 500, headers, text });
    return { headers, text };
  }

  /**
   * Sends a request once. The caller reads or destroys the answer.
   * @throws RequestError
   */
  async open(call: BucketCall): Promise<HttpAnswer> {
    const response = await this.#request(call);
    const status = response.statusCode ?? 0;
    if (status < 300) return response;
    const text = ownText(await this.#read(call, response));
    throw this.#refusal(call, { status, headers: response.headers, text });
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
    // A host with several addresses fails with an AggregateError, which has no message.
    const failure: unknown = error instanceof AggregateError ? error.errors[0] : error;
    const cause: unknown = call.signal?.aborted === true ? call.signal.reason : failure;
    const message = `${this.describe(call)} got no complete answer: ${String(cause).trim()}`;
    const reason = cause instanceof Error ? cause.message : String(cause);
    return new RequestError(message, { code: 'NoAnswer', isTransient: true, reason });
  }

  /** Returns the words for a call in messages. */
  describe({ method, key }: BucketCall): string {
    if (this.bucket === '') return `${method} of the list of buckets`;
    return `${method} of ${key === undefined ? '' : `${JSON.stringify(key)} in `}bucket ${this.bucket}`;
  }

  #request(call: BucketCall): Promise<HttpAnswer> {
    const { urls } = this.#options;
    const { method, signal } = call;
    const origin = new URL(urls[this.#failures % urls.length] ?? '');
    const body = call.body instanceof Uint8Array ? call.body : call.body?.pieces;
    return this.#sender({ origin, method, body, signal, ...this.#sign(call, origin) }).catch(
      (error: unknown) =>
        // A TypeError reports an invalid header, which no further attempt would mend.
        Promise.reject(error instanceof TypeError ? error : this.noAnswer(call, error)),
    );
  }

  #read(call: BucketCall, response: HttpAnswer): Promise<Buffer> {
    return readWhole(response, answerLimit).catch((error: unknown) =>
      Promise.reject(this.noAnswer(call, error)),
    );
  }

  #refusal(call: BucketCall, answer: Omit<BucketAnswer, 'body'> & { text: string }): RequestError {
    const { status, headers, text } = answer;
    const { code = `status ${status}`, message = 'refused' } = readError(text);
    const isTransient = transientStatuses.includes(status) || code === 'RequestTimeout';
    return new RequestError(`${this.describe(call)}: ${message} (${code})`, {
      code,
      isTransient,
      status,
      headers,
    });
  }

  #sign(call: BucketCall, url: URL): { path: string; headers: Record<string, string> } {
    const path = `/${encodeURIComponent(this.bucket)}${call.key === undefined ? '' : `/${encodeURIComponent(call.key)}`}`;
    const query = Object.entries(call.query ?? {})
      .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]))
      .map((parameter) => canonicalQuery(parameter, { omitSignature: false }))
      .join('&');
    // Garage checks the signature against the spelling that it receives, so we send the one that is signed.
    const target = canonicalPath(path, 's3') + (query === '' ? '' : `?${query}`);
    const { body } = call;
    const sha256 = body === undefined || body instanceof Uint8Array ? sha256Hex(body ?? '') : undefined;
    const headers = {
      ...call.headers,
      host: url.host,
      ...given({ 'x-amz-content-sha256': sha256, 'x-amz-expected-bucket-owner': this.#owner }),
    };
    const signer = { credential: this.#credential, region: this.#options.region, nowMs: Date.now() };
    // node:http re-encodes Content-Disposition if it knows the length by then, so the length comes last, and not from end().
    const length = given({ 'content-length': body?.length.toString() });
    return {
      path: target,
      headers: { ...signedHeaders({ method: call.method, target, headers }, signer), ...length },
    };
  }
}

/** Returns the code and message of an error document. Proxies answer with other text, which has neither. */
function readError(text: string): { readonly code?: string; readonly message?: string } {
  if (!text.includes('<Error')) return {};
  try {
    const error = readXml(Buffer.from(text.trimStart()), 'Error');
    return given({ code: error.text('Code')?.slice(0, 100), message: error.text('Message')?.slice(0, 1000) });
  } catch (error) {
    if (error instanceof S3Error) return {};
    throw error;
  }
}

/** Returns the header that S3 requires for documents, and for content in a bucket with object lock. */
export function contentMd5(body: Uint8Array): Record<string, string> {
  return { 'content-md5': hash('md5', body, 'base64') };
}
