import { principalArn } from '../../auth/policy/identity.ts';
import type { Exchange, Services } from '../exchange.ts';
import { BodySample } from '../http/body_sample.ts';
import type { Reply } from '../http/reply.ts';
import type { RequestLogLevel, RequestLogSettings } from '../log_settings.ts';
import { siteCallName } from '../replication/site_call.ts';

const withheld = '[secret]';
/** Names of headers and query parameters whose values give access, or might. */
const secretName =
  /auth|cookie|signature|secret|passw|(?<!continuation-)token|jwt|customer-key|s3d-(?:key-check|seal)|api-?key/i;
/** Names of those with an access key ID. Until the signature is verified, it may be a secret in the wrong field. */
const keyIdName = /credential|accesskeyid/i;
/** Query of a URL in a header such as Referer or X-Forwarded-Uri. It may be that of a presigned URL, or of a login at STS. */
const signedUrl = /(?:signature|credential|accesskeyid|password|(?<!continuation-)token)(?:=|%3D)/i;
const contentOperations: ReadonlySet<string> = new Set(['PutObject', 'UploadPart']);

/** Starts to sample the bodies of a request if they are to be logged. Call it once the resource is known. */
export function sampleBodies(exchange: Exchange, settings: RequestLogSettings): void {
  if (levelOf(exchange, settings) !== 'bodies') return;
  exchange.body.sample = new BodySample(settings.bodyBytes);
  exchange.answerSample = new BodySample(settings.bodyBytes);
}

/** Returns the reply with a body that is sampled, if `sampleBodies` has decided so. */
export function sampledReply({ answerSample: sample }: Exchange, reply: Reply): Reply {
  const { body } = reply;
  if (sample === undefined || body === undefined) return reply;
  if (typeof body !== 'string') return { ...reply, body: { ...body, stream: sample.watch(body.stream) } };
  // The details of an error repeat parts of the request, such as its signature and the headers with keys.
  sample.add(
    Buffer.from(reply.status >= 400 ? body.slice(0, body.indexOf('</Message>') + '</Message>'.length) : body),
  );
  return reply;
}

/** Writes the line about a finished request, and that of the audit log if it has changed a bucket. */
export function logRequest(exchange: Exchange, services: Services): void {
  const { resource, method, status } = exchange;
  if (
    resource?.level === 'bucket' &&
    (method === 'PUT' || method === 'DELETE') &&
    status >= 200 &&
    status < 300
  )
    services.logger.info({ audit: 'bucket', ...summaryOf(exchange) }, 'bucket changed');
  const level = levelOf(exchange, services.requestLog());
  if (level === 'off' || (level === 'errors' && exchange.status < 400 && !exchange.broken)) return;
  const line = summaryOf(exchange);
  if (level === 'headers' || level === 'bodies') Object.assign(line, headersOf(exchange));
  if (level === 'bodies') Object.assign(line, bodiesOf(exchange));
  services.logger.info(line, 'request');
}

function levelOf({ resource, operation }: Exchange, { level, rules }: RequestLogSettings): RequestLogLevel {
  // A paired site calls every few seconds, and its bodies have the secrets of users.
  if (operation === siteCallName) return level === 'off' ? level : 'errors';
  if (resource === undefined || resource.level === 'service') return level;
  const rule = rules.find(
    ({ bucket, prefix }) => (bucket === '*' || bucket === resource.bucket) && resource.key.startsWith(prefix),
  );
  return rule?.level ?? level;
}

function summaryOf(exchange: Exchange): object {
  return {
    requestId: exchange.requestId,
    operation: exchange.operation,
    method: exchange.method,
    bucket: exchange.resource?.bucket,
    key: exchange.resource?.key,
    status: exchange.status,
    bytesIn: exchange.body.receivedBytes,
    bytesOut: exchange.sentBytes,
    ms: Math.round((performance.now() - exchange.startedMs) * 100) / 100,
    client: exchange.remoteAddress,
    errorCode: exchange.errorCode,
    accessKeyId: exchange.caller?.kind === 'signed' ? exchange.caller.credential.accessKeyId : undefined,
    ...principalOf(exchange),
    traceId: exchange.traceId,
    ...(exchange.broken ? { broken: true } : {}),
    ...(exchange.failure === undefined ? {} : { reason: exchange.failure }),
  };
}

/** The ID of a temporary key is stored nowhere, so it doesn't tell who has used it. */
function principalOf({ caller }: Exchange): object {
  if (caller?.kind !== 'signed' || caller.credential.temporary === undefined) return {};
  return { principal: principalArn(caller.credential) };
}

/** Returns the query and the headers of both directions, without secrets. */
export function headersOf({
  query,
  headers,
  caller,
  answer = {},
}: Exchange): Record<'query' | 'requestHeaders' | 'responseHeaders', Record<string, string>> {
  const isSecret = (name: string, value: string): boolean =>
    secretName.test(name) || signedUrl.test(value) || (caller?.kind !== 'signed' && keyIdName.test(name));
  const redacted = (fields: readonly (readonly [string, string])[]): Record<string, string> =>
    Object.fromEntries(fields.map(([name, value]) => [name, isSecret(name, value) ? withheld : value]));
  return {
    query: redacted([...(query?.entries() ?? [])]),
    requestHeaders: redacted([...headers.map].map(([name, values]) => [name, values.join(',')])),
    responseHeaders: redacted(Object.entries(answer)),
  };
}

/** The log gets no content that is encrypted on the disks, and no form, because a form contains its signature. */
function bodiesOf(exchange: Exchange): object {
  const { headers, answer = {}, status, operation = '' } = exchange;
  const hasFailed = status >= 400;
  const isEncrypted = [...headers.map.keys(), ...Object.keys(answer)].some((name) =>
    /server-side-encryption/i.test(name),
  );
  // Neither a failed upload nor a website says whether its content is encrypted.
  const isRequestSecret =
    isEncrypted || operation === 'PostObject' || (hasFailed && contentOperations.has(operation));
  const isAnswerSecret = (isEncrypted && !hasFailed) || exchange.resource?.website === true;
  const request = exchange.body.sample?.describe();
  const response = exchange.answerSample?.describe();
  return {
    requestBody: request !== undefined && isRequestSecret ? withheld : request,
    responseBody: response !== undefined && isAnswerSecret ? withheld : response,
  };
}
