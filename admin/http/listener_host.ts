import type { IncomingMessage } from 'node:http';
import { requestClient } from '../../base/http/request_client.ts';

/**
 * Returns whether the `Host` header of a request stands for the listener that received it: it has the listener's port,
 * or is one of the configured names. The name before the port isn't compared, because machines have names that they
 * don't know of. The port is enough to tell the admin listener from the S3 listener.
 * @param hosts names of the listener behind a proxy or another port, as HOST or HOST:PORT
 */
export function isListenersHost(request: IncomingMessage, hosts: readonly string[] = []): boolean {
  const host = request.headers.host?.toLowerCase() ?? '';
  if (hosts.some((name) => name.toLowerCase() === host)) return true;
  const isSecure = requestClient(request).scheme === 'https';
  const port = /:(\d+)$/.exec(host)?.[1] ?? (isSecure ? '443' : '80');
  return Number(port) === request.socket.localPort;
}
