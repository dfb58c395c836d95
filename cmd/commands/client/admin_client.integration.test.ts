import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { AdminClient } from './admin_client.ts';

async function clientOf(server: Server): Promise<AdminClient> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const key = { accessKeyId: 'AK', secretAccessKey: 'secret', source: 'f' };
  return new AdminClient({ ...key, urls, ca: undefined, region: 'r' });
}

test('requests are signed for the admin listener, and for S3 where a gateway is older', async () => {
  const services: string[] = [];
  let known = 's3d-admin';
  const server = createServer((request, response) => {
    const [, service = ''] = /\/([\w-]+)\/aws4_request/.exec(request.headers.authorization ?? '') ?? [];
    services.push(service);
    const isKnown = service === known;
    const message = `the service in the credential scope is wrong; expecting "${known}".`;
    response.writeHead(isKnown ? 200 : 401).end(JSON.stringify(isKnown ? { done: true } : { message }));
  });
  const client = await clientOf(server);
  expect(await client.call('POST /nodes', { body: { id: 1, host: 'h', port: 1 } })).toEqual({ done: true });
  known = 's3';
  expect(await client.call('POST /nodes', { body: { id: 1, host: 'h', port: 1 } })).toEqual({ done: true });
  known = 's3-of-the-future';
  await expect(client.call('GET /nodes')).rejects.toThrow('expecting "s3-of-the-future"');
  expect(services).toEqual(['s3d-admin', 's3d-admin', 's3', 's3d-admin']);
});

test('a gateway that ends within its answer counts as unreachable', async () => {
  const server = createServer((_, response) => response.write('{', () => response.destroy()));
  const client = await clientOf(server);
  await expect(client.call('GET /nodes')).rejects.toMatchObject({ kind: 'unreachable' });
});
