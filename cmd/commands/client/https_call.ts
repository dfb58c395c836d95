import { createHash } from 'node:crypto';
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import aws4 from 'aws4';
import { given } from '../../../base/given.ts';
import { kindOfStatus, UsageError } from '../../../server/errors.ts';

const callMs = 30_000;

export interface SignedCall {
  readonly url: URL;
  readonly method: string;
  readonly path: string;
  /** Object that is sent as JSON. */
  readonly body?: object | undefined;
  readonly service: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Trusted CA certificates as PEM. No others are trusted. Undefined for those of the system. */
  readonly ca: string | undefined;
  /** Name to ask for in the TLS handshake. Default: the URL's host. With '', a listener shows its host's own certificate. */
  readonly servername?: string;
}

/**
 * Sends one signed request to an admin listener, for commands such as `s3d admin` and `s3d join`.
 * @returns the parsed JSON of the answer
 * @throws UsageError with the listener's error, or if the listener can't be reached
 */
export async function callAdmin(call: SignedCall): Promise<object> {
  const { url, method, path, body, service, region, accessKeyId, secretAccessKey } = call;
  const text = body === undefined ? '' : JSON.stringify(body);
  const signed = aws4.sign(
    {
      host: url.host,
      path,
      method,
      service,
      region,
      ...(text === ''
        ? {}
        : {
            body: text,
            headers: {
              'content-type': 'application/json',
              // The library adds this header only for S3.
              'x-amz-content-sha256': createHash('sha256').update(text).digest('hex'),
            },
          }),
    },
    { accessKeyId, secretAccessKey },
  );
  const { status, answer } = await exchange(call, {
    text,
    headers: (signed.headers ?? {}) as Record<string, string>,
  });
  let parsed: object;
  try {
    parsed = JSON.parse(answer) as object;
  } catch {
    throw new UsageError(
      `${url.href}: answered ${status} and something that is not JSON; the admin listener is 1000 above the port of S3`,
      {
        kind: status >= 500 ? kindOfStatus(status) : 'config',
      },
    );
  }
  if (status >= 400) {
    const { message } = parsed as { readonly message?: string };
    throw new UsageError(`${message ?? answer} (${status})`, { kind: kindOfStatus(status) });
  }
  return parsed;
}

async function exchange(
  call: SignedCall,
  sent: { readonly text: string; readonly headers: Record<string, string> },
): Promise<{ readonly status: number; readonly answer: string }> {
  const { url, method, path, ca, servername } = call;
  const secure = url.protocol === 'https:';
  return new Promise((resolve, reject) => {
    const outgoing = (secure ? requestHttps : requestHttp)(
      url,
      {
        method,
        path,
        headers: sent.headers,
        timeout: callMs,
        agent: false,
        ...(secure ? { ca, ...given({ servername }) } : {}),
      },
      (response) => {
        let answer = '';
        response.setEncoding('utf8').on('data', (chunk: string) => (answer += chunk));
        response.on('end', () => resolve({ status: response.statusCode ?? 0, answer }));
        response.on('error', reject);
      },
    );
    outgoing.on('timeout', () => outgoing.destroy(new Error(`no answer in ${callMs} ms`)));
    outgoing.on('error', (error) => reject(unreachable(url, error)));
    outgoing.end(sent.text);
  });
}

/** Returns the error for a connection to an admin listener that failed, with what may help. */
export function unreachable(url: URL, cause: unknown): UsageError {
  const { message = '', code = 'no answer' } = cause as Partial<NodeJS.ErrnoException>;
  const hint = /SELF_SIGNED|UNABLE_TO_(?:GET_ISSUER|VERIFY)/.test(code)
    ? "-tls-ca or AWS_CA_BUNDLE must name the store's certs/ca.pem"
    : 'is s3d running there? -url names another gateway';
  const text = `the admin listener at ${url.href} can't be reached: ${message === '' ? code : message}; ${hint}`;
  return new UsageError(text, { kind: 'unreachable', cause });
}
