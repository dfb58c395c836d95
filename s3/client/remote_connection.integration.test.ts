/** The remote client on real connections, with servers that misbehave. */
import { once } from 'node:events';
import { Agent, createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import type { RemoteBucket } from '../../backend/remotes/remote.ts';
import { endStream, OwnedStream } from '../../base/async/owned_stream.ts';
import { decodeHeaderText } from '../request/header_text.ts';
import { BucketClient } from './bucket_client.ts';
import { httpSender } from '../../base/http/http_sender.ts';
import { S3RemoteBucket } from './remote_bucket.ts';
import { connectRemote } from './remote_connection.ts';

const access = { ca: undefined, region: 'us-east-1', accessKeyId: 'key', secretAccessKey: 'secret' };
const idleMs = 60_000;
const key = 'k';

afterEach(() => void vi.useRealTimers());

/** Returns a bucket with only one connection, so that a call that keeps it blocks the next. */
async function serve(
  listener?: RequestListener,
): Promise<{ bucket: RemoteBucket; server: Server; endpoint: string }> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const sender = httpSender({
    idleMs,
    repeatsReads: true,
    agent: new Agent({ keepAlive: true, maxSockets: 1 }),
  });
  const client = new BucketClient({ ...access, urls: [endpoint], sender }, 'photos');
  return { bucket: new S3RemoteBucket(client, { remote: 'far' }), server, endpoint };
}

async function* zeros(sizeBytes: number): AsyncGenerator<Uint8Array> {
  yield Buffer.alloc(sizeBytes);
}

it('sends bodies and headers that are not ASCII unchanged, on one connection', async () => {
  const seen: unknown[] = [];
  const { bucket, server } = await serve((request, response) => {
    void buffer(request).then(({ length }) => {
      seen.push([length, decodeHeaderText(request.headers['content-disposition'] ?? '')]);
      response.setHeader('etag', '"e"').end();
    });
  });
  const onConnection = vi.fn();
  server.on('connection', onConnection);
  const sent = [0, 5, 3_000_000].flatMap((size) =>
    ['inline', 'grün 日本'].map((name) => [size, name] as const),
  );
  for (const [sizeBytes, contentDisposition] of sent)
    await bucket.put({
      key,
      sizeBytes,
      body: zeros(sizeBytes),
      metadata: { system: { contentDisposition }, user: {} },
    });
  expect(seen).toEqual(sent);
  expect(onConnection).toHaveBeenCalledOnce();
});

it('withholds the end of a body that fails after its last byte', async () => {
  const isComplete = Promise.withResolvers<boolean>();
  const { bucket, server } = await serve((request) =>
    request.resume().on('close', () => isComplete.resolve(request.complete)),
  );
  const arrived = once(server, 'request');
  const damaged = new Error('wrong checksum');
  async function* body(): AsyncGenerator<Uint8Array> {
    yield* [Buffer.from('ab'), Buffer.from('cd')];
    await arrived;
    throw damaged;
  }
  await expect(bucket.put({ key, sizeBytes: 4, body: body() })).rejects.toBe(damaged);
  expect(await isComplete.promise).toBe(false);
});

it('reports the refusal of a large upload, and releases its body and connection', async () => {
  const { bucket, server } = await serve((_, response) => response.end('next'));
  server.on('checkContinue', (_, response) =>
    response.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>'),
  );
  const released = Promise.withResolvers<undefined>();
  const body = new OwnedStream(zeros(9_000_000), async () => released.resolve(undefined));
  await expect(bucket.put({ key, sizeBytes: 9_000_000, body })).rejects.toMatchObject({
    code: 'AccessDenied',
    isTransient: false,
  });
  await released.promise;
  expect((await bucket.send({ method: 'GET' })).text).toBe('next');
});

it('fails a body that is cut short, and frees the connection of one that nobody reads', async () => {
  const { bucket, server } = await serve((_, response) =>
    response.writeHead(200, { 'content-length': 9 }).write('half'),
  );
  await endStream((await bucket.get({ key })).body);
  const { body } = await bucket.get({ key });
  server.closeAllConnections();
  await expect(text(body)).rejects.toMatchObject({
    name: 'RemoteError',
    code: 'NoAnswer',
    isTransient: true,
  });
});

it('gives up on a silent server, also while waiting for a connection', async () => {
  const { bucket, server } = await serve();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const calls = Promise.allSettled([bucket.head({ key }), bucket.put({ key, sizeBytes: 1, body: zeros(1) })]);
  await once(server, 'request');
  vi.advanceTimersByTime(idleMs);
  expect(await calls).toMatchObject([{ reason: { code: 'NoAnswer' } }, { reason: { code: 'NoAnswer' } }]);
  expect(vi.getTimerCount()).toBe(0);
});

it('waits for a slow reader, but not for a body that stalls', async () => {
  const { bucket } = await serve((_, response) =>
    response.writeHead(200, { 'content-length': 9 }).write('half'),
  );
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const pieces = (await bucket.get({ key })).body[Symbol.asyncIterator]();
  vi.advanceTimersByTime(2 * idleMs);
  expect(String((await pieces.next()).value)).toBe('half');
  vi.advanceTimersByTime(idleMs);
  await expect(pieces.next()).rejects.toThrow('silent for 60 s');
});

it('repeats a read, but no write, if the server closes a kept connection', async () => {
  const used = new WeakSet();
  const { bucket } = await serve(({ socket }, response) => {
    if (used.has(socket)) socket.destroy();
    else response.end('ok');
    used.add(socket);
  });
  for (let round = 0; round < 2; round++) {
    expect((await bucket.send({ method: 'GET' })).text).toBe('ok');
    await new Promise(setImmediate);
  }
  await expect(bucket.delete({ key })).rejects.toMatchObject({ code: 'NoAnswer' });
});

it('follows no redirect', async () => {
  const { bucket } = await serve((_, response) => response.writeHead(307, { location: '/elsewhere' }).end());
  await expect(bucket.get({ key })).rejects.toMatchObject({ status: 307, isTransient: false });
});

it('lets urgent calls pass the queue and the bandwidth limit of the others', async () => {
  const { endpoint } = await serve(({ method }, response) => {
    if (method !== 'HEAD') response.setHeader('etag', '"e"').end('hello');
  });
  let pacedBytes = 0;
  const pace = { take: async (bytes: number) => void (pacedBytes += bytes) };
  const remote = connectRemote({ ...access, name: 'far', endpoint, bytesPerSecond: undefined }, pace);
  const background = remote.bucket('photos', { isUrgent: false });
  await text((await background.get({ key })).body);
  await background.put({ key, sizeBytes: 100, body: zeros(100) });
  const stop = new AbortController();
  const stalled = Promise.allSettled(
    Array.from({ length: 600 }, () => background.head({ key, signal: stop.signal })),
  );
  expect(await text((await remote.bucket('photos', { isUrgent: true }).get({ key })).body)).toBe('hello');
  expect(pacedBytes).toBe(105);
  stop.abort();
  expect((await stalled).every(({ status }) => status === 'rejected')).toBe(true);
});
