import { once } from 'node:events';
import { Agent, createServer, request, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';

/** Starts a proxy that shows each request to the source, and passes it on unchanged. */
export async function watchPath(
  sourceUrl: string,
  onRequest: (request: IncomingMessage) => void,
): Promise<Disposable & { readonly url: string }> {
  const agent = new Agent({ keepAlive: true, timeout: 2000 });
  const server = createServer({ keepAliveTimeout: 60_000 }, (incoming, outgoing) => {
    onRequest(incoming);
    const { method, url: path, headers } = incoming;
    const forwarded = request(sourceUrl, { method, path, headers, agent }, (answer) => {
      answer
        .on('error', () => outgoing.destroy())
        .pipe(outgoing.writeHead(answer.statusCode!, answer.rawHeaders));
    });
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
    outgoing.on('close', () => {
      if (!outgoing.writableFinished) forwarded.destroy();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]() {
      server.close().closeAllConnections();
      agent.destroy();
    },
  };
}
