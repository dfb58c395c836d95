import { once } from 'node:events';
import type { AddressInfo, ListenOptions, Server } from 'node:net';

/** Makes a server listen, and resolves with its port. Rejects with the system's error, such as EADDRINUSE. */
export async function listenOn(server: Server, place: ListenOptions): Promise<number> {
  await once(server.listen(place), 'listening');
  return (server.address() as AddressInfo).port;
}
