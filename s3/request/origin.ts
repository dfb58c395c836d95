import type { RequestOrigin } from '../../backend/backend.ts';
import type { Call } from '../exchange.ts';
import type { Credential } from '../../auth/credentials.ts';

const maxUserAgentLength = 256;

/** Returns who sent a request and from where, for the event notifications that the request causes. */
export function originOf(call: Call): RequestOrigin {
  return {
    requestId: call.requestId,
    hostId: call.services.hostId,
    principalId: call.caller.kind === 'signed' ? call.caller.owner.id : 'Anonymous',
    userName: call.caller.kind === 'signed' ? minioUserOf(call.caller.credential) : undefined,
    sourceAddress: call.remoteAddress ?? '',
    userAgent: call.headers.get('user-agent')?.slice(0, maxUserAgentLength),
  };
}

/** Returns the name that MinIO would have for a caller. Its root user is known by the ID of the key. */
export function minioUserOf({
  admin,
  temporary,
  principal,
  accessKeyId,
  displayName,
  context,
}: Credential): string {
  if (admin && temporary === undefined && principal === undefined) return accessKeyId;
  return context?.['ldap:user']?.[0] ?? displayName;
}
