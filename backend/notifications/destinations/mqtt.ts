import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { Slots } from '../../../base/async/slots.ts';
import type { HostPort } from '../../../base/http/address.ts';
import { given } from '../../../base/given.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { brokerInFlight, UndeliverableError } from '../destination.ts';
import { connectMs, idHeader, RefusedError, type Link, type Publish } from './broker.ts';
import { payloadFormatInvalid, pubackMender } from './mqtt_pubacks.ts';

const noMatchingSubscribers = 0x10;
/** The library checks the broker's Maximum Packet Size itself, and its error for that has no code. */
const tooLarge = 'exceeds the server Maximum Packet Size';
const maxClients = 8;

interface MqttOptions {
  readonly server: HostPort;
  readonly isTls: boolean;
  readonly topic: string;
}

interface Client {
  /** One for each message that the broker takes before it has acknowledged them: its Receive Maximum. */
  readonly slots: Slots;
  readonly publish: Publish;
}

/**
 * Connects to an MQTT broker. Only version 5 with QoS 1 tells whether an event was kept: older versions acknowledge what
 * they refuse, and with QoS 2, brokers acknowledge before they look for subscribers.
 *
 * Brokers allow a client few unacknowledged messages, Mosquitto 20. So a backlog opens further clients, and each key keeps
 * to one of them.
 */
export async function connectMqtt(options: MqttOptions, link: Link): Promise<Publish> {
  const first = await connectClient(options, link);
  const clients = [first];
  let mayGrow = true;
  const grow = async (): Promise<void> => {
    mayGrow = false;
    const refused = Promise.withResolvers<never>();
    const end = new AbortController();
    let lost: Link['lost'] = refused.reject;
    const own = {
      ...link,
      signal: AbortSignal.any([link.signal, end.signal]),
      lost: (error: unknown) => lost(error),
    };
    try {
      mayGrow = clients.push(await Promise.race([connectClient(options, own), refused.promise])) < maxClients;
      lost = link.lost;
    } catch (error) {
      // The broker may limit its connections. The clients that it has accepted go on.
      end.abort(error);
    }
  };
  return (event) => {
    const { slots, publish } = clients[crc32(event.message.Key) % clients.length] ?? first;
    if (slots.isFull && mayGrow) void grow();
    return slots.run(() => publish(event));
  };
}

async function connectClient(options: MqttOptions, { login, signal, lost }: Link): Promise<Client> {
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
  client.stream.prependListener('data', pubackMender());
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

  const publish: Publish = async ({ id, body }) => {
    signal.throwIfAborted();
    const properties = { contentType: 'application/json', userProperties: { [idHeader]: id } };
    const sent = await client
      .publishAsync(options.topic, body, { qos: 1, properties })
      .catch((error: unknown) => {
        const reason = messageOf(error);
        if (!(error instanceof ErrorWithReasonCode))
          throw reason.includes(tooLarge) ? new UndeliverableError(reason) : error;
        if (error.code !== payloadFormatInvalid) throw new RefusedError(reason);
        throw new UndeliverableError(
          'the message is too large for the broker, or has a format that it refuses',
        );
      });
    if (sent === undefined) throw new Error('the library has lost track of the message');
    if (dropped.delete(sent.messageId)) throw new RefusedError('nobody has subscribed to the topic');
  };
  return { slots: new Slots(client.serverProperties?.receiveMaximum ?? brokerInFlight), publish };
}
