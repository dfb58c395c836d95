import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { ClientEndpoint } from '../../s3db/client/client_endpoint.ts';
import { certificateName } from '../../transport/peer_name.ts';
import { listenTransport } from '../../transport/server.ts';
import { TestAuthority } from '../../transport/testing/certificates.ts';
import type { ProcessContext } from './context.ts';
import { dial } from './dial.ts';
import { trustedAuthority } from './trusted_authority.ts';

const clusterId = '0123456789abcdef';
const secret = Buffer.alloc(32, 1);
const host = '127.0.0.1';

/** Returns a context whose CA changes to that of `next` when `reload` is called. */
function contextWith(
  first: TestAuthority,
  next: TestAuthority,
): { context: ProcessContext; reload: () => Promise<void> } {
  const reloads: (() => Promise<void>)[] = [];
  let { ca } = first;
  const context = {
    config: { host },
    roles: { nodes: [] },
    identity: { clusterId, secret, certificate: () => Promise.resolve({ ca }) },
    logger: quietLogger,
    onReload: (_name: string, reload: () => Promise<void>) => void reloads.push(reload),
  } as unknown as ProcessContext;
  return {
    context,
    reload: async () => {
      ({ ca } = next);
      for (const reload of reloads) await reload();
    },
  };
}

test('connections to other processes use the CA that SIGHUP has read', async () => {
  const authority = new TestAuthority('new CA');
  const server = await listenTransport({
    ...{ driver: 'http2', host, port: 0, self: 'node-1', clusterId, secret, logger: quietLogger },
    tls: authority.issue(certificateName('node-1', clusterId)),
    handlers: [],
  });
  onTestFinished(() => server.close());
  const { context, reload } = contextWith(new TestAuthority('old CA'), authority);
  const peer = dial(context, {
    ...{ driver: 'http2', host, port: server.port, peer: 'node-1', onState: () => undefined },
    authority: await trustedAuthority(context, 'nodes'),
  });
  onTestFinished(() => peer.close());
  await expect(peer.connected(500)).rejects.toThrow();
  await reload();
  await peer.connected(10_000);
});

test('requests for the status of databases use it, too', async () => {
  const authority = new TestAuthority('new CA');
  const { cert, key } = authority.issue('localhost');
  const server = createServer({ cert, key }, (_, response) => void response.end('{}'));
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => void server.close());
  const { context, reload } = contextWith(new TestAuthority('old CA'), authority);
  const trusted = await trustedAuthority(context, 'databases');
  const endpoint = new ClientEndpoint({
    endpoint: { host, port: (server.address() as AddressInfo).port, servername: 'localhost' },
    ...{ ca: () => trusted.ca, region: 'r', accessKeyId: 'a', secretAccessKey: 's', connections: 1 },
  });
  onTestFinished(() => endpoint.close());
  const status = async (): Promise<number> => {
    const call = { method: 'GET', path: '/status', headers: {} } as const;
    return (await endpoint.send(call, AbortSignal.timeout(10_000))).status;
  };
  await expect(status()).rejects.toThrow();
  await reload();
  expect(await status()).toBe(200);
});
