import { randomInt } from 'node:crypto';
import type { HostPort } from '../../../base/http/address.ts';
import { connectMs, idHeader, type Link, type Publish } from './broker.ts';

const mechanisms = {
  plain: 'PLAIN',
  'scram-sha-256': 'SCRAM-SHA-256',
  'scram-sha-512': 'SCRAM-SHA-512',
} as const;

interface KafkaOptions {
  readonly servers: readonly HostPort[];
  readonly isTls: boolean;
  readonly topic: string;
  readonly sasl: keyof typeof mechanisms;
}

/** Connects to Kafka. An event is confirmed when all in-sync replicas of its partition have it. */
export async function connectKafka(options: KafkaOptions, { login, signal, lost }: Link): Promise<Publish> {
  const { Producer, ProduceAcks, compatibilityPartitioner, stringSerializers } =
    await import('@platformatic/kafka');
  signal.throwIfAborted();
  const { username, password = '' } = login;
  // The library tries the servers in order. If the first never answers, that would use up the time of every delivery.
  const { servers } = options;
  const first = randomInt(servers.length);
  const producer = new Producer({
    clientId: 's3d',
    bootstrapBrokers: [...servers.slice(first), ...servers.slice(0, first)],
    ...(options.isTls && { tls: login.tls }),
    ...(username !== undefined && { sasl: { mechanism: mechanisms[options.sasl], username, password } }),
    connectTimeout: connectMs,
    retries: 0,
    serializers: stringSerializers,
    // Kafka's own clients choose the same partition for a key.
    partitioner: compatibilityPartitioner,
  });
  signal.addEventListener('abort', () => void producer.close(true).catch(lost));
  return async ({ id, body, message }) => {
    await producer.send({
      messages: [{ topic: options.topic, key: message.Key, value: body, headers: { [idHeader]: id } }],
      acks: ProduceAcks.ALL,
      // The broker's own setting decides whether it creates the topic.
      autocreateTopics: true,
      repeatOnStaleMetadata: false,
    });
  };
}
