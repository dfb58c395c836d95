import type { QueryApi } from '../../auth/query_api.ts';
import { S3Error } from '../errors.ts';
import type { Caller, Exchange, S3Env } from '../exchange.ts';
import type { Reply } from '../http/reply.ts';
import { callerOf } from './authentication.ts';

const formType = /^application\/x-www-form-urlencoded\b/i;
const queryScope = /\/(?:iam|sts)\/aws4_request/;

/**
 * Returns whether a request is a call of IAM or STS. They go to the service itself, for which S3 has only ListBuckets.
 * That ignores unknown parameters, so a GET that is signed for S3 stays with it.
 */
export function isQueryCall({ resource, method, query, headers }: Exchange): boolean {
  if (resource?.level !== 'service' || query === undefined) return false;
  if (method === 'POST') return query.has('Action') || formType.test(headers.get('content-type') ?? '');
  if (method !== 'GET' || !query.has('Action')) return false;
  const signer = headers.get('authorization') ?? query.get('X-Amz-Credential') ?? query.get('AWSAccessKeyId');
  return signer === undefined ? query.has('Version') : queryScope.test(signer);
}

/** Lets IAM or STS answer. Neither body is sampled, because both can hold secrets. */
export async function answerQueryCall(
  exchange: Exchange,
  api: QueryApi,
  { isSignedHere = false }: S3Env['Bindings'],
): Promise<Reply> {
  const { status, xml, errorCode, failure } = await api.answer({
    requestId: exchange.requestId,
    method: exchange.method,
    ...exchange.target,
    headers: exchange.headers.map,
    client: exchange.remoteAddress,
    claimedAddresses: exchange.claimedAddresses?.(),
    isSecure: exchange.scheme === 'https',
    isPrivate: exchange.isPrivate,
    isSignedHere,
    body: exchange.body,
    name: (operation) => {
      exchange.operation = operation;
    },
    admit: (caller) => admit(exchange, callerOf(caller)),
  });
  if (errorCode !== undefined) exchange.errorCode = errorCode;
  if (failure !== undefined) exchange.failure = failure;
  const headers = {
    'content-type': 'text/xml',
    'cache-control': 'no-store',
    'x-amzn-requestid': exchange.requestId,
  };
  return { status, headers, body: xml };
}

function admit(exchange: Exchange, caller: Caller): boolean {
  exchange.caller = caller;
  try {
    exchange.takeSlot?.(caller);
    return true;
  } catch (error) {
    if (error instanceof S3Error && error.code === 'SlowDown') return false;
    throw error;
  }
}
