import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { rawRequest } from './raw_request.ts';

const maxAttempts = 4;

export interface S3Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Buffer;
}

interface S3Call {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  /** Path with query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly timeoutMs?: number;
}

interface CallerOptions {
  readonly host: string;
  readonly port: number;
  /** Undefined for plain HTTP. */
  readonly ca: string | undefined;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/**
 * Sends plain signed requests to one gateway. It doesn't use an SDK, because the campaign must know exactly what was
 * sent and received.
 */
export class S3Caller {
  readonly #options: CallerOptions;
  readonly #agent: Agent;
  /** How far the gateway's clock is ahead, as far as its last refusal told. */
  #skewMs = 0;

  constructor(options: CallerOptions) {
    this.#options = options;
    const pool = { keepAlive: true, maxSockets: 32, timeout: 60_000 };
    this.#agent = options.ca === undefined ? new Agent(pool) : new TlsAgent({ ...pool, ca: options.ca });
  }

  /**
   * Sends a request. If the gateway refuses its time, signs it again by the gateway's clock, as the AWS SDKs do.
   * @throws if the answer is incomplete; the outcome of the request is unknown then
   */
  async call(call: S3Call): Promise<S3Answer> {
    for (let attempt = 1; ; attempt++) {
      const answer = await this.#send(call);
      if ((answer.status !== 401 && answer.status !== 403) || attempt === maxAttempts) return answer;
      if (answer.body.includes('<Code>AccessDenied</Code>')) return answer;
      // The `Date` header can be a second old, but the answer to a HEAD has nothing else.
      const told = /<ServerTime>([^<]+)/.exec(answer.body.toString())?.[1] ?? String(answer.headers['date']);
      this.#skewMs = Date.parse(told) - Date.now();
      if (attempt > 1) await sleep(1000);
    }
  }

  async #send(call: S3Call): Promise<S3Answer> {
    const { host, port, ca, region, accessKeyId, secretAccessKey } = this.#options;
    const { method, path, body = '', timeoutMs = 30_000 } = call;
    const signed = aws4.sign(
      {
        host: `${host}:${port}`,
        path,
        method,
        service: 's3',
        region,
        headers: {
          'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
          ...call.headers,
          'X-Amz-Date': new Date(Date.now() + this.#skewMs).toISOString().replace(/[:-]|\.\d+/g, ''),
          'content-length': String(body.length),
        },
      },
      { accessKeyId, secretAccessKey },
    );
    const { status, headers, bytes } = await rawRequest(
      { host, port, ca, agent: this.#agent, signal: AbortSignal.timeout(timeoutMs) },
      { method, target: path, isAnonymous: true, unsigned: signed.headers as Record<string, string>, body },
    );
    return { status, headers, body: bytes };
  }

  close(): void {
    this.#agent.destroy();
  }
}
