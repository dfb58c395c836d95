import { expect, it } from 'vitest';
import type { ClientEndpoint } from './client_endpoint.ts';
import { mintRequestId } from '../request_id.ts';
import { RestLink } from './rest_link.ts';

it.each([
  [408, { kind: 'retry', mayBeApplied: true }],
  [500, { kind: 'retry', mayBeApplied: true }],
  [503, { kind: 'retry', mayBeApplied: false }],
  [400, { kind: 'refused' }],
  [507, { kind: 'refused' }],
])('takes status %i of a write for %o', async (status, reply) => {
  const answer = { status, body: Buffer.from('{"message":"text"}'), leader: undefined };
  const endpoint = { name: 'db', send: async () => answer } as unknown as ClientEndpoint;
  const call = { kind: 'batch', body: new Uint8Array(1), requestId: mintRequestId(0) } as const;
  const options = { timeoutMs: 1000, signal: new AbortController().signal };
  expect((await new RestLink(endpoint).send(call, options)).reply).toMatchObject(reply);
});

it.each([
  ['RequestTimeTooSkewed', { kind: 'retry', mayBeApplied: false }],
  ['SignatureDoesNotMatch', { kind: 'refused' }],
])('takes a refused signature (%s) for %o', async (reason, reply) => {
  const answer = { status: 403, body: Buffer.from(JSON.stringify({ reason })), leader: undefined };
  const endpoint = { name: 'db', send: async () => answer } as unknown as ClientEndpoint;
  const options = { timeoutMs: 1000, signal: new AbortController().signal };
  expect((await new RestLink(endpoint).send({ kind: 'time' }, options)).reply).toMatchObject(reply);
});
