import type { ConfirmChannel, Message } from 'amqplib';
import { Slots } from '../../../base/async/slots.ts';
import type { HostPort } from '../../../base/http/address.ts';
import { UndeliverableError } from '../destination.ts';
import { connectMs, RefusedError, type Link, type Publish } from './broker.ts';

const maxTrialChannels = 8;
/** AMQP has no code of its own for this. These are RabbitMQ's words. */
const tooLarge = /PRECONDITION.FAILED - message size/i;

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
  const { server, isTls } = options;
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
  const publish = publisherOn(channel, options);

  // The broker closes the channel of a message that is too large, and then confirms no other on it. So an event that is
  // larger than all that it has taken gets a channel of its own.
  let largestBytes = 0;
  const trials = new Slots(maxTrialChannels);
  const publishAlone: Publish = async (event) => {
    const own = await connection.createConfirmChannel();
    let closedBy: Error | undefined;
    own.on('error', (error: Error) => (closedBy = error));
    try {
      await publisherOn(own, options)(event);
    } catch (error) {
      if (closedBy === undefined) throw error;
      throw tooLarge.test(closedBy.message) ? new UndeliverableError(closedBy.message) : closedBy;
    } finally {
      if (closedBy === undefined) await own.close();
    }
  };
  return async (event) => {
    const bytes = Buffer.byteLength(event.body);
    const trial = async (): Promise<boolean> => {
      if (bytes <= largestBytes) return false;
      await publishAlone(event);
      largestBytes = Math.max(largestBytes, bytes);
      return true;
    };
    const isSent = bytes > largestBytes && (await trials.run(trial));
    if (!isSent) await publish(event);
  };
}

function publisherOn(channel: ConfirmChannel, { exchange, routingKey }: AmqpOptions): Publish {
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
