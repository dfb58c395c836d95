/** Sends the same signed requests to a real store and to its stand-in. */
import { hash, randomBytes } from 'node:crypto';
import { signedHeaders } from '../../../s3/client/signing.ts';
import { StandIn, type StandInKind } from '../../../s3/testing/stand_in/stand_in.ts';
import type { Source } from '../../harness/migration/sources.ts';
import { rawRequest } from '../../harness/raw_request.ts';
import { testRegion } from '../../harness/test_config.ts';
import type { Send } from './player.ts';

export function sendToProgram({ url, keys }: Source): Send {
  const { host, port } = new URL(url);
  return async (request) => {
    const headers = signedHeaders(
      {
        ...request,
        headers: { ...request.headers, host, 'x-amz-content-sha256': hash('sha256', request.body) },
      },
      { credential: keys, region: testRegion, nowMs: Date.now() },
    );
    const answer = await rawRequest(
      { port, signal: AbortSignal.timeout(60_000) },
      { ...request, headers, isAnonymous: true },
    );
    return { status: answer.status, headers: answer.headers as Record<string, string>, body: answer.bytes };
  };
}

export function sendToStandIn(kind: StandInKind): Send {
  const standIn = new StandIn({ kind, clock: Date.now, randomBytes });
  return (request) =>
    standIn.answer({ ...request, headers: { ...request.headers, authorization: 'signed' } });
}
