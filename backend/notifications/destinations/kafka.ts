import { randomInt } from 'node:crypto';
import type { produceV11 } from '@platformatic/kafka';
import type { HostPort } from '../../../base/http/address.ts';
import { connectMs, idHeader, type Link, type Publish } from './broker.ts';
import { KafkaBatches } from './kafka_batches.ts';

const mechanisms = {
  plain: 'PLAIN',
  'scram-sha-256': 'SCRAM-SHA-256',
  'scram-sha-512': 'SCRAM-SHA-512',
} as const;
/** Error codes MESSAGE_TOO_LARGE and RECORD_LIST_TOO_LARGE. */
const codesOfSize: ReadonlySet<number> = new Set([10, 18]);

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
  });
  signal.addEventListener('abort', () => void producer.close(true).catch(lost));
  const { topic } = options;
  // The broker's own setting decides whether it creates the topic.
  const autocreateTopics = true;
  const batches = new KafkaBatches({
    readPartitioner: async () => {
      const { topics } = await producer.metadata({ topics: [topic], autocreateTopics });
      const count = topics.get(topic)?.partitionsCount ?? 0;
      if (count === 0) throw new Error(`the topic ${topic} has no partitions`);
      // Kafka's own clients choose the same partition for a key.
      return ({ message }) => compatibilityPartitioner({ topic }, Buffer.from(message.Key)) % count;
    },
    send: (records) => {
      const messages = records.map(({ partition, event: { id, body, message } }) => ({
        ...{ topic, partition, key: message.Key, value: body },
        headers: { [idHeader]: id },
      }));
      return producer
        .send({ messages, acks: ProduceAcks.ALL, autocreateTopics, repeatOnStaleMetadata: false })
        .then(() => [], tooLargeIn);
    },
  });
  return (event) => batches.publish(event);
}

/**
 * Returns the partitions that have refused their part of a request for its size. All others have then confirmed theirs.
 * @throws the error if it has any other reason
 */
function tooLargeIn(error: unknown): number[] {
  if (!(error instanceof AggregateError) || error.errors.length === 0) throw error;
  const { response } = error as { response?: Partial<produceV11.ProduceResponse> };
  if (response === undefined) return error.errors.flatMap(tooLargeIn);
  const failed = (response.responses ?? [])
    .flatMap(({ partitionResponses }) => partitionResponses)
    .filter(({ errorCode }) => errorCode !== 0);
  if (failed.length === 0 || failed.some(({ errorCode }) => !codesOfSize.has(errorCode))) throw error;
  return failed.map(({ index }) => index);
}
