import type { ContentfulStatusCode } from 'hono/utils/http-status';
import { backoffMs } from '../../base/async/backoff.ts';
import type { RequestClient } from '../../base/http/request_client.ts';
import { sleep } from '../../base/time/clock.ts';
import type { S3App } from '../../s3/app.ts';
import { signedHeaders, type Signer } from '../../s3/client/signing.ts';
import { errorTable } from '../../s3/errors.ts';
import { readXml } from '../../s3/xml/read.ts';
import { HttpError } from '../http/errors.ts';
import { forwardedHost as host } from './s3_routes.ts';

const codesOfHead: Readonly<Record<number, string>> = { 403: 'AccessDenied', 404: 'NoSuchKey' };

/** The pauses add up to about half a minute. */
const maxRetries = 30;
const retryPauses = { firstMs: 100, maxMs: 1000 };

export interface SourceObject {
  readonly key: string;
  readonly sizeBytes: number;
  readonly modified: Date;
}

interface SourceOptions {
  readonly app: S3App;
  readonly bucket: string;
  readonly signer: () => Signer;
  readonly client: RequestClient;
  /** The browser's `user-agent` and `referer`, which policies and access logs use. */
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

/**
 * Reads a bucket for a person by calls of the S3 app in this process, so that each one is authorized, limited and logged
 * like the browser's own. The methods throw HttpError with S3's status and code.
 */
export class ZipSource {
  readonly #options: SourceOptions;

  constructor(options: SourceOptions) {
    this.#options = options;
  }

  async *list(prefix: string): AsyncGenerator<SourceObject> {
    const query = `list-type=2&encoding-type=url&prefix=${encodeURIComponent(prefix)}`;
    for (let token: string | undefined = ''; token !== undefined;) {
      const answer = await this.#call('GET', {
        rest: `?${query}&continuation-token=${encodeURIComponent(token)}`,
        purpose: `list '${prefix}'`,
      });
      const page = readXml(new Uint8Array(await answer.arrayBuffer()), 'ListBucketResult');
      for (const row of page.all('Contents')) {
        yield {
          key: decodeURIComponent(row.requiredText('Key').replaceAll('+', ' ')),
          sizeBytes: Number(row.requiredText('Size')),
          modified: new Date(row.requiredText('LastModified')),
        };
      }
      token = page.text('NextContinuationToken');
    }
  }

  async head(key: string): Promise<SourceObject> {
    const { headers } = await this.#read('HEAD', key);
    const modified = new Date(headers.get('last-modified') ?? 0);
    return { key, sizeBytes: Number(headers.get('content-length')), modified };
  }

  /** Yields the content of an object. It throws unless that is complete and has the expected size. */
  async *content({ key, sizeBytes }: SourceObject): AsyncGenerator<Uint8Array> {
    const { signal } = this.#options;
    const reader = (
      (await this.#read('GET', key)).body ?? new Blob([]).stream()
    ).getReader() as ReadableStreamDefaultReader<Uint8Array>;
    // Cancelling fails only if reading has failed, which is reported below.
    const close = (): void => void reader.cancel().catch(() => undefined);
    // The zip library abandons this generator when the download ends early, so `finally` alone wouldn't close the object.
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      let readBytes = 0;
      for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
        readBytes += chunk.value.length;
        if (readBytes > sizeBytes) break;
        yield chunk.value;
      }
      signal.throwIfAborted();
      if (readBytes !== sizeBytes)
        throw new HttpError(`'${key}' has changed`, { code: 'OperationAborted', status: 409 });
    } finally {
      signal.removeEventListener('abort', close);
      close();
    }
  }

  #read(method: string, key: string): Promise<Response> {
    return this.#call(method, { rest: `/${encodeURIComponent(key)}`, purpose: `read '${key}'` });
  }

  async #call(
    method: string,
    { rest, purpose }: { readonly rest: string; readonly purpose: string },
  ): Promise<Response> {
    const { app, bucket, signer, client, signal } = this.#options;
    const target = `/${bucket}${rest}`;
    const send = async (): Promise<Response> => {
      signal.throwIfAborted();
      const headers = signedHeaders(
        { method, target, headers: { ...this.#options.headers, host } },
        signer(),
      );
      return app.fetch(new Request(`http://${host}/`, { method, headers }), { target, client, signal });
    };
    let answer = await send();
    // A browser can't repeat a part of an archive, and many small objects soon reach a rate limit.
    for (let attempt = 0; attempt < maxRetries && (await isSlowDown(answer)); attempt++) {
      await sleep(backoffMs(attempt, retryPauses), { signal });
      answer = await send();
    }
    if (answer.status === 200) return answer;
    // An error that repeats a key with control characters isn't valid XML, and the answer to HEAD has no body.
    const named = /<Code>(\w+)</.exec(await answer.text())?.[1] ?? codesOfHead[answer.status];
    const [code, { message }] = Object.entries(errorTable).find(([name]) => name === named) ?? [
      'InvalidRequest',
      { message: `S3 answered with status ${answer.status}` },
    ];
    const advice = code === 'AccessDenied' ? '. Leave it out, or ask an administrator for the right.' : '';
    throw new HttpError(`cannot ${purpose}: ${message}${advice}`, {
      code,
      status: answer.status as ContentfulStatusCode,
    });
  }
}

/** The answer to HEAD has no body that would tell the reason for a 503. */
async function isSlowDown(answer: Response): Promise<boolean> {
  if (answer.status !== 503) return false;
  return answer.body === null || (await answer.clone().text()).includes('<Code>SlowDown<');
}
