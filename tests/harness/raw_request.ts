import { request as requestHttp, type IncomingHttpHeaders } from 'node:http';
import { request as requestHttps, type RequestOptions } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { signedHeaders } from '../../s3/client/signing.ts';
import { testKeys, testRegion } from './test_config.ts';

export interface RawRequest {
  readonly method?: string;
  /** Path and query, which are sent as they are. */
  readonly target: string;
  /** Headers that are signed. `host` is the name that the client uses. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Headers that are added or replaced after signing, as a proxy does. */
  readonly unsigned?: Readonly<Record<string, string>>;
  readonly isAnonymous?: boolean;
  /** With `expect: 100-continue` in `unsigned`, it is sent only after the server asked for it. */
  readonly body?: string | Uint8Array;
}

export interface RawAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
  /** Whether the server sent `100 Continue`. */
  readonly continued: boolean;
}

const credential = { ...testKeys, accountId: '', displayName: '', admin: true, policy: [] };

/**
 * Sends one request, on a connection of its own unless `connection` has an `agent`. Unlike an SDK, it changes no path and
 * lets the test choose both ends of the connection. It uses TLS if `connection` has a `ca`.
 * @throws Error if the answer is cut off
 */
export function rawRequest(connection: RequestOptions, sent: RawRequest): Promise<RawAnswer> {
  const { method = 'GET', target, body = '' } = sent;
  const plain = { host: `127.0.0.1:${String(connection.port)}`, ...sent.headers };
  const signer = { credential, region: testRegion, nowMs: Date.now() };
  const isChunked = 'transfer-encoding' in { ...sent.headers, ...sent.unsigned };
  const headers = {
    ...(sent.isAnonymous === true ? plain : signedHeaders({ method, target, headers: plain }, signer)),
    ...(method === 'GET' || isChunked ? {} : { 'content-length': String(Buffer.byteLength(body)) }),
    ...sent.unsigned,
  };
  const request = connection.ca === undefined ? requestHttp : requestHttps;
  return new Promise((resolve, reject) => {
    let continued = false;
    const options = { host: '127.0.0.1', agent: false, ...connection, method, path: target, headers };
    const outgoing = request(options, (response) => {
      buffer(response).then((bytes) => {
        if (options.agent === false) outgoing.destroy();
        const { statusCode: status = 0 } = response;
        resolve({ status, headers: response.headers, bytes, text: bytes.toString(), continued });
      }, reject);
    });
    outgoing.on('error', reject).once('continue', () => {
      continued = true;
      outgoing.end(body);
    });
    if (sent.unsigned?.['expect'] === undefined) outgoing.end(body);
  });
}

/** Returns the request for a bucket policy that lets anybody read `PREFIX/*` under the condition of that prefix. */
export function readPolicy(bucket: string, conditions: Readonly<Record<string, object>>): RawRequest {
  const Statement = Object.entries(conditions).map(([prefix, Condition]) => ({
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${bucket}/${prefix}/*`,
    Condition,
  }));
  return {
    method: 'PUT',
    target: `/${bucket}?policy`,
    body: JSON.stringify({ Version: '2012-10-17', Statement }),
  };
}
