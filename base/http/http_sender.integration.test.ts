import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { httpSender, type HttpAnswer } from './http_sender.ts';

/** Sends a request to a server that answers with these bytes and keeps its socket open. */
async function answeredWith(bytes: string): Promise<{ answer: HttpAnswer; socket: Socket }> {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const origin = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const send = httpSender({ idleMs: null, agent: false });
  const sending = send({ origin, method: 'GET', path: '/', headers: {}, body: undefined, signal: undefined });
  const [socket] = (await once(server, 'connection')) as [Socket];
  await once(socket, 'data');
  socket.write(bytes);
  return { answer: await sending, socket };
}

test('an answer without a length is whole when the server closes the connection', async () => {
  const { answer, socket } = await answeredWith('HTTP/1.1 200 OK\r\n\r\nall');
  socket.end();
  expect(await text(answer)).toBe('all');
});

test('an answer without a length fails when the connection is reset', async () => {
  const { answer, socket } = await answeredWith('HTTP/1.1 200 OK\r\n\r\nhalf');
  socket.resetAndDestroy();
  await expect(text(answer)).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('a server that switches protocols fails the request', async () => {
  const switching = 'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: other\r\n\r\n';
  await expect(answeredWith(switching)).rejects.toThrow('closed without an answer');
});
