import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { quietLogger } from '../base/testing/quiet_logger.ts';
import { serveS3, type S3Server } from './server.ts';
import { alice, aliceOwner, openHarness, signedHeaders } from './testing/harness.ts';

const slowClients = 2000;
/** Connections that are opened at the same time, so that the queue of the listener is never full. */
const opening = 100;

let server: S3Server;
const sockets: Socket[] = [];
let trickle: NodeJS.Timeout | undefined;

beforeAll(async () => {
  const s3 = await openHarness();
  await s3.backend.addBucket('b', { owner: aliceOwner, public: true });
  await s3.send({ method: 'PUT', target: '/b/k', body: 'hello' });
  const { app } = s3;
  server = await serveS3({ app, host: '127.0.0.1', port: 0, logger: quietLogger });
});

afterAll(async () => {
  clearInterval(trickle);
  for (const socket of sockets) socket.destroy();
  await server.close(0);
});

/** Opens a connection, sends the beginning of a request, and then leaves it to `trickle`. */
async function openSlowly(beginning: string): Promise<void> {
  const socket = connect({ port: server.port, host: '127.0.0.1' });
  socket.on('error', () => undefined);
  socket.resume();
  sockets.push(socket);
  await once(socket, 'connect');
  await new Promise<void>((resolve) => socket.write(beginning, () => resolve()));
}

async function statusOf(request: { readonly method: string; readonly signed: boolean }): Promise<number> {
  const { method, signed } = request;
  const host = `127.0.0.1:${server.port}`;
  const body = method === 'PUT' ? 'again' : '';
  const headers = signedHeaders({ method, target: '/b/k', body, host, as: signed ? alice : null });
  const { host: _, 'content-length': __, ...others } = headers;
  const answer = await fetch(`http://${host}/b/k`, {
    method,
    headers: others,
    ...(body === '' ? {} : { body }),
    signal: AbortSignal.timeout(120_000),
  });
  await answer.arrayBuffer();
  return answer.status;
}

describe('clients that send a byte a second', () => {
  it.each([
    ['in the headers', 'GET /b/k HTTP/1.1\r\nHost: x\r\nX-Slow: '],
    ['in an upload', 'PUT /b/slow HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n'],
    [
      'in a form, whose signature comes with the body',
      'POST /b HTTP/1.1\r\nHost: x\r\nContent-Type: multipart/form-data; boundary=x\r\nContent-Length: 100000\r\n\r\n--x',
    ],
  ])(
    'keep nobody else out: %s',
    async (_, beginning) => {
      for (let opened = 0; opened < slowClients; opened += opening) {
        await Promise.all(Array.from({ length: opening }, () => openSlowly(beginning)));
      }
      clearInterval(trickle);
      trickle = setInterval(() => {
        for (const socket of sockets) if (socket.writable) socket.write('a');
      }, 1000);
      expect(await statusOf({ method: 'GET', signed: true })).toBe(200);
      expect(await statusOf({ method: 'PUT', signed: true })).toBe(200);
      expect(await statusOf({ method: 'GET', signed: false })).toBe(200);
      for (const socket of sockets.splice(0)) socket.destroy();
    },
    300_000,
  );
});
