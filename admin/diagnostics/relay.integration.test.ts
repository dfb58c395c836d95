import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { chooseGateways } from './relay.ts';

/** Asks another gateway that speaks plain HTTP. */
async function askPeer(listener: RequestListener, own: { hasTls: boolean }): Promise<string[]> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const adminUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const options = {
    history: { reports: async () => ['own', 'other'].map((name) => ({ name, adminUrl })) },
    peerAuthorities: own.hasTls ? async () => [] : undefined,
  } as unknown as Parameters<typeof chooseGateways>[0];
  const incoming = {
    url: '/diagnostics/trace?gateway=other&bucket=b',
    headers: { cookie: 's3d_session_1=secret', 'x-csrf-token': 'token' },
  } as unknown as IncomingMessage;
  const { peers } = await chooseGateways(options, { incoming, gateway: 'other' });
  const lines = [];
  for (const peer of peers) for await (const line of peer.ask(new AbortController().signal)) lines.push(line);
  return lines;
}

test('a request is passed on with its query and its session', async () => {
  const echo: RequestListener = ({ url, headers }, response) => response.end(`${url}\n${headers.cookie}\n`);
  expect(await askPeer(echo, { hasTls: false })).toEqual([
    '/diagnostics/trace?bucket=b',
    's3d_session_0=secret',
  ]);
});

test('a listener with TLS never passes a session on without it', async () => {
  const listener = vi.fn<RequestListener>((_, response) => response.end());
  await expect(askPeer(listener, { hasTls: true })).rejects.toThrow('https:');
  expect(listener).not.toHaveBeenCalled();
});

test('a refusal closes the connection, although its body has no end', async () => {
  const closed = vi.fn();
  const answer = askPeer((_, response) => response.on('close', closed).writeHead(401).write('no'), {
    hasTls: false,
  });
  await expect(answer).rejects.toThrow('it answered with status 401');
  await expect.poll(() => closed).toHaveBeenCalled();
});
