/** Sends requests of many kinds and sizes on a few connections, by a client that never retries and never reconnects. */
import { createHash, randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { Client } from 'undici';
import { expect, it, onTestFinished } from 'vitest';
import { quietLogger } from '../base/testing/quiet_logger.ts';
import { TestAuthority } from '../transport/testing/certificates.ts';
import { serveS3 } from './server.ts';
import { aliceOwner, openHarness, signedHeaders, type TestRequest } from './testing/harness.ts';

const connections = 4;
const stepsPerConnection = 30;
const content = randomBytes(600_000);

/** Sizes at and around those of a TLS record, of the sockets' buffers and of a frame, and any others. */
const sizes = fc.oneof(
  fc
    .tuple(fc.constantFrom(2, 16_384, 65_536, 131_072, 262_144), fc.integer({ min: -1, max: 1 }))
    .map(([boundary, more]) => boundary + more),
  fc.integer({ min: 1, max: content.length }),
);

interface Step {
  readonly request: TestRequest;
  readonly status: number;
  /** The expected body, if it is content. */
  readonly body?: Buffer;
}

const steps = fc.oneof(
  {
    weight: 3,
    arbitrary: sizes.map((size): Step => {
      const request = { target: '/b/source', headers: { range: `bytes=-${size}` } };
      return { request, status: 206, body: content.subarray(-size) };
    }),
  },
  {
    weight: 3,
    arbitrary: sizes.map((size): Step => {
      return {
        request: { method: 'PUT', target: `/b/${size}`, body: content.subarray(0, size) },
        status: 200,
      };
    }),
  },
  fc.constantFrom<Step>(
    { request: { target: '/b/source' }, status: 200, body: content },
    { request: { method: 'HEAD', target: '/b/source' }, status: 200 },
    { request: { method: 'PUT', target: '/b/0' }, status: 200 },
    { request: { method: 'DELETE', target: '/b/missing' }, status: 204 },
    { request: { target: '/b/missing' }, status: 404 },
    { request: { target: '/b?list-type=2' }, status: 200 },
  ),
);

function md5(bytes: Uint8Array | undefined): string | undefined {
  return bytes && createHash('md5').update(bytes).digest('hex');
}

async function perform(client: Client, { request, status, body }: Step): Promise<void> {
  const { method = 'GET', target } = request;
  const answer = await client.request({
    method,
    path: target,
    headers: signedHeaders(request),
    body: request.body ?? null,
    // With these, the client pipelines every kind of request and keeps the connection after it.
    idempotent: true,
    blocking: false,
    reset: false,
  });
  const received = await answer.body.bytes();
  expect({ method, target, status: answer.statusCode, body: md5(body && received) }).toEqual({
    method,
    target,
    status,
    body: md5(body),
  });
}

it.each([
  { scheme: 'https', pipelining: 1 },
  { scheme: 'https', pipelining: 4 },
  { scheme: 'http', pipelining: 1 },
  { scheme: 'http', pipelining: 4 },
])(
  'answers mixed requests by $scheme, $pipelining at a time on each connection',
  async ({ scheme, pipelining }) => {
    const { app, backend, send } = await openHarness();
    await backend.addBucket('b', { owner: aliceOwner });
    await send({ method: 'PUT', target: '/b/source', body: content });
    const { cert, key } = new TestAuthority().issue('localhost');
    const tls = scheme === 'https' ? { cert: String(cert), key: String(key) } : undefined;
    const server = await serveS3({ app, host: '127.0.0.1', port: 0, tls, logger: quietLogger });
    onTestFinished(() => server.close(0));

    // The seed is that of all property tests.
    const plans = await fc.sample(
      fc.array(fc.noBias(steps), { minLength: stepsPerConnection, maxLength: stepsPerConnection }),
      { numRuns: connections },
    );
    let connects = 0;
    await Promise.all(
      plans.map(async (plan) => {
        const client = new Client(`${scheme}://127.0.0.1:${server.port}`, {
          pipelining,
          keepAliveTimeout: 60_000,
          connect: { rejectUnauthorized: false },
        });
        onTestFinished(() => client.destroy());
        client.on('connect', () => (connects += 1));
        await Promise.all(plan.map((step) => perform(client, step)));
      }),
    );

    expect(connects).toBe(connections);
    for (const { request } of plans.flat().filter((step) => step.request.method === 'PUT')) {
      const name = request.target.slice('/b/'.length);
      expect(md5(await backend.contentOf('b', name))).toBe(md5(content.subarray(0, Number(name))));
    }
  },
);
