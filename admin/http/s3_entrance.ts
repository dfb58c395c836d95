import type { IncomingMessage } from 'node:http';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import type { Context } from 'hono';
import { payloadCheck } from '../../auth/payload_check.ts';
import { given } from '../../base/given.ts';
import { refusalMessage, type Refusal } from '../../s3/errors.ts';
import type { TranslatedRequest } from '../../s3/exchange.ts';
import { RequestHeaders } from '../../s3/http/headers.ts';
import type { Reply } from '../../s3/http/reply.ts';
import type { Operation } from '../../s3/operation.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';

/** Host of translated requests. The client's own might be mistaken for the name of a bucket or a website. */
const host = 'admin.invalid';
/** Headers that the S3 API gets. Credentials, cookies and tokens aren't among them, so they can't reach its logs. */
const forwardedHeader =
  /^(?:x-amz-|content-|if-|(?:range|referer|user-agent|transfer-encoding|cache-control|expires|traceparent|x-s3d-tag-filter)$)/;

/** The S3 request that a request to the admin listener stands for. */
interface Translation {
  readonly method: string;
  /** Runs one of S3's operations, and returns the answer in the format of the route. */
  readonly operation: Operation;
  readonly bucket: string;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  /** Headers that replace those of the request. */
  readonly headers?: Readonly<Record<string, string | undefined>>;
  /** Default: errors are answered as JSON. */
  readonly refused?: TranslatedRequest['refused'];
}

/**
 * Lets the S3 app answer an administrator's request on the client's own connection. So S3 decides about access, reads
 * the headers and writes the access log, and sees the client's address and TLS version.
 */
export async function answerByS3(
  c: Context<AdminEnv>,
  options: Pick<AdminOptions, 's3'>,
  translation: Translation,
): Promise<Response> {
  const { incoming, outgoing } = c.env;
  const { method, operation, refused = jsonRefusal } = translation;
  const { credential, owner, signedAtMs = Date.now() } = c.var;
  const fields = {
    'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
    ...forwardedHeaders(incoming),
    ...given(translation.headers ?? {}),
    host,
  };
  const headers = RequestHeaders.fromRaw(Object.entries(fields).flat());
  // Basic credentials cover no hash. One that is sent with them is verified too, because it meets conditions of policies.
  const payload =
    c.var.payload.kind === 'unsigned'
      ? payloadCheck(headers.map, { contentSha256: headers.get('x-amz-content-sha256') })
      : c.var.payload;
  const translated: TranslatedRequest = {
    method,
    headers,
    caller: { kind: 'signed', credential, owner, presigned: false, authType: 'REST-HEADER', signedAtMs },
    payload,
    operation: { name: operation.name, handle: async (call) => operation.handle(call) },
    refused,
  };
  // The S3 app would wait for a `close` event that has already passed.
  if (!outgoing.destroyed) {
    const target = targetOf(translation);
    await options.s3.fetch(new Request(`http://${host}/`), { incoming, outgoing, target, translated });
  }
  // Only the audit log reads this status. As in S3's logs, 499 means that the client left before the answer.
  const status = outgoing.headersSent ? outgoing.statusCode : 499;
  return new Response(null, { status, headers: RESPONSE_ALREADY_SENT.headers });
}

/** Returns those headers of a request to the admin listener that mean something to S3. */
export function forwardedHeaders(request: IncomingMessage): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(request.headers)) {
    if (forwardedHeader.test(name)) headers[name] = String(value);
  }
  return headers;
}

function targetOf({ bucket, key, query = {} }: Translation): string {
  const path = [bucket, ...(key?.split('/') ?? [])].map(encodeURIComponent).join('/');
  const parameters = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`],
  );
  return parameters.length === 0 ? `/${path}` : `/${path}?${parameters.join('&')}`;
}

export function jsonReply(status: number, value: object, headers: Reply['headers'] = {}): Reply {
  return { status, headers: { ...headers, 'content-type': 'application/json' }, body: JSON.stringify(value) };
}

function jsonRefusal(refusal: Refusal, reply: Reply): Reply {
  if (reply.status === 304) return reply;
  return jsonReply(reply.status, { error: refusal.code, message: refusalMessage(refusal) }, reply.headers);
}
