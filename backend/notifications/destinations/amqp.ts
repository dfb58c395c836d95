import type { Message } from 'amqplib';
import type { HostPort } from '../../../base/http/address.ts';
import { connectMs, RefusedError, type Link, type Publish } from './broker.ts';

interface AmqpOptions {
  readonly server: HostPort;
  readonly isTls: boolean;
  readonly vhost: string;
  readonly exchange: string;
  readonly routingKey: string;
}

/** Connects to a broker of AMQP 0-9-1. An event is confirmed when the broker has put it into at least one queue. */
export async function connectAmqp(options: AmqpOptions, { login, signal, lost }: Link): Promise<Publish> {
  const { connect, credentials } = await import('amqplib');
  signal.throwIfAborted();
  const { server, isTls, exchange, routingKey } = options;
  const { username, password = '' } = login;
  // The library passes these on to Node.js.
  const socket = { ...login.tls, signal };
  const connection = await connect(
    {
      protocol: isTls ? 'amqps' : 'amqp',
      hostname: server.host,
      port: server.port,
      vhost: encodeURIComponent(options.vhost),
    },
    {
      ...socket,
      // Without a user name, the client's certificate is the login.
      credentials: username === undefined ? credentials.external() : credentials.plain(username, password),
      clientProperties: { connection_name: 's3d' },
      timeout: connectMs,
      noDelay: true,
    },
  );
  connection.on('error', lost);
  connection.on('close', (error?: Error) => lost(error ?? new Error('the broker closed the connection')));
  const channel = await connection.createConfirmChannel();
  channel.on('error', lost);
  // The broker also confirms a message that no queue took, but returns it first.
  const returned = new Set<unknown>();
  channel.on('return', ({ properties }: Message) => returned.add(properties.messageId));

  return ({ id, body, message }) =>
    new Promise((resolve, reject) => {
      const properties = {
        mandatory: true,
        persistent: true,
        contentType: 'application/json',
        messageId: id,
        headers: { 'minio-bucket': message.Records[0].s3.bucket.name, 'minio-event': message.EventName },
      };
      channel.publish(exchange, routingKey, Buffer.from(body), properties, (error: Error | null) => {
        if (returned.delete(id))
          reject(new RefusedError('no queue is bound to the exchange with this routing key'));
        else if (error === null) resolve();
        // If the channel has closed, its event has the reason, and comes first this way.
        else setImmediate(() => reject(new RefusedError(error.message)));
      });
    });
}
