/** AWS's Query protocol: https://smithy.io/2.0/aws/protocols/aws-query-protocol.html */
import { createHash } from 'node:crypto';
import { authenticateCurrent } from '../../auth/authenticate.ts';
import {
  currentCredentials,
  findAgain,
  type Credential,
  type CredentialStore,
} from '../../auth/credentials.ts';
import { wrongSignature } from '../../auth/errors.ts';
import { keyValues } from '../../auth/policy/condition_keys.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import type { QueryAnswer, QueryApi, QueryRequest } from '../../auth/query_api.ts';
import type { Authenticated } from '../../auth/request.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import type { Logger } from '../../base/logger.ts';
import { readWhole } from '../../base/bytes/read_whole.ts';
import { UnverifiedBodies } from '../../base/http/unverified_bodies.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { strictUtf8 } from '../../base/text/strict_utf8.ts';
import type { Action, Actions, Result, UnsignedCall } from './actions.ts';
import { LoginRefusedError, QueryError, refusalOf } from './errors.ts';
import { Parameters } from './parameters.ts';
import { xmlDocument } from './xml.ts';

/** A body is read before its signature can be checked, so it must be small and come soon. */
const maxBodyBytes = 128 * 1024;
const bodyTimeoutMs = 10_000;

const services = {
  iam: { version: '2010-05-08', namespace: 'https://iam.amazonaws.com/doc/2010-05-08/' },
  sts: { version: '2011-06-15', namespace: 'https://sts.amazonaws.com/doc/2011-06-15/' },
} as const;

type Service = keyof typeof services;

interface QueryOptions extends Readonly<Record<Service, Actions>> {
  readonly credentials: CredentialStore;
  /** Rejects if the store must not serve requests now. */
  readonly untilServing?: () => Promise<void> | undefined;
  /** Value of `aws:RequestedRegion`. Signatures may name any region. */
  readonly region: string;
  /** Returns the store's dialect. Default: `aws`. */
  readonly dialect?: (() => Dialect) | undefined;
  readonly clock: () => number;
  readonly logger: Pick<Logger, 'warn' | 'error'>;
}

/** Returns the API that serves the actions of IAM and STS. */
export function queryProtocol(options: QueryOptions): QueryApi {
  const unverified = new UnverifiedBodies();
  return {
    async answer(request) {
      const { requestId, client } = request;
      let service: Service = 'iam';
      let name: string | undefined;
      try {
        const body = await readBody(request, unverified);
        const form = strictUtf8(body);
        if (form === undefined) throw new QueryError('MalformedQueryString', 'The body is not UTF-8.');
        const parameters = Parameters.parse(request.rawQuery, form);
        name = parameters.optional('Action');
        if (name === undefined) throw new QueryError('MissingAction', 'The parameter Action is required.');
        const version = parameters.optional('Version');
        if (version === services.sts.version || Object.hasOwn(options.sts, name)) service = 'sts';
        const action = Object.hasOwn(options[service], name) ? options[service][name] : undefined;
        if (action === undefined || (version !== undefined && version !== services[service].version)) {
          throw new QueryError(
            'InvalidAction',
            `Version ${services[service].version} of ${service.toUpperCase()} has no such action.`,
          );
        }
        request.name(name);
        await options.untilServing?.();
        const result = await run({ request, body, service, name, action, parameters }, options);
        const fields = { [`${name}Result`]: result, ResponseMetadata: { RequestId: requestId } };
        return { status: 200, xml: xmlDocument({ ...services[service], name: `${name}Response` }, fields) };
      } catch (error) {
        if (error instanceof LoginRefusedError) {
          const { actor, message: reason } = error;
          options.logger.warn(
            { audit: 'login', requestId, client, action: name, ...actor, reason },
            'login failed',
          );
        }
        const refusal = refusalOf(error);
        if (refusal === undefined) {
          options.logger.error({ requestId, err: error }, 'request failed with an unexpected error');
        }
        const shown =
          refusal ?? new QueryError('InternalFailure', 'The request failed; see the log of the server.');
        return errorAnswer(shown, { service, requestId });
      }
    },
  };
}

interface Parsed {
  readonly request: QueryRequest;
  readonly body: Buffer;
  readonly service: Service;
  readonly name: string;
  readonly action: Action;
  readonly parameters: Parameters;
}

async function run(parsed: Parsed, options: QueryOptions): Promise<Result> {
  const { request, action, parameters } = parsed;
  const { client } = request;
  const nowMs = options.clock();
  const dialect = options.dialect?.();
  const values = requestValues(request, { nowMs, region: options.region, dialect });
  const call: UnsignedCall = { action: parsed.name, parameters, nowMs, client, values, dialect };
  if (typeof action !== 'function') {
    admit(request, { kind: 'anonymous', payload: { kind: 'unsigned' } });
    return action.unsigned(call);
  }
  const caller = await signerOf(parsed, options);
  admit(request, caller);
  const { credential } = caller;
  const currentCredential = async (): Promise<Credential> => {
    const current = await findAgain(currentCredentials(options.credentials), credential);
    if (current?.secretAccessKey === credential.secretAccessKey && current.accountId === credential.accountId)
      return current;
    throw new QueryError('InvalidClientTokenId', "The caller's credentials were revoked during the call.");
  };
  return action({ ...call, credential, currentCredential });
}

function admit(request: QueryRequest, caller: Authenticated): void {
  if (!request.admit(caller)) throw tooMany();
}

function tooMany(): QueryError {
  return new QueryError('Throttling', 'Too many requests are in progress.');
}

async function signerOf(
  { request, body, service }: Parsed,
  options: QueryOptions,
): Promise<Extract<Authenticated, { kind: 'signed' }>> {
  const bodySha256 = createHash('sha256').update(body).digest('hex');
  const caller = await authenticateCurrent(request, {
    credentials: options.credentials,
    nowMs: options.clock(),
    region: options.region,
    isPrivate: request.isPrivate,
    anyRegion: true,
    service,
    bodySha256,
  });
  if (caller.kind === 'anonymous') {
    throw new QueryError('MissingAuthenticationToken', 'This action needs a signature.');
  }
  const { payload, presigned } = caller;
  if (payload.kind === 'chunked' || (payload.kind === 'sha256' && payload.hex !== bodySha256))
    throw wrongSignature();
  // The holder of a presigned URL could otherwise add parameters that the signer never saw.
  if (presigned && body.length > 0) throw wrongSignature();
  // A web page's GET can come without Origin, so the page could make itself a user.
  const mayLackOrigin = presigned || request.method !== 'POST';
  if (mayLackOrigin && service === 'iam' && caller.credential.isPrivateOnly === true) {
    throw new QueryError(
      'AccessDenied',
      "A well-known password can't presign calls of IAM, or send them by GET. Sign a POST in the header, choose another password, or set S3D_ALLOW_WELL_KNOWN_PASSWORD=on.",
    );
  }
  // Whoever sees the headers of such a request could send them again with any other action.
  const leavesBodyOut = payload.kind === 'unsigned' && request.headers.has('x-amz-content-sha256');
  if (leavesBodyOut && body.length > 0 && !request.isSignedHere) {
    throw new QueryError('IncompleteSignature', 'The signature must cover the body, not UNSIGNED-PAYLOAD.');
  }
  return caller;
}

async function readBody(request: QueryRequest, unverified: UnverifiedBodies): Promise<Buffer> {
  const [contentLength] = request.headers.get('content-length') ?? [];
  return unverified.within(
    { address: request.client, contentLength, maxBytes: maxBodyBytes, refusal: tooMany },
    () => readInTime(request),
  );
}

async function readInTime({ body }: QueryRequest): Promise<Buffer> {
  const reading = readWhole(body, {
    bytes: maxBodyBytes,
    error: () => new QueryError('RequestEntityTooLarge', `A request may have ${maxBodyBytes} bytes.`),
  });
  const incomplete = (cause?: unknown): never => {
    if (cause instanceof QueryError) throw cause;
    const message = `The whole request must arrive within ${bodyTimeoutMs / 1000} seconds.`;
    throw new QueryError('RequestTimeout', message, { cause });
  };
  return withTimeout(reading.catch(incomplete), { ms: bodyTimeoutMs, late: incomplete });
}

/** Returns the values of the condition keys that depend on the request alone. */
export function requestValues(
  {
    client,
    claimedAddresses,
    isSecure,
    headers,
  }: Pick<QueryRequest, 'client' | 'claimedAddresses' | 'isSecure' | 'headers'>,
  {
    nowMs,
    region,
    dialect,
  }: { readonly nowMs: number; readonly region: string; readonly dialect: Dialect | undefined },
): ConditionValues {
  return keyValues({
    address: client,
    claimedAddresses: dialect?.forwardedAddresses === true ? claimedAddresses : undefined,
    isSecure,
    nowMs,
    region,
    headers: { get: (name) => headers.get(name)?.[0] },
  });
}

function errorAnswer(
  { status, code, message, cause }: QueryError,
  { service, requestId }: { readonly service: Service; readonly requestId: string },
): QueryAnswer {
  const fields = {
    Error: { Type: status >= 500 ? 'Receiver' : 'Sender', Code: code, Message: message },
    RequestId: requestId,
  };
  return {
    status,
    xml: xmlDocument({ ...services[service], name: 'ErrorResponse' }, fields),
    errorCode: code,
    failure: cause instanceof Error ? cause.message : undefined,
  };
}
