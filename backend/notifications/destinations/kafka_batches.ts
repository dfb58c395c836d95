import { endOfTurn } from '../../../base/async/end_of_turn.ts';
import { UndeliverableError } from '../destination.ts';
import type { BrokerEvent } from './broker.ts';

/** The library sends no more on one connection. */
const maxRequests = 5;
/** Half of the size that Kafka allows a batch by default. */
const firstBatchBytes = 512 * 1024;

interface KafkaRecord {
  readonly event: BrokerEvent;
  readonly partition: number;
}

interface BatchPorts {
  /** Returns the function that chooses an event's partition. */
  readonly readPartitioner: () => Promise<(event: BrokerEvent) => number>;
  /** Sends one request. Returns the partitions that have refused their batch for its size; the others have confirmed. */
  readonly send: (records: readonly KafkaRecord[]) => Promise<readonly number[]>;
}

interface Waiting {
  readonly event: BrokerEvent;
  readonly bytes: number;
  readonly result: PromiseWithResolvers<undefined>;
}

/**
 * Joins events into requests, because a Kafka broker works on one request of a connection at a time. Its size limit is for
 * the batch of a partition, so only an event that is refused alone is too large. Others go again in smaller batches.
 */
export class KafkaBatches {
  readonly #ports: BatchPorts;
  #waiting: Waiting[] = [];
  #requests = 0;
  #isGathering = false;
  #batchBytes = firstBatchBytes;

  constructor(ports: BatchPorts) {
    this.#ports = ports;
  }

  /** @throws UndeliverableError */
  publish(event: BrokerEvent): Promise<void> {
    const result = Promise.withResolvers<undefined>();
    this.#waiting.push({ event, bytes: Buffer.byteLength(event.body), result });
    this.#flush();
    return result.promise;
  }

  #flush(): void {
    if (this.#isGathering || this.#waiting.length === 0 || this.#requests >= maxRequests) return;
    this.#requests += 1;
    void this.#request().finally(() => {
      this.#requests -= 1;
      this.#flush();
    });
  }

  async #request(): Promise<void> {
    let batches = new Map<number, Waiting[]>();
    try {
      batches = await this.#gather();
      this.#flush();
      const records = [...batches].flatMap(([partition, batch]) =>
        batch.map(({ event }) => ({ event, partition })),
      );
      const tooLarge = await this.#ports.send(records);
      for (const [partition, batch] of batches) {
        if (tooLarge.includes(partition)) this.#refused(batch);
        else for (const { result } of batch) result.resolve(undefined);
      }
    } catch (error) {
      // Any such error ends the connection.
      for (const { result } of [...batches.values(), this.#waiting.splice(0)].flat()) result.reject(error);
    }
  }

  /** Takes the events of the next request, by partition. */
  async #gather(): Promise<Map<number, Waiting[]>> {
    this.#isGathering = true;
    const partitionOf = await endOfTurn()
      .then(this.#ports.readPartitioner)
      .finally(() => (this.#isGathering = false));
    const batches = Map.groupBy(this.#waiting.splice(0), ({ event }) => partitionOf(event));
    for (const batch of batches.values()) {
      let sum = 0;
      const fitting = batch.filter(({ bytes }) => (sum += bytes) <= this.#batchBytes).length;
      this.#waiting.push(...batch.splice(Math.max(fitting, 1)));
    }
    return batches;
  }

  #refused(batch: readonly Waiting[]): void {
    const bytes = batch.reduce((sum, one) => sum + one.bytes, 0);
    if (batch.length === 1) {
      batch[0]?.result.reject(
        new UndeliverableError(`a message of ${bytes} bytes is too large for the topic`),
      );
      return;
    }
    this.#batchBytes = Math.min(this.#batchBytes, bytes / 2);
    this.#waiting = [...batch, ...this.#waiting];
  }
}
