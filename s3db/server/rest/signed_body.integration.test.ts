import aws4 from 'aws4';
import { once } from 'node:events';
import { createServer, request, type ClientRequest, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { authenticate } from '../../../auth/authenticate.ts';
import { AuthError } from '../../../auth/errors.ts';
import { staticCredentials } from '../../../auth/static_credentials.ts';
import { ApiError } from './api_error.ts';
import { authenticatedBody } from './signed_body.ts';
import { UnverifiedBodies } from '../../../base/http/unverified_bodies.ts';

const key = { accessKeyId: 'known', secretAccessKey: 'secret' };
const region = 'eu-central-1';
const maxBytes = 32 * 1024 * 1024;
let server: Server;
const requests: ClientRequest[] = [];

beforeAll(async () => {
  const credentials = staticCredentials([
    { ...key, accountId: '1', displayName: 'db', admin: false, policy: [] },
  ]);
  const options = {
    authenticator: (signed: Parameters<typeof authenticate>[0], bodySha256?: string) =>
      authenticate(signed, {
        credentials,
        nowMs: Date.now(),
        region,
        service: 's3db',
        ...(bodySha256 === undefined ? {} : { bodySha256 }),
      }),
    unverified: new UnverifiedBodies(),
    maxBytes,
    timeoutMs: 30_000,
  };
  server = createServer((incoming, outgoing) => {
    void authenticatedBody(incoming, options).then(
      (body) => outgoing.end(`got ${body.length}`),
      (error: unknown) => {
        const isKnown = error instanceof AuthError || error instanceof ApiError;
        outgoing.writeHead(400, { connection: 'close' }).end(isKnown ? error.code : String(error));
      },
    );
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
});

afterAll(async () => {
  for (const sent of requests) sent.destroy();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

/** Begins a request that is signed without the header `x-amz-content-sha256`, as aws4 does by default. */
function begin(options: { readonly accessKeyId?: string; readonly body: string; readonly length?: number }) {
  const { accessKeyId = key.accessKeyId, body, length = body.length } = options;
  const { port } = server.address() as AddressInfo;
  const signed = aws4.sign(
    {
      service: 's3db',
      region,
      host: `127.0.0.1:${port}`,
      method: 'POST',
      path: '/v1/batch',
      headers: { 'content-length': String(length) },
      body,
    },
    { ...key, accessKeyId },
  );
  const sent = request({
    host: '127.0.0.1',
    port,
    method: 'POST',
    path: '/v1/batch',
    headers: signed.headers,
  });
  sent.on('error', () => undefined);
  sent.flushHeaders();
  requests.push(sent);
  return { sent, answer: answerOf(sent) };
}

async function answerOf(sent: ClientRequest): Promise<string> {
  const [response] = (await once(sent, 'response')) as [AsyncIterable<Buffer>];
  const pieces: Buffer[] = [];
  for await (const piece of response) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

it('reads a body without a declared hash only for a known key, and within a limit', async () => {
  const whole = begin({ body: 'hello' });
  whole.sent.end('hello');
  expect(await whole.answer).toBe('got 5');
  const forged = begin({ body: 'hello' });
  forged.sent.end('holla');
  expect(await forged.answer).toBe('SignatureDoesNotMatch');
  // None of these sends its body. So an answer shows that the server didn't wait for it.
  expect(await begin({ accessKeyId: 'unknown', body: 'x', length: maxBytes }).answer).toBe(
    'InvalidAccessKeyId',
  );
  const first = begin({ body: 'x', length: maxBytes });
  const second = begin({ body: 'x', length: maxBytes });
  // One of the two may use all memory of this client; the other is refused at once.
  expect(await Promise.race([first.answer, second.answer])).toBe('Unavailable');
});
