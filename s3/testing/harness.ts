import { createHash } from 'node:crypto';
import aws4 from 'aws4';
import type { Credential } from '../../auth/credentials.ts';
import { staticAccounts } from '../../auth/static_credentials.ts';
import { createS3App, type S3App, type S3AppOptions } from '../app.ts';
import type { Backend } from '../../backend/backend.ts';
import { openRecordedBackend, type RecordedBackend } from './recorded_backend.ts';

export const region = 'ap-southeast-2';

export const alice: Credential = {
  accessKeyId: 'AKIAALICE',
  secretAccessKey: 'alice-secret',
  accountId: '111111111111',
  displayName: 'alice',
  admin: true,
  policy: [{ bucket: '*', actions: ['s3:*'] }],
};

export const bob: Credential = {
  ...alice,
  accessKeyId: 'AKIABOB',
  accountId: '222222222222',
  displayName: 'bob',
};

/** Belongs to alice's account, but may access only buckets whose names begin with `in-`. */
export const dropbox: Credential = {
  ...alice,
  accessKeyId: 'AKIADROP',
  policy: [{ bucket: 'in-*', actions: ['s3:PutObject', 's3:GetObject'] }],
};

export const aliceOwner = { id: alice.accountId, displayName: alice.displayName };

interface LogLine {
  readonly level: 'info' | 'warn' | 'error';
  readonly fields: Readonly<Record<string, unknown>>;
  readonly message: string;
}

export interface Harness<B extends Backend = RecordedBackend> {
  readonly app: S3App;
  readonly backend: B;
  readonly log: LogLine[];
  /** Signs the request with aws4 and calls the app in process. */
  readonly send: (request: TestRequest) => Promise<Response>;
}

export interface TestRequest {
  readonly method?: string;
  /** The request target, which the app gets unchanged. */
  readonly target: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** Signer of the request; null for anonymous. Default: alice. */
  readonly as?: Credential | null;
  readonly host?: string;
  /** Region in the signature; default: the region of the app. */
  readonly region?: string;
  /** The client's address. Default: unknown. */
  readonly from?: string;
}

export function signedHeaders(request: TestRequest): Record<string, string> {
  const { method = 'GET', target, headers = {}, body = '', as = alice, host = 's3.test' } = request;
  const sized = body.length > 0 || method === 'PUT' || method === 'POST';
  const all: Record<string, string> = { host, ...headers };
  if (sized && !('content-length' in all) && !('transfer-encoding' in all)) {
    all['content-length'] = String(Buffer.byteLength(body));
  }
  if (as === null) return all;
  // The body isn't passed to aws4, because aws4 would add a Content-Type.
  all['x-amz-content-sha256'] ??= createHash('sha256').update(body).digest('hex');
  const [path = '', query] = target.split(/\?(.*)/s);
  const canonical = path
    .split('/')
    .map((segment) => percentEncode(decodeURIComponent(segment)))
    .join('/');
  const signed = aws4.sign(
    {
      method,
      host,
      path: query === undefined ? canonical : `${canonical}?${query}`,
      headers: all,
      service: 's3',
      region: request.region ?? region,
      doNotEncodePath: true,
    },
    { accessKeyId: as.accessKeyId, secretAccessKey: as.secretAccessKey },
  );
  return Object.fromEntries(
    Object.entries(signed.headers ?? {}).map(([name, value]) => [
      name.toLowerCase(),
      // One character per byte, as node:http delivers headers.
      Buffer.from(String(value), 'utf8').toString('latin1'),
    ]),
  );
}

function percentEncode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** Creates an app on a new backend that records all calls. */
export async function openHarness(options: Partial<S3AppOptions> = {}): Promise<Harness> {
  return createHarness({ ...options, backend: await openRecordedBackend(region) });
}

/** Creates an app on a given backend. */
export function createHarness<B extends Backend>(
  options: Partial<S3AppOptions> & { readonly backend: B },
): Harness<B> {
  const { backend } = options;
  const log: LogLine[] = [];
  const note =
    (level: LogLine['level']) =>
    (fields: object, message: string): void => {
      log.push({ level, fields: fields as Record<string, unknown>, message });
    };
  const known = [alice, bob, dropbox];
  const app = createS3App({
    credentials: { find: (id) => Promise.resolve(known.find((credential) => credential.accessKeyId === id)) },
    accounts: staticAccounts(known),
    region,
    clock: () => Date.now(),
    logger: { info: note('info'), warn: note('warn'), error: note('error') },
    ...options,
    // On a busy machine, an operation can take so long that its answer would begin before its end.
    limits: { keepAliveAfterMs: 60_000, ...options.limits },
  });
  return {
    app,
    backend,
    log,
    async send(request) {
      const { method = 'GET', target, body } = request;
      const init = {
        method,
        headers: signedHeaders(request),
        ...(body === undefined || body.length === 0 ? {} : { body: Buffer.from(body) }),
      };
      // Only the scheme of this URL matters, because the app uses the raw target.
      return app.request('https://s3.test/', init, {
        target,
        client: { address: request.from, scheme: 'https', tls: undefined },
      });
    },
  };
}

/** Returns the text of the first element with this name. */
export function textOf(xml: string, name: string): string | undefined {
  return new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml)?.[1];
}

/** Returns the texts of all elements with this name. */
export function textsOf(xml: string, name: string): string[] {
  return [...xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'))].map((match) => match[1] ?? '');
}
