import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { afterEach, describe, expect, it } from 'vitest';
import { limitCalls, limitConnections } from './connection_limits.ts';

type Limits = Parameters<typeof limitConnections>[1];

let server: Server;
const sockets: Socket[] = [];

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

async function listen(handler: RequestListener, limits: Limits = { max: 100, onRefused: () => undefined }) {
  server = createServer(limitCalls(handler));
  limitConnections(server, limits);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
}

async function open(): Promise<Socket> {
  const socket = connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1' });
  socket.on('error', () => undefined);
  sockets.push(socket);
  await once(socket, 'connect');
  return socket;
}

async function answerTo(request: string): Promise<string> {
  const socket = await open();
  socket.setEncoding('latin1');
  let answer = '';
  socket.write(request);
  // A server that closes with unread data resets the connection, so an error is an end like any other.
  await new Promise((resolve) => {
    socket.once('close', resolve).on('data', (text: string) => {
      answer += text;
      if (answer.includes('HTTP/1.1 200')) resolve(undefined);
    });
  });
  return answer;
}

describe('a server with limits', () => {
  it('closes connections beyond three quarters of one client', async () => {
    let refusals = 0;
    await listen((_, outgoing) => void outgoing.end(), { max: 8, onRefused: () => (refusals += 1) });
    for (let i = 0; i < 6; i += 1) await open();
    const refused = await open();
    refused.resume();
    if (!refused.closed) await once(refused, 'close');
    expect(refusals).toBe(1);
    const first = sockets.shift()!;
    const freed = new Promise((resolve) => server.once('connection', resolve));
    first.destroy();
    await once(first, 'close');
    await open();
    await freed;
  });

  it('closes a connection that sends many requests without waiting', async () => {
    let handled = 0;
    await listen(() => {
      handled += 1;
    });
    expect(await answerTo('GET / HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(1000))).toBe('');
    expect(handled).toBe(16);
  });

  const head = 'POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n';

  it('closes a connection that sends a body in tiny chunks', async () => {
    const chunk = '1\r\na\r\n';
    let received = 0;
    await listen((incoming) => {
      // Newer versions of Node.js join the chunks of one packet, so each is sent when the one before has arrived.
      incoming.on('data', () => {
        if (++received < 1000) socket.write(chunk);
        else socket.destroy();
      });
    });
    const socket = await open();
    socket.write(head + chunk);
    await new Promise((resolve) => socket.resume().once('close', resolve));
    expect(received).toBe(127);
  });

  it('takes a few tiny chunks, and many larger ones', async () => {
    await listen((incoming, outgoing) => {
      buffer(incoming).then(
        (body) => outgoing.end(`${body.length}`),
        () => undefined,
      );
    });
    expect(await answerTo(`${head}${'1\r\na\r\n'.repeat(100)}0\r\n\r\n`)).toContain('200 OK');
    expect(await answerTo(`${head}${`10\r\n${'a'.repeat(16)}\r\n`.repeat(2000)}0\r\n\r\n`)).toContain(
      '200 OK',
    );
  });
});

describe('a TLS connection with an answer that is not yet sent', () => {
  // A key that both sides know needs no certificate.
  const shared = { ciphers: 'PSK', maxVersion: 'TLSv1.2' } as const;
  const psk = Buffer.alloc(32, 1);
  const get = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n';
  const put = (sizeBytes: number): string =>
    `PUT / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: ${sizeBytes}\r\n\r\n${'b'.repeat(sizeBytes)}`;

  /** Sends the requests in one write. Each GET is answered at once, with more than the socket's high-water mark. */
  async function send(requests: string, onPut: RequestListener): Promise<Socket> {
    server = createHttpsServer(
      { ...shared, pskCallback: () => psk },
      limitCalls((incoming, outgoing) => {
        if (incoming.method === 'PUT') onPut(incoming, outgoing);
        else outgoing.end(Buffer.alloc(300_000, 'a'));
      }),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const socket = connectTls({
      ...shared,
      host: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
      pskCallback: () => ({ psk, identity: 'test' }),
      checkServerIdentity: () => undefined,
    });
    sockets.push(socket);
    await once(socket, 'secureConnect');
    socket.on('error', () => undefined).write(requests);
    return socket;
  }

  it.each([1, 3])('takes a body of several records after %i GETs', async (gets) => {
    const socket = await send(get.repeat(gets) + put(100_000), (incoming, outgoing) => {
      buffer(incoming).then(
        (body) => outgoing.end(`got ${body.length}`),
        () => outgoing.destroy(),
      );
    });
    const answers = (await buffer(socket)).toString();
    expect(answers.match(/HTTP\/1.1 \d+|got \d+/g)).toEqual([
      ...Array<string>(gets + 1).fill('HTTP/1.1 200'),
      'got 100000',
    ]);
  });

  it('reads no more of a body than its handler asks for', async () => {
    const arrived = Promise.withResolvers<IncomingMessage>();
    await send(get + put(8_000_000), arrived.resolve);
    const incoming = await arrived.promise;
    let receivedBytes = 0;
    let aheadBytes = 0;
    for await (const chunk of incoming as AsyncIterable<Buffer>) {
      receivedBytes += chunk.length;
      aheadBytes = Math.max(aheadBytes, chunk.length);
      for (let turn = 0; turn < 5; turn++) await setImmediate();
    }
    expect(receivedBytes).toBe(8_000_000);
    expect(aheadBytes).toBeLessThan(256 * 1024);
  });

  it('is closed if more and more requests arrive', async () => {
    let puts = 0;
    const socket = await send(get.repeat(1000) + put(1), () => (puts += 1));
    await new Promise((resolve) => socket.resume().once('close', resolve));
    expect(socket.bytesRead).toBeLessThan(17 * 300_000);
    expect(puts).toBe(0);
  });
});
