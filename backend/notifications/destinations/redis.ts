import { given } from '../../../base/given.ts';
import type { HostPort } from '../../../base/http/address.ts';
import { removesKey } from '../minio_event.ts';
import { connectMs, tlsOptions, type BrokerEvent, type Link, type Publish } from './broker.ts';

interface RedisOptions {
  readonly server: HostPort;
  readonly isTls: boolean;
  readonly database: number;
  readonly key: string;
  readonly format: 'stream' | 'access' | 'namespace';
}

/** Connects to Redis or Valkey. An event is confirmed by the answer to its command. */
export async function connectRedis(options: RedisOptions, { login, signal, lost }: Link): Promise<Publish> {
  const { createClient } = await import('@redis/client');
  signal.throwIfAborted();
  const { server, database } = options;
  const socket = { ...server, connectTimeout: connectMs, reconnectStrategy: false, signal } as const;
  const client = createClient({
    socket: options.isTls ? { ...socket, ...tlsOptions(server, login), tls: true } : socket,
    ...given({ username: login.username, password: login.password }),
    database,
    RESP: 2,
    disableOfflineQueue: true,
    disableClientInfo: true,
    // With these notifications, the server could send the client to another address.
    maintNotifications: 'disabled',
  });
  client.on('error', lost);
  signal.addEventListener('abort', () => {
    if (client.isOpen) client.destroy();
  });
  await client.connect();
  // Any error ends the connection: after a failover, the same name may lead to a server that takes writes.
  return async (event) => {
    await client.sendCommand(commandFor(event, options));
  };
}

function commandFor({ id, body, message }: BrokerEvent, { key, format }: RedisOptions): string[] {
  const { Key, Records } = message;
  switch (format) {
    case 'stream':
      return ['XADD', key, '*', 'id', id, 'key', Key, 'event', body];
    case 'access':
      return ['RPUSH', key, JSON.stringify([{ Event: Records, EventTime: Records[0].eventTime }])];
    case 'namespace':
      return removesKey(message) ? ['HDEL', key, Key] : ['HSET', key, Key, JSON.stringify({ Records })];
  }
}
