import aws4 from 'aws4';
import { ownText } from '../base/files/text_file.ts';
import { given } from '../base/given.ts';
import { httpSender, type HttpAnswer } from '../base/http/http_sender.ts';
import { tlsExpected } from '../base/http/plain_http.ts';
import { readWhole } from '../base/bytes/read_whole.ts';
import { sha256Hex } from './signature.ts';

/** One request to an admin listener or a database replica. Requests to S3 go through `s3/client/`. */
export interface SignedCall {
  readonly url: URL;
  readonly method: string;
  /** Path and query, percent-encoded. */
  readonly path: string;
  /** Object that is sent as JSON. */
  readonly body?: object | undefined;
  readonly service: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Token of temporary credentials. */
  readonly sessionToken?: string | undefined;
  /** Trusted CA certificates as PEM. No others are trusted. Undefined for those of the system. */
  readonly ca?: string | Buffer | undefined;
  /** Name to ask for in the TLS handshake. Default: the URL's host. With '', a listener shows its host's own certificate. */
  readonly servername?: string | undefined;
  /** Whether the connection stays open for later calls. */
  readonly keepAlive?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Time without a byte after which the call fails. Null if `signal` has a deadline instead. Default 30 s. */
  readonly silenceMs?: number | null;
}

export const maxAnswerBytes = 64 * 1024 ** 2;

/** Thrown for an answer of more than `maxAnswerBytes`. */
export class AnswerTooLongError extends Error {
  override readonly name = 'AnswerTooLongError';
  override readonly message = 'the answer is too long';
}

/**
 * Signs a request with SigV4 and sends it once. Resolves when the answer begins, whatever its status.
 * @throws the error of the connection
 */
export async function sendSigned(call: SignedCall): Promise<HttpAnswer> {
  const { url, method, path, service, region, accessKeyId, secretAccessKey, ca, servername, signal } = call;
  const { keepAlive = false, silenceMs = 30_000 } = call;
  const body = call.body === undefined ? '' : JSON.stringify(call.body);
  // The library adds the hash only for S3.
  const unsigned = {
    'x-amz-content-sha256': sha256Hex(body),
    ...(body === '' ? {} : { 'content-type': 'application/json' }),
  };
  const { headers } = aws4.sign(
    { host: url.host, method, path, service, region, body, headers: unsigned },
    { accessKeyId, secretAccessKey, ...given({ sessionToken: call.sessionToken }) },
  );
  const send = httpSender({ ca, servername, idleMs: silenceMs, agent: keepAlive ? undefined : false });
  const answer = await send({
    ...{ origin: url, method, path, signal },
    headers: headers as Record<string, string>,
    body: body === '' ? undefined : Buffer.from(body),
  });
  if (answer.statusMessage !== tlsExpected) return answer;
  answer.destroy();
  throw new Error('it expects https://');
}

/**
 * Reads a whole answer as text.
 * @throws AnswerTooLongError, or the error of the connection
 */
export async function readAnswer(response: HttpAnswer): Promise<string> {
  const bytes = await readWhole(response, { bytes: maxAnswerBytes, error: () => new AnswerTooLongError() });
  return ownText(bytes);
}
