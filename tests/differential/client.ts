/** Signs and sends steps. It shares no code with the server, and leaves odd paths as they are. */
import { createHmac, hash } from 'node:crypto';
import { Pool } from 'undici';
import { sealQuickly } from '../../admin/minio/testing/seal_quickly.ts';
import type { Answer, Fields, Keys, Step } from './step.ts';

interface Wire {
  readonly method: string;
  readonly path: string;
  readonly query: Fields;
  readonly headers: Fields;
  body: string | Buffer;
}

const algorithm = 'AWS4-HMAC-SHA256';
const sealedOperations = new Set(['add-user', 'add-service-account']);
const signedByV2 =
  /^(?:acl|cors|delete|encryption|legal-hold|lifecycle|location|logging|notification|partNumber|policy|requestPayment|response-.*|retention|tagging|uploadId|uploads|versionId|versioning|versions|website)$/;

export class Client implements AsyncDisposable {
  readonly #pool: Pool;
  readonly #host: string;
  readonly #server: string;

  constructor(url: string, server: 'minio' | 's3d') {
    this.#server = server;
    this.#pool = new Pool(url, { headersTimeout: 120_000, bodyTimeout: 120_000 });
    this.#host = new URL(url).host;
  }

  async send(step: Step): Promise<Answer> {
    const { query, path, ...rest } = signed(step, this.#host);
    const search = queryText(query);
    const answer = await this.#pool
      .request({
        ...rest,
        path: search === '' ? path : `${path}?${search}`,
        // Now and then, MinIO closes a connection that it has promised to keep.
        reset: this.#server === 'minio',
      })
      .catch((cause: unknown) => {
        throw new Error(`${this.#server} broke the connection`, { cause });
      });
    const neutral = (text: string): string => text.replaceAll(this.#host, 'HOST');
    return {
      status: answer.statusCode,
      headers: Object.fromEntries(
        Object.entries(answer.headers).map(([name, value]) => [name, neutral(String(value))]),
      ),
      body: neutral(await answer.body.text()),
    };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#pool.destroy();
  }
}

export function encodePath(path: string): string {
  return encode(path).replaceAll('%2F', '/');
}

function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function sorted(fields: Fields): [string, string][] {
  return Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1));
}

function queryText(query: Fields): string {
  return sorted(query)
    .map(([name, value]) => `${encode(name)}=${encode(value)}`)
    .join('&');
}

function signed(step: Step, host: string): Wire {
  const {
    method,
    bucket,
    key,
    body,
    signing,
    actor: { keys },
  } = step;
  if (signing === 'form') return form(step);
  const path = encodePath(key === '' ? `/${bucket}` : `/${bucket}/${key}`);
  const wire: Wire = { method, path, body, query: { ...step.query }, headers: { ...step.headers, host } };
  if (keys === undefined || method === 'OPTIONS') return wire;
  if (sealedOperations.has(step.operation)) wire.body = sealQuickly(Buffer.from(body), keys.secretAccessKey);
  const isPresigned = signing.startsWith('presigned');
  if (keys.sessionToken !== undefined) {
    if (signing === 'presigned') wire.query['X-Amz-Security-Token'] = keys.sessionToken;
    else wire.headers['x-amz-security-token'] = keys.sessionToken;
  }
  if (signing.endsWith('v2')) signV2(wire, { keys, isPresigned });
  else signV4(wire, { keys, isPresigned, service: step.operation === 'AssumeRole' ? 'sts' : 's3' });
  return wire;
}

function signerV4(
  keys: Keys,
  service: string,
): Record<'time' | 'scope' | 'credential', string> & { sign: (text: string) => string } {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${time.slice(0, 8)}/us-east-1/${service}/aws4_request`;
  const sign = (text: string): string =>
    [...scope.split('/'), text]
      .reduce(
        (key, part) => createHmac('sha256', key).update(part).digest(),
        Buffer.from(`AWS4${keys.secretAccessKey}`),
      )
      .toString('hex');
  return { time, scope, credential: `${keys.accessKeyId}/${scope}`, sign };
}

function signV4(
  { method, path, query, headers, body }: Wire,
  { keys, isPresigned, service }: { keys: Keys; isPresigned: boolean; service: string },
): void {
  const { time, scope, credential, sign } = signerV4(keys, service);
  const digest = isPresigned ? 'UNSIGNED-PAYLOAD' : hash('sha256', body);
  if (!isPresigned) Object.assign(headers, { 'x-amz-date': time, 'x-amz-content-sha256': digest });
  const covered = sorted(headers).filter(([name]) => /^(?:host|content-|x-amz-|x-minio-)/.test(name));
  const names = covered.map(([name]) => name).join(';');
  if (isPresigned)
    Object.assign(query, {
      'X-Amz-Algorithm': algorithm,
      'X-Amz-Credential': credential,
      'X-Amz-Date': time,
      'X-Amz-Expires': '600',
      'X-Amz-SignedHeaders': names,
    });
  const lines = covered.map(([name, value]) => `${name}:${value}`);
  const canonical = [method, path, queryText(query), ...lines, '', names, digest].join('\n');
  const signature = sign(
    [algorithm, time, scope, hash('sha256', Buffer.from(canonical, 'latin1'))].join('\n'),
  );
  if (isPresigned) query['X-Amz-Signature'] = signature;
  else
    headers['authorization'] =
      `${algorithm} Credential=${credential}, SignedHeaders=${names}, Signature=${signature}`;
}

function signV2(
  { method, path, query, headers }: Wire,
  { keys, isPresigned }: { keys: Keys; isPresigned: boolean },
): void {
  const date = isPresigned ? String(Math.floor(Date.now() / 1000) + 600) : new Date().toUTCString();
  const search = sorted(query)
    .filter(([name]) => signedByV2.test(name))
    .map(([name, value]) => (value === '' ? name : `${name}=${value}`))
    .join('&');
  const text = [
    ...[method, headers['content-md5'] ?? '', headers['content-type'] ?? '', date],
    ...sorted(headers).flatMap(([name, value]) => (name.startsWith('x-amz-') ? `${name}:${value}` : [])),
    search === '' ? path : `${path}?${search}`,
  ].join('\n');
  const signature = createHmac('sha1', keys.secretAccessKey).update(text, 'latin1').digest('base64');
  if (isPresigned)
    Object.assign(query, { AWSAccessKeyId: keys.accessKeyId, Expires: date, Signature: signature });
  else Object.assign(headers, { date, authorization: `AWS ${keys.accessKeyId}:${signature}` });
}

function form({ bucket, key, headers, body, actor: { keys } }: Step): Wire {
  const fields: Fields = { key, ...headers };
  if (keys !== undefined) {
    const { time, credential, sign } = signerV4(keys, 's3');
    Object.assign(fields, {
      'x-amz-algorithm': algorithm,
      'x-amz-credential': credential,
      'x-amz-date': time,
    });
    if (keys.sessionToken !== undefined) fields['x-amz-security-token'] = keys.sessionToken;
    const conditions = Object.entries({ bucket, ...fields }).map(([name, value]) => [
      'eq',
      `$${name}`,
      value,
    ]);
    const policy = Buffer.from(
      JSON.stringify({ expiration: new Date(Date.now() + 600_000), conditions }),
    ).toString('base64');
    Object.assign(fields, { policy, 'x-amz-signature': sign(policy) });
  }
  const part = (name: string, value: string): string =>
    `--border\r\nContent-Disposition: form-data; name=${name}\r\n\r\n${value}\r\n`;
  const parts = Object.entries(fields).map(([name, value]) => part(`"${name}"`, value));
  return {
    method: 'POST',
    path: `/${bucket}`,
    query: {},
    headers: { 'content-type': 'multipart/form-data; boundary=border' },
    body: `${parts.join('')}${part('"file"; filename="file"', body)}--border--\r\n`,
  };
}
