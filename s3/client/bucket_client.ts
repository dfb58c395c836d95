import { request as requestHttp, type IncomingMessage } from 'node:http';
import { request as requestHttps } from 'node:https';
import { text as readText } from 'node:stream/consumers';
import { canonicalHeader, canonicalPath, canonicalQuery, wireBytes } from '../../auth/canonical.ts';
import { algorithm, deriveSigningKey, scopeText, sha256Hex, signHex } from '../../auth/signature.ts';
import { sleep } from '../../base/clock.ts';
import { given } from '../../base/given.ts';
import { encodeForListing } from '../http/percent.ts';
import { readXml, type XmlElement } from '../xml/read.ts';
import { RequestError } from './errors.ts';

/** Where a store listens, and how requests to it are signed. */
export interface BucketAccess {
  /** At least one. */
  readonly urls: readonly string[];
  /** Trusted authorities as PEM. Undefined for those of the system. */
  readonly ca: string | undefined;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export interface BucketCall {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly key?: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  /** Names in lower case; values with one character per byte. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
}

const idleMs = 120_000;
const backoffsMs = [250, 500, 1000, 2000, 4000, 8000];

/** Sends signed S3 requests for one bucket. Paths are never normalized, so keys such as `../a` stay as they are. */
export class BucketClient {
  readonly bucket: string;
  readonly #access: BucketAccess;
  #failures = 0;

  constructor(access: BucketAccess, bucket: string) {
    this.bucket = bucket;
    this.#access = access;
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
    const backoffMs = backoffsMs[attempt];
    if (!(error instanceof RequestError && error.isTransient) || backoffMs === undefined) throw error;
    this.#failures++;
    await sleep(backoffMs);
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
    const response = await this.open(call);
    const text = await this.#text(call, response);
    // A slow CompleteMultipartUpload has sent its status 200 before it fails.
    if (text.includes('<Error>')) throw this.#refusal(call, { status: 500, text });
    return { headers: response.headers, text };
  }

  /**
   * Sends a request once. The caller reads or destroys the answer.
   * @throws RequestError
   */
  async open(call: BucketCall): Promise<IncomingMessage> {
    const { urls, ca } = this.#access;
    const url = new URL(urls[this.#failures % urls.length] ?? '');
    const options = { method: call.method, timeout: idleMs, ...this.#sign(call, url), ...given({ ca }) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = (url.protocol === 'https:' ? requestHttps : requestHttp)(url, options, resolve);
      request.on('timeout', () => request.destroy(new Error(`silent for ${idleMs / 1000} s`)));
      request.on('error', (error) => reject(this.noAnswer(call, error)));
      if (call.body !== undefined) request.write(call.body);
      request.end();
    });
    const status = response.statusCode ?? 0;
    if (status < 300) return response;
    throw this.#refusal(call, { status, text: await this.#text(call, response) });
  }

  /** Returns the error for a connection that failed. */
  noAnswer(call: BucketCall, cause: unknown): RequestError {
    const message = `${this.#describe(call)} got no complete answer: ${String(cause)}`;
    return new RequestError(message, { code: 'NoAnswer', isTransient: true });
  }

  #text(call: BucketCall, response: IncomingMessage): Promise<string> {
    return readText(response).catch((error: unknown) => Promise.reject(this.noAnswer(call, error)));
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

  /** Signs without the library aws4, which gets the signature wrong for header values that aren't ASCII. */
  #sign(call: BucketCall, url: URL): { path: string; headers: Record<string, string> } {
    const { region, accessKeyId, secretAccessKey } = this.#access;
    const path = `/${this.bucket}${call.key === undefined ? '' : `/${encodeForListing(call.key)}`}`;
    const query = Object.entries(call.query ?? {})
      .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]))
      .join('&');
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const bodyHash = sha256Hex(call.body ?? '');
    const headers = { ...call.headers, host: url.host, 'x-amz-date': time, 'x-amz-content-sha256': bodyHash };
    const sorted = Object.entries(headers).sort(([a], [b]) => (a < b ? -1 : 1));
    const names = sorted.map(([name]) => name).join(';');
    const canonical = [
      call.method,
      canonicalPath(path, 's3'),
      canonicalQuery(query, { omitSignature: false }),
      ...sorted.map(([name, value]) => canonicalHeader(name, [value])),
      '',
      names,
      bodyHash,
    ].join('\n');
    const scope = { date: time.slice(0, 8), region, service: 's3' };
    const toSign = [algorithm, time, scopeText(scope), sha256Hex(wireBytes(canonical))].join('\n');
    const signature = signHex(deriveSigningKey(secretAccessKey, scope), toSign);
    const authorization = `${algorithm} Credential=${accessKeyId}/${scopeText(scope)}, SignedHeaders=${names}, Signature=${signature}`;
    // node:http re-encodes Content-Disposition if it knows the length by then, so the length comes last, and not from end().
    const length = given({ 'content-length': call.body?.length.toString() });
    return {
      path: query === '' ? path : `${path}?${query}`,
      headers: { ...headers, authorization, ...length },
    };
  }
}
