import { request as requestHttp, type ClientRequest, type IncomingMessage } from 'node:http';
import { request as requestHttps, type RequestOptions } from 'node:https';
import type { Readable } from 'node:stream';
import { hasCode } from '../system_errors.ts';
import { given } from '../given.ts';

export interface HttpRequest {
  readonly origin: URL;
  readonly method: string;
  /** Path and query, which are sent unchanged. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | AsyncIterable<Uint8Array> | undefined;
  readonly signal: AbortSignal | undefined;
}

export type HttpAnswer = Readable & Pick<IncomingMessage, 'statusCode' | 'statusMessage' | 'headers'>;

/** Sends a request, and resolves when the answer begins. It follows no redirect. */
export type HttpSender = (request: HttpRequest) => Promise<HttpAnswer>;

interface SenderOptions extends Pick<RequestOptions, 'agent' | 'ca' | 'servername' | 'lookup'> {
  /** How long the server may keep a request waiting, also for a connection. Null if each request has a deadline instead. */
  readonly idleMs: number | null;
  /** Whether a read is sent again if the server closes a kept connection just as it leaves. For callers that don't retry. */
  readonly repeatsReads?: boolean;
}

const checksPerIdleTime = 4;
const writeBytes = 256 * 1024;
const maxHeaderSize = 64 * 1024;
/** From this size, a stream waits for `100 Continue`. Otherwise a refusal can look like a broken connection. */
const expectFromBytes = 256 * 1024;
/** Some proxies never send `100 Continue`. */
const continueWaitMs = 1000;

export function httpSender(options: SenderOptions): HttpSender {
  return async (request) => {
    // The loop is bounded, because each round uses up one of the kept connections.
    for (;;) {
      request.signal?.throwIfAborted();
      const attempt = new Attempt(request, options);
      try {
        return await attempt.run();
      } catch (error) {
        const mayRepeat = options.repeatsReads === true && ['GET', 'HEAD'].includes(request.method);
        if (!mayRepeat || !attempt.isOnKeptConnection || !hasCode(error, 'ECONNRESET')) throw error;
      }
    }
  };
}

/** One request on one connection. */
class Attempt {
  readonly #request: HttpRequest;
  readonly #options: SenderOptions;
  readonly #result = Promise.withResolvers<HttpAnswer>();
  #outgoing: ClientRequest | undefined;
  #answer: IncomingMessage | undefined;
  #watchdog: NodeJS.Timeout | undefined;
  #sentBytes = 0;
  #waitsForOwnBody = false;
  /** Whether an answer or a failure has made the rest of the body needless. */
  #isSettled = false;
  #wakeWriter: (() => void) | undefined;
  readonly #onAbort = (): void => this.#fail(this.#request.signal?.reason);

  constructor(request: HttpRequest, options: SenderOptions) {
    this.#request = request;
    this.#options = options;
  }

  get isOnKeptConnection(): boolean {
    return this.#outgoing?.reusedSocket === true;
  }

  run(): Promise<HttpAnswer> {
    const { origin, method, path, body, signal } = this.#request;
    const { agent, ca, servername, lookup } = this.#options;
    const expects = shouldExpectContinue(this.#request);
    const headers = expects ? { ...this.#request.headers, expect: '100-continue' } : this.#request.headers;
    const options = { method, path, headers, maxHeaderSize, ...given({ agent, ca, servername, lookup }) };
    const outgoing = (origin.protocol === 'https:' ? requestHttps : requestHttp)(origin, options);
    this.#outgoing = outgoing;
    outgoing.on('response', (answer) => {
      this.#answer = answer;
      this.#stopWriting();
      // A connection with half a body can't be used again.
      if (!outgoing.writableEnded) answer.once('close', () => outgoing.destroy());
      this.#result.resolve(answer);
    });
    outgoing.on('error', (error) => {
      // node:http would take an answer without a length for whole, although its connection broke.
      if (this.#answer?.complete !== true) this.#fail(error);
    });
    outgoing.on('close', () => {
      // After the status 101, node:http emits neither an answer nor an error.
      if (this.#answer === undefined) this.#fail(new Error('the connection closed without an answer'));
      else this.#release();
    });
    signal?.addEventListener('abort', this.#onAbort);
    this.#watchSilence(outgoing);
    if (body === undefined) outgoing.end();
    else this.#write(outgoing, { body, expects }).catch((error: unknown) => this.#fail(error));
    return this.#result.promise;
  }

  async #write(
    outgoing: ClientRequest,
    { body, expects }: { body: NonNullable<HttpRequest['body']>; expects: boolean },
  ): Promise<void> {
    if (expects) {
      await this.#waitForServer((done) => {
        outgoing.once('continue', done);
        setTimeout(done, continueWaitMs).unref();
      });
    }
    this.#waitsForOwnBody = true;
    for await (const piece of body instanceof Uint8Array ? [body] : body) {
      for (let at = 0; at < piece.length; at += writeBytes) {
        if (this.#isSettled) return;
        const slice = piece.subarray(at, at + writeBytes);
        await this.#waitForServer((done) => outgoing.write(slice, done));
        this.#sentBytes += slice.length;
      }
    }
    this.#waitsForOwnBody = false;
    // If end() sent the headers, node:http would re-encode Content-Disposition.
    if (this.#sentBytes === 0) outgoing.write(Buffer.alloc(0));
    outgoing.end();
  }

  async #waitForServer(start: (done: () => void) => void): Promise<void> {
    this.#waitsForOwnBody = false;
    await new Promise<void>((resolve) => {
      this.#wakeWriter = resolve;
      start(resolve);
    });
    this.#waitsForOwnBody = true;
  }

  /** Unlike a socket's timeout, this doesn't blame the server while our own reader or writer is slow. */
  #watchSilence(outgoing: ClientRequest): void {
    const { idleMs } = this.#options;
    if (idleMs === null) return;
    let movedBytes = 0;
    let silentChecks = 0;
    this.#watchdog = setInterval(() => {
      const before = movedBytes;
      movedBytes = this.#sentBytes + (this.#answer === undefined ? 0 : (outgoing.socket?.bytesRead ?? 0));
      const isOurTurn = this.#answer === undefined ? this.#waitsForOwnBody : this.#answer.readableLength > 0;
      silentChecks = isOurTurn || movedBytes !== before ? 0 : silentChecks + 1;
      if (silentChecks === checksPerIdleTime) this.#fail(new Error(`silent for ${idleMs / 1000} s`));
    }, idleMs / checksPerIdleTime).unref();
  }

  #fail(cause: unknown): void {
    const error = cause instanceof Error ? cause : new Error(String(cause));
    // A request that waits for a connection emits no event until it has one.
    this.#result.reject(error);
    this.#release();
    (this.#answer ?? this.#outgoing)?.destroy(error);
  }

  #stopWriting(): void {
    this.#isSettled = true;
    this.#wakeWriter?.();
  }

  #release(): void {
    this.#stopWriting();
    clearInterval(this.#watchdog);
    this.#request.signal?.removeEventListener('abort', this.#onAbort);
  }
}

function shouldExpectContinue({ body, headers }: HttpRequest): boolean {
  if (body === undefined || body instanceof Uint8Array) return false;
  if (Number(headers['content-length']) < expectFromBytes) return false;
  // With this header, node:http would encode the bytes of all others as UTF-8 once more.
  return !Object.values(headers).some((value) => /[\u0080-\u00ff]/.test(value));
}
