/** Makes the destinations of events from their tables in the config. */
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import type { Destination } from '../../backend/notifications/destination.ts';
import { connectAmqp } from '../../backend/notifications/destinations/amqp.ts';
import {
  BrokerDestination,
  type Link,
  type Login,
  type Publish,
} from '../../backend/notifications/destinations/broker.ts';
import { connectKafka } from '../../backend/notifications/destinations/kafka.ts';
import { connectMqtt } from '../../backend/notifications/destinations/mqtt.ts';
import { NatsDestination } from '../../backend/notifications/destinations/nats.ts';
import { connectPostgresql } from '../../backend/notifications/destinations/postgresql.ts';
import { connectRedis } from '../../backend/notifications/destinations/redis.ts';
import { webhookDestination } from '../../backend/notifications/destinations/webhook.ts';
import { readPemFile, readTextFile } from '../../base/files/text_file.ts';
import { given } from '../../base/given.ts';
import type { HostPort } from '../../base/http/address.ts';
import {
  parseBrokerUrl,
  usesTls,
  type BrokerConfig,
  type DestinationConfig,
} from '../config/notifications.ts';

/** @param basePath the folder that relative paths belong to */
export function openDestination(config: DestinationConfig, basePath: string): Destination {
  if (config.type === 'webhook') return webhookDestination(config, basePath);
  if (config.type === 'nats') return new NatsDestination(config);
  return new BrokerDestination({
    name: config.name,
    type: config.type,
    readLogin: () => readLogin(config, basePath),
    connect: (link) => connect(config, link),
  });
}

function connect(config: BrokerConfig, link: Link): Promise<Publish> {
  const isTls = usesTls(config);
  if (config.type === 'kafka')
    return connectKafka({ ...config, servers: config.servers.map(serverOf), isTls }, link);
  const place = { server: serverOf(config.url), isTls };
  switch (config.type) {
    case 'amqp':
      return connectAmqp({ ...config, ...place, routingKey: config.routing_key }, link);
    case 'mqtt':
      return connectMqtt({ ...config, ...place }, link);
    case 'redis':
      return connectRedis({ ...config, ...place }, link);
    case 'postgresql':
      return connectPostgresql({ ...config, ...place }, link);
  }
}

function serverOf(url: string): HostPort {
  const parsed = parseBrokerUrl(url);
  assert(parsed !== undefined, 'the schema has checked the address');
  return parsed.server;
}

async function readLogin(config: BrokerConfig, basePath: string): Promise<Login> {
  const pem = async (key: 'ca' | 'client_cert' | 'client_key'): Promise<string | undefined> => {
    const file = config[`${key}_file`];
    const text = file === undefined ? config[key] : await readPemFile(resolve(basePath, file));
    // With an empty text, Node.js would trust its usual CAs.
    if (text?.includes('-----BEGIN ') === false) throw new Error(`${key}_file is not in PEM format`);
    return text;
  };
  const { username, password_file: file } = config;
  const password =
    file === undefined
      ? config.password
      : (await readTextFile(resolve(basePath, file))).replace(/\r?\n$/, '');
  const tls = given({ ca: await pem('ca'), cert: await pem('client_cert'), key: await pem('client_key') });
  return { username, password, tls };
}
