import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { webhookDestination } from './webhook.ts';

it('a webhook with https does not get the Authorization header if it offers no TLS', async () => {
  let received = '';
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => {
      received += chunk.toString('latin1');
      socket.write('HTTP/1.1 204 No Content\r\n\r\n');
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const url = `https://127.0.0.1:${port}/`;
  const destination = webhookDestination({ name: 'hook', url, authorization: 'Bearer s3cret' });
  const signal = AbortSignal.timeout(30_000);
  await expect(destination.deliver({ id: '1', body: '{}' }, signal)).rejects.toThrow();
  await destination.close();
  server.close();
  expect(received).not.toBe('');
  expect(received).not.toContain('s3cret');
});
