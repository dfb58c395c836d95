import { hash, randomBytes } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { connect as connectSecurely } from 'node:tls';
import * as fc from 'fast-check';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { limitCalls } from '../../base/http/connection_limits.ts';
import { enableDirectReads, passesSelfTest } from '../../base/runtime/direct_reads.ts';
import { answerHalfClosed } from '../../base/runtime/socket_fields.ts';
import { TransferMemory } from '../transfer_memory.ts';
import { IncomingClientBody } from './client_body.ts';
import { discardRest } from './linger.ts';

const mib = 1024 * 1024;
const pace = { idleMs: 60_000, minBytesPerSecond: 1, graceMs: 60_000 };
const psk = { ciphers: 'PSK+AESGCM', maxVersion: 'TLSv1.2' } as const;
const secret = randomBytes(32);
/** It is full of requests, so that a wrong end of a body shows. */
const content = Buffer.concat(
  Array.from({ length: 100_000 }, (_, i) =>
    Buffer.from(`GET /smuggled/${i} HTTP/1.1\r\nHost: test\r\nX-Filler: ${i * 7919}\r\n\r\n`),
  ),
);

beforeAll(async () => {
  bufferPool.useSharedMemory();
  expect(await enableDirectReads(), 'the self-test of direct reads').toBe('on');
});

function memoryOf(limitBytes: number): TransferMemory {
  return new TransferMemory({ limitBytes, mostBytes: () => 0 });
}

/** Starts a server that notes what each request has brought. Without `memory`, it reads only through Node's parser. */
async function serve(scheme: 'http' | 'https', memory?: TransferMemory) {
  const [seen, chunks]: [Promise<string>[], number[]] = [[], []];
  const read = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<string> => {
    const body = new IncomingClientBody({ incoming, outgoing }, { expectsContinue: false, pace, memory });
    const { lateTurns, wantedBytes } = JSON.parse(
      String(incoming.headers['x-reader'] ?? '{"lateTurns":0,"wantedBytes":1e9}'),
    ) as Record<'lateTurns' | 'wantedBytes', number>;
    for (let turn = 0; turn < lateTurns; turn++) await setImmediate();
    const pieces = [];
    body.expectContent(4 * mib);
    try {
      for await (const chunk of body) {
        // The chunk must stay valid while more arrives.
        for (let turn = 0; turn < lateTurns; turn++) await setImmediate();
        chunks.push(chunk.length);
        pieces.push(Buffer.from(chunk));
        bufferPool.sent(chunk);
        if (body.receivedBytes > wantedBytes) break;
      }
    } catch {
      return `${incoming.url} cut`;
    }
    if (
      !incoming.complete &&
      (incoming.destroyed || !(await discardRest(incoming, { lingerBytes: Infinity, lingerMs: 60_000 })))
    )
      return `${incoming.url} cut`;
    outgoing.end();
    return `${incoming.url} ${hash('md5', Buffer.concat(pieces).subarray(0, wantedBytes))}`;
  };
  const handler = limitCalls(
    (incoming, outgoing) =>
      void seen.push(
        read(
          incoming.on('error', () => undefined),
          outgoing,
        ),
      ),
  );
  const options = { highWaterMark: 256 * 1024 };
  const server =
    scheme === 'http'
      ? createServer(options, handler)
      : createSecureServer({ ...options, ...psk, pskCallback: () => secret }, handler);
  answerHalfClosed(server);
  // Earlier requests are finished first, so that the outcome doesn't depend on how quickly they are read.
  server.on(
    'clientError',
    (_, socket: Socket) => void Promise.all(seen.slice(0, -1)).then(() => socket.destroy()),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const open = async (): Promise<Socket> => {
    const place = { port: (server.address() as AddressInfo).port, host: '127.0.0.1' };
    const socket =
      scheme === 'http'
        ? connect(place)
        : connectSecurely({
            ...place,
            ...psk,
            pskCallback: () => ({ psk: secret, identity: 'test' }),
            checkServerIdentity: () => undefined,
          });
    await once(socket, scheme === 'http' ? 'connect' : 'secureConnect');
    return socket
      .setNoDelay()
      .on('error', () => undefined)
      .resume();
  };
  return { seen, chunks, open };
}

function head(path: string, framing: string, reader?: object): Buffer {
  const extra = reader === undefined ? '' : `X-Reader: ${JSON.stringify(reader)}\r\n`;
  return Buffer.from(`PUT ${path} HTTP/1.1\r\nHost: test\r\n${extra}${framing}\r\n\r\n`);
}

function chunked(body: Buffer, pieceBytes: number): Buffer[] {
  const frames = [];
  for (let at = 0; at < body.length; at += pieceBytes) {
    const piece = body.subarray(at, at + pieceBytes);
    frames.push(Buffer.from(`${piece.length.toString(16)}\r\n`), piece, Buffer.from('\r\n'));
  }
  return [...frames, Buffer.from('0\r\n\r\n')];
}

const send = (socket: Socket, bytes: Uint8Array) => new Promise((resolve) => socket.write(bytes, resolve));

test.each(['function', 'null'])(
  "the self-test fails with a parser that keeps a body's first callback if that is a %s",
  async (kept) => {
    const keep = (message: unknown): void => {
      unsubscribe('http.server.request.start', keep);
      const { parser } = (message as { socket: { parser: { constructor: { kOnBody: number } } } }).socket;
      const { kOnBody } = parser.constructor;
      const original: unknown = Reflect.get(parser, kOnBody);
      let callback = original;
      const set = (value: unknown): void => {
        if (kept === 'null' && value === null) callback = null;
      };
      Object.defineProperty(parser, kOnBody, { get: () => callback, set, configurable: true });
      // Node.js uses the parser again.
      onTestFinished(() => void Object.defineProperty(parser, kOnBody, { value: original, writable: true }));
    };
    subscribe('http.server.request.start', keep);
    expect(await passesSelfTest()).toBe(false);
  },
);

describe.each(['http', 'https'] as const)('over %s', (scheme) => {
  test('each request ends where it does for the parser alone, also if it is pipelined, cut or too long', async () => {
    const size = fc
      .tuple(fc.constantFrom(0, 0.25, 0.5, 1, 1.125, 2, 2.125), fc.constantFrom(-1, 0, 1, 16_384, 70_001))
      .map(([mebibytes, more]) => Math.max(0, mebibytes * mib + more));
    const request = fc.record({
      sizeBytes: size,
      chunkedBy: fc.constantFrom(0, 0, 0, 65_536, 700_000),
      reader: fc.record({
        lateTurns: fc.constantFrom(0, 1, 5),
        wantedBytes: fc.constantFrom(1e9, 1e9, 1e9, 1, mib),
      }),
    });
    const cases = fc.record({
      requests: fc.array(request, { minLength: 1, maxLength: 3 }),
      /** Bytes that the last request lacks if negative, and otherwise has too many. */
      endBy: fc.constantFrom(0, 0, -1, -20_000, -600_000, 200),
      writes: fc.array(fc.constantFrom(1, 100, 16_384, 300_000, 3 * mib), { minLength: 1, maxLength: 5 }),
      /** Whether there is memory for a large chunk, in turns. */
      grants: fc.array(fc.constantFrom(true, true, true, false), { minLength: 1, maxLength: 4 }),
    });
    const memory = memoryOf(Infinity);
    const servers = [await serve(scheme), await serve(scheme, memory)] as const;
    await fc.assert(
      fc.property(cases, async ({ requests, endBy, writes, grants }) => {
        let [asked, held] = [0, 0];
        memory.takeSpare = () =>
          grants[asked++ % grants.length] === true ? (held++, () => (held -= 1)) : undefined;
        const whole = Buffer.concat(
          requests.flatMap(({ sizeBytes, chunkedBy, reader }, i) => {
            const body = content.subarray(i, i + sizeBytes);
            return chunkedBy === 0
              ? [head(`/${i}`, `Content-Length: ${sizeBytes}`, reader), body]
              : [head(`/${i}`, 'Transfer-Encoding: chunked', reader), ...chunked(body, chunkedBy)];
          }),
        );
        const isCut = endBy < 0 && requests.at(-1)!.sizeBytes > -endBy;
        const extra = content.subarray(0, endBy > 0 ? content.indexOf('GET', endBy) : 0);
        const bytes = isCut ? whole.subarray(0, endBy) : Buffer.concat([whole, extra]);
        const outcomes = [];
        for (const { seen, open } of servers) {
          const socket = await open();
          const closed = new Promise((resolve) => socket.on('close', resolve));
          for (let at = 0, i = 0; at < bytes.length; i++)
            await send(socket, bytes.subarray(at, (at += i < 40 ? writes[i % writes.length]! : Infinity)));
          socket.end();
          await closed;
          outcomes.push(await Promise.all(seen.splice(0)));
        }
        expect(outcomes[1]).toEqual(outcomes[0]);
        const expected = requests.map(({ sizeBytes, reader }, i) =>
          isCut && i === requests.length - 1
            ? `/${i} cut`
            : `/${i} ${hash('md5', content.subarray(i, i + Math.min(sizeBytes, reader.wantedBytes)))}`,
        );
        expect(outcomes[1]!.slice(0, requests.length)).toEqual(expected);
        expect(held).toBe(0);
      }),
      { numRuns: 200 },
    );
  });

  test.each([
    ['Content-Length', [head('/', `Content-Length: ${4 * mib}`), content.subarray(0, 4 * mib)]],
    [
      'Transfer-Encoding',
      [head('/', 'Transfer-Encoding: chunked'), ...chunked(content.subarray(0, 4 * mib), 65_536)],
    ],
  ])('a body of 4 MiB with a %s arrives in four chunks', async (framing, pieces) => {
    // No client counts as slow, however busy the machine is.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const freed = vi.spyOn(bufferPool, 'freeForeign').mockClear();
    const { seen, chunks, open } = await serve(scheme, memoryOf(Infinity));
    const socket = await open();
    await send(socket, pieces[0]!);
    for (let turn = 0; turn < 3 || seen.length === 0; turn++) await setImmediate();
    await send(socket, Buffer.concat(pieces.slice(1)));
    await Promise.all(seen);
    expect(chunks).toEqual([mib, mib, mib, mib]);
    expect(freed.mock.calls.length === 0, 'the parser allocates nothing').toBe(framing === 'Content-Length');
  });

  test('a slow client has its bytes passed on and holds no large chunk, until it is quick again', async () => {
    const memory = memoryOf(10 * mib);
    const { seen, chunks, open } = await serve(scheme, memory);
    const socket = await open();
    await send(socket, Buffer.concat([head('/', `Content-Length: ${5 * mib}`), content.subarray(0, 1000)]));
    await expect.poll(() => chunks).toEqual([1000]);
    const release = memory.takeSpare(5 * mib);
    expect(release).toBeDefined();
    release?.();
    // The rest then arrives in no time.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    onTestFinished(() => void vi.useRealTimers());
    await send(socket, content.subarray(1000, 5 * mib));
    expect(await Promise.all(seen)).toEqual([`/ ${hash('md5', content.subarray(0, 5 * mib))}`]);
    expect(chunks).toContain(mib);
  });

  test('chunks stay small while memory is short', async () => {
    const { seen, chunks, open } = await serve(scheme, memoryOf(9 * mib));
    await send(
      await open(),
      Buffer.concat([head('/', `Content-Length: ${4 * mib}`), content.subarray(0, 4 * mib)]),
    );
    await expect.poll(() => seen).toHaveLength(1);
    await Promise.all(seen);
    expect(Math.max(...chunks)).toBeLessThan(mib / 2);
  });
});
