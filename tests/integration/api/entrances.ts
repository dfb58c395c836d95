import { createHmac } from 'node:crypto';
import { signedHeaders } from '../../../s3/client/signing.ts';
import { formatBasicIso } from '../../../auth/timestamp.ts';
import { rawRequest, type RawAnswer } from '../../harness/raw_request.ts';
import { testKeys, testRegion } from '../../harness/test_config.ts';
import type { AdminStore } from './store.ts';

export type Keys = typeof testKeys;
export type Action = 'list' | 'read' | 'write' | 'delete';

interface Sent {
  /** Default: those of the main account. */
  readonly keys?: Keys;
  readonly headers?: Readonly<Record<string, string>>;
  readonly userAgent?: string;
  readonly body?: string;
}

/** A request for one object, or for the listing of its bucket. A write stores the text `new`. */
export interface Attempt extends Omit<Sent, 'body'> {
  readonly bucket: string;
  readonly key: string;
  readonly keys: Keys;
}

interface Entrance {
  readonly name: string;
  readonly action: Action;
  readonly send: (attempt: Attempt) => Promise<RawAnswer>;
  /** Whether S3's headers can't be sent this way, as with a link. */
  readonly isWithoutHeaders?: boolean;
}

/** All ways by which the holder of a key reaches objects and listings. Add every new one to `for`. */
export class Entrances {
  readonly #store: AdminStore;
  readonly #sessions = new Map<Keys, { readonly headers: Record<string, string>; readonly link: string }>();

  constructor(store: AdminStore) {
    this.#store = store;
  }

  /** Returns the entrances that can carry these headers. Deletions come last. */
  for({ headers }: Pick<Attempt, 'headers'>): readonly Entrance[] {
    const way = (name: string, action: Action, send: Entrance['send']): Entrance => ({ name, action, send });
    const bare = (entrance: Entrance): Entrance => ({ ...entrance, isWithoutHeaders: true });
    const path = ({ bucket, key }: Attempt): string => `/${bucket}/${key}`;
    const written = (a: Attempt): Sent => ({ ...a, body: 'new' });
    const entrances = [
      way('S3', 'list', (a) => this.s3(`GET /${a.bucket}?list-type=2`, a)),
      way('the console', 'list', (a) => this.#console(`GET /${a.bucket}?list-type=2`, a)),
      way('/objects', 'list', (a) => this.admin(`GET /objects/${a.bucket}`, a)),
      way('/browse', 'list', (a) => this.admin(`GET /browse/${a.bucket}`, a)),
      way('S3', 'read', (a) => this.s3(`GET ${path(a)}`, a)),
      way('the console', 'read', (a) => this.#console(`GET ${path(a)}`, a)),
      way('/objects', 'read', (a) => this.admin(`GET /objects${path(a)}`, a)),
      way('HEAD /objects', 'read', (a) => this.admin(`HEAD /objects${path(a)}`, a)),
      way('/objects in a session', 'read', (a) => this.#inSession(`GET /objects${path(a)}`, a)),
      way('a download of the console', 'read', (a) => this.#download(a)),
      bare(way('a share link', 'read', (a) => this.#share(a))),
      bare(way('a copy', 'read', (a) => this.#copy(a))),
      way('S3', 'write', (a) => this.s3(`PUT ${path(a)}`, written(a))),
      way('the console', 'write', (a) => this.#console(`PUT ${path(a)}`, written(a))),
      way('/objects', 'write', (a) => this.admin(`POST /objects${path(a)}`, written(a))),
      way('a form', 'write', (a) => this.#form(a)),
      way('S3', 'delete', (a) => this.s3(`DELETE ${path(a)}`, a)),
      way('the console', 'delete', (a) => this.#console(`DELETE ${path(a)}`, a)),
      way('/objects', 'delete', (a) => this.admin(`DELETE /objects${path(a)}`, a)),
    ];
    return entrances.filter(({ isWithoutHeaders }) => headers === undefined || isWithoutHeaders !== true);
  }

  /** @param line method and target, such as `GET /bucket/key` */
  s3(line: string, sent: Sent = {}): Promise<RawAnswer> {
    const [method = '', target = ''] = line.split(' ');
    const { port } = this.#store.config;
    const credential = {
      ...(sent.keys ?? testKeys),
      accountId: '',
      displayName: '',
      admin: false,
      policy: [],
    };
    const headers = signedHeaders(
      { method, target, headers: { ...sent.headers, host: `127.0.0.1:${port}` } },
      { credential, region: testRegion, nowMs: Date.now() },
    );
    return this.#send('s3', line, { ...sent, headers });
  }

  /** Sends a request with Basic credentials to the admin listener. */
  admin(line: string, sent: Sent = {}): Promise<RawAnswer> {
    const { accessKeyId, secretAccessKey } = sent.keys ?? testKeys;
    const authorization = `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}`;
    return this.#send('admin', line, { ...sent, headers: { ...sent.headers, authorization } });
  }

  #send(listener: 's3' | 'admin', line: string, sent: Sent): Promise<RawAnswer> {
    const [method = '', target = ''] = line.split(' ');
    const { config, ca } = this.#store;
    const { userAgent = 'test', body = '' } = sent;
    const headers = { ...sent.headers, 'user-agent': userAgent };
    const port = listener === 's3' ? config.port : config.port + 1000;
    return rawRequest({ port, ca }, { method, target, headers, body, isAnonymous: true });
  }

  async #session(keys: Keys): Promise<{ readonly headers: Record<string, string>; readonly link: string }> {
    const known = this.#sessions.get(keys);
    if (known !== undefined) return known;
    const body = JSON.stringify({ access_key_id: keys.accessKeyId, secret_access_key: keys.secretAccessKey });
    const answer = await this.#send('admin', 'POST /console/session', { body });
    const tokens = JSON.parse(answer.text) as { csrf_token: string; link_token: string };
    const cookie = answer.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
    const session = { headers: { cookie, 'x-csrf-token': tokens.csrf_token }, link: tokens.link_token };
    this.#sessions.set(keys, session);
    return session;
  }

  async #inSession(line: string, sent: Sent): Promise<RawAnswer> {
    const { headers } = await this.#session(sent.keys ?? testKeys);
    return this.#send('admin', line, { ...sent, headers: { ...sent.headers, ...headers } });
  }

  #console(line: string, sent: Sent): Promise<RawAnswer> {
    const [method = '', target = ''] = line.split(' ');
    return this.#inSession(`${method} /console/s3?target=${encodeURIComponent(target)}`, sent);
  }

  async #download(attempt: Attempt): Promise<RawAnswer> {
    const { bucket, key, keys } = attempt;
    const query = new URLSearchParams({ bucket, key, token: (await this.#session(keys)).link });
    return this.#inSession(`GET /console/content?${query.toString()}`, attempt);
  }

  async #share(attempt: Attempt): Promise<RawAnswer> {
    const { bucket, key, keys } = attempt;
    const endpoint = `https://127.0.0.1:${this.#store.config.port}`;
    const body = JSON.stringify({ bucket, key, endpoint, expires_s: 600 });
    const { text } = await this.#inSession('POST /console/share', { keys, body });
    const { url } = JSON.parse(text) as { url: string };
    return this.#send('s3', `GET ${url.slice(endpoint.length)}`, attempt);
  }

  /** Copies the object to a bucket that everybody may write to, so that only the source decides. */
  async #copy(attempt: Attempt): Promise<RawAnswer> {
    const grant = {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:PutObject',
      Resource: 'arn:aws:s3:::copies/*',
    };
    await this.s3('PUT /copies');
    await this.s3('PUT /copies?policy', { body: JSON.stringify({ Statement: [grant] }) });
    const headers = { 'x-amz-copy-source': `/${attempt.bucket}/${attempt.key}` };
    return this.s3('PUT /copies/copy', { ...attempt, headers });
  }

  #form(attempt: Attempt): Promise<RawAnswer> {
    const { bucket, key, keys } = attempt;
    const date = formatBasicIso(Date.now());
    const scope = [date.slice(0, 8), testRegion, 's3', 'aws4_request'];
    const fields = {
      ...attempt.headers,
      key,
      'x-amz-algorithm': 'AWS4-HMAC-SHA256',
      'x-amz-credential': [keys.accessKeyId, ...scope].join('/'),
      'x-amz-date': date,
    };
    const conditions = Object.entries({ ...fields, bucket }).map(([name, value]) => ({ [name]: value }));
    const policy = btoa(JSON.stringify({ expiration: new Date(Date.now() + 600_000), conditions }));
    const signature = [...scope, policy].reduce(
      (secret, text) => createHmac('sha256', secret).update(text).digest(),
      Buffer.from(`AWS4${keys.secretAccessKey}`),
    );
    const parts = Object.entries({
      ...fields,
      policy,
      'x-amz-signature': signature.toString('hex'),
      file: 'new',
    }).map(([name, value]) => `--part\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`);
    const headers = { 'content-type': 'multipart/form-data; boundary=part' };
    return this.#send('s3', `POST /${bucket}`, {
      ...attempt,
      headers,
      body: `${parts.join('')}--part--\r\n`,
    });
  }
}
