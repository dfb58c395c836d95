import { randomBytes } from 'node:crypto';
import type { HostPort } from '../../../base/http/address.ts';
import { given } from '../../../base/given.ts';
import { connectMs, idHeader, RefusedError, type Link, type Publish } from './broker.ts';

const noMatchingSubscribers = 0x10;

interface MqttOptions {
  readonly server: HostPort;
  readonly isTls: boolean;
  readonly topic: string;
}

/**
 * Connects to an MQTT broker. Only version 5 with QoS 1 tells whether an event was kept: older versions acknowledge what
 * they refuse, and with QoS 2, brokers acknowledge before they look for subscribers.
 */
export async function connectMqtt(options: MqttOptions, { login, signal, lost }: Link): Promise<Publish> {
  const { connect, ErrorWithReasonCode } = await import('mqtt');
  signal.throwIfAborted();
  const client = connect({
    ...options.server,
    ...login.tls,
    ...given({ username: login.username, password: login.password }),
    protocol: options.isTls ? 'mqtts' : 'mqtt',
    protocolVersion: 5,
    clientId: `s3d${randomBytes(10).toString('hex')}`,
    clean: true,
    reconnectPeriod: 0,
    connectTimeout: connectMs,
    // Otherwise the library fills a table of 65,536 buffers.
    writeCache: false,
  });
  signal.addEventListener('abort', () => {
    client.end(true);
    client.stream.destroy();
  });
  client.on('error', lost);
  client.stream.on('error', lost);
  client.on('disconnect', ({ reasonCode }) =>
    lost(new Error(`the broker disconnected with code ${reasonCode}`)),
  );
  client.on('close', () => lost(new Error('the broker closed the connection')));
  // The library takes this answer for a success, but the broker has dropped the message.
  const dropped = new Set<number | undefined>();
  client.on('packetreceive', (packet) => {
    if (packet.cmd === 'puback' && packet.reasonCode === noMatchingSubscribers) dropped.add(packet.messageId);
  });
  await new Promise((resolve) => client.once('connect', resolve));

  return async ({ id, body }) => {
    const properties = { contentType: 'application/json', userProperties: { [idHeader]: id } };
    const sent = await client
      .publishAsync(options.topic, body, { qos: 1, properties })
      .catch((error: unknown) => {
        throw error instanceof ErrorWithReasonCode ? new RefusedError(error.message) : error;
      });
    if (sent === undefined) throw new Error('the library has lost track of the message');
    if (dropped.delete(sent.messageId)) throw new RefusedError('nobody has subscribed to the topic');
  };
}
