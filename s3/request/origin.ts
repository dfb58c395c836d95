import type { RequestOrigin } from '../../backend/backend.ts';
import type { Call } from '../exchange.ts';

const maxUserAgentLength = 256;

/** Returns who sent a request and from where, for the event notifications that the request causes. */
export function originOf(call: Call): RequestOrigin {
  return {
    requestId: call.requestId,
    hostId: call.services.hostId,
    principalId: call.caller.kind === 'signed' ? call.caller.owner.id : 'Anonymous',
    sourceAddress: call.remoteAddress ?? '',
    userAgent: call.headers.get('user-agent')?.slice(0, maxUserAgentLength),
  };
}
