import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { Pool, type Dispatcher } from 'undici';
import { readXml } from '../../../s3/xml/read.ts';
import type { S3Answer } from '../s3_caller.ts';
import { testRegion, type testKeys } from '../test_config.ts';

export interface Request {
  readonly bucket: string;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer | string;
  /**
   * Ends the connection with this answer. A slow reader needs it: the server closes a connection a minute after it has
   * sent the last byte, and undici takes that for an error if it is still reading from its buffer.
   */
  readonly isLast?: boolean;
}

/** An entry of a listing. A delete marker has an empty ETag. */
export interface Listed {
  readonly key: string;
  readonly id: string;
  readonly timeMs: number;
  readonly etag: string;
  readonly sizeBytes: number;
}

/** An S3 client for both stores. Unlike the SDK, it is cheap, and keeps the order of versions and markers. */
export class PlainClient implements AsyncDisposable {
  readonly #pool: Pool;
  readonly #host: string;
  readonly #keys: typeof testKeys;
  readonly #isPassing: (answer: S3Answer) => boolean;

  constructor({
    url,
    keys,
    ca,
    isPassing = () => false,
  }: {
    readonly url: string;
    readonly keys: typeof testKeys;
    readonly ca?: string;
    /** Selects the failures after which `ok` sends its request again. */
    readonly isPassing?: (answer: S3Answer) => boolean;
  }) {
    this.#pool = new Pool(url, { connect: { ca } });
    this.#host = new URL(url).host;
    this.#keys = keys;
    this.#isPassing = isPassing;
  }

  async send(method: string, request: Request): Promise<S3Answer> {
    const { statusCode, headers, body } = await this.open(method, request);
    return { status: statusCode, headers, body: Buffer.from(await body.bytes()) };
  }

  /** Sends a request, and leaves the body of the answer to the caller. */
  open(
    method: string,
    { bucket, key, query = {}, headers, body = '', isLast }: Request,
  ): Promise<Dispatcher.ResponseData> {
    const search = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
    const segments = [bucket, ...(key?.split('/') ?? [])].map(encodeURIComponent);
    const path = `/${segments.join('/')}${search.length === 0 ? '' : '?'}${search.join('&')}`;
    const signed = aws4.sign(
      {
        ...{ host: this.#host, path, method, service: 's3', region: testRegion },
        headers: {
          'X-Amz-Content-Sha256': hash('sha256', body),
          ...(method === 'PUT' ? { 'content-md5': hash('md5', body, 'base64') } : {}),
          ...headers,
        },
      },
      this.#keys,
    );
    return this.#pool.request({
      method,
      path,
      body,
      ...(isLast === true && { reset: true }),
      headers: signed.headers as Record<string, string>,
    });
  }

  /** Sends a request that must succeed. */
  async ok(method: string, request: Request): Promise<S3Answer> {
    let answer = await this.send(method, request);
    for (let repeats = 0; repeats < 100 && this.#isPassing(answer); repeats++) {
      await sleep(200);
      answer = await this.send(method, request);
    }
    if (answer.status < 300) return answer;
    const { bucket, key = '', query = {} } = request;
    assert.fail(
      `${method} ${bucket}/${key} ${JSON.stringify(query)}: ${answer.status} ${answer.body.toString()}`,
    );
  }

  /** Returns all pages of a listing of versions, or with `isCurrent` of objects. */
  async list(bucket: string, { prefix = '', pageSize = 1000, isCurrent = false } = {}): Promise<Listed[]> {
    const entries: Listed[] = [];
    const query = {
      ...(isCurrent ? { 'list-type': '2' } : { versions: '' }),
      prefix,
      'max-keys': String(pageSize),
    };
    const entryPattern = /<(Version|DeleteMarker|Contents)>.*?<\/\1>/gs;
    for (let markers = {}; ;) {
      const { headers, body } = await this.ok('GET', { bucket, query: { ...query, ...markers } });
      const text = body.toString();
      const isSeaweedFs = String(headers['server']).startsWith('SeaweedFS');
      for (const [xml, name] of text.matchAll(entryPattern)) {
        const entry = readXml(Buffer.from(xml), name!);
        const etag = entry.text('ETag') ?? '';
        entries.push({
          key: entry.requiredText('Key'),
          id: entry.text('VersionId') ?? '',
          timeMs: Date.parse(entry.requiredText('LastModified')),
          // SeaweedFS lists an empty `null` version without the ETag that it has in a GET.
          etag: isSeaweedFs && etag === '""' ? `"${hash('md5', '')}"` : etag,
          sizeBytes: Number(entry.text('Size') ?? 0),
        });
      }
      const page = readXml(
        Buffer.from(text.replace(entryPattern, '')),
        isCurrent ? 'ListBucketResult' : 'ListVersionsResult',
      );
      if (page.text('IsTruncated') !== 'true') return entries;
      markers = isCurrent
        ? { 'continuation-token': page.requiredText('NextContinuationToken') }
        : {
            'key-marker': page.requiredText('NextKeyMarker'),
            'version-id-marker': page.text('NextVersionIdMarker') ?? '',
          };
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#pool.destroy();
  }
}
