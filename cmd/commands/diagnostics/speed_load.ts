import { randomBytes } from 'node:crypto';
import { RequestError } from '../../../s3/client/errors.ts';
import { countLatency, percentileMs, type LatencyHistogram } from '../../../base/latency_histogram.ts';
import type { BucketClient } from '../../../s3/client/bucket_client.ts';
import { TransferError } from '../../../control/export/errors.ts';

export interface LoadLimits {
  readonly sizeBytes: number;
  readonly concurrency: number;
  /** Time and number of requests after which a phase starts no further request. */
  readonly durationMs: number;
  readonly maxRequests: number;
}

export interface PhaseResult {
  readonly requests: number;
  readonly bytes: number;
  readonly seconds: number;
  readonly requests_per_s: number;
  readonly bytes_per_s: number;
  readonly p50_ms: number;
  readonly p99_ms: number;
}

interface LoadOptions extends LoadLimits {
  /** Clients of the same bucket, one for each gateway. */
  readonly clients: readonly BucketClient[];
  /** Lets the running requests finish, and starts no more. */
  readonly stop: AbortSignal;
}

/** One of the loops that send requests at the same time. */
interface Sender {
  readonly client: BucketClient;
  readonly content: Buffer;
}

/** Every so many bytes, an object has its number, so that a block of another object can't pass for its own. */
const stampEveryBytes = 4096;

export function keyOf(index: number): string {
  return `object-${index}`;
}

/** Writes objects and reads them back. Nothing is retried: a failure is a result of the test. */
export class SpeedLoad {
  readonly #options: LoadOptions;
  readonly #senders: readonly Sender[];
  #begunObjects = 0;

  constructor(options: LoadOptions) {
    const { clients, concurrency, sizeBytes } = options;
    const content = randomBytes(sizeBytes);
    this.#options = options;
    this.#senders = Array.from({ length: concurrency }, (_, at) => clients[at % clients.length]).flatMap(
      (client) => (client === undefined ? [] : { client, content: Buffer.from(content) }),
    );
  }

  /** Number of objects that may exist, also if their PUT has failed. */
  get begunObjects(): number {
    return this.#begunObjects;
  }

  /** @throws RequestError */
  put(): Promise<PhaseResult> {
    return this.#run(async ({ client, content }, index) => {
      this.#begunObjects = index + 1;
      await client.send({ method: 'PUT', key: keyOf(index), body: stamped(content, index) });
    });
  }

  /** @throws RequestError, or TransferError if an object isn't what was written */
  get(): Promise<PhaseResult> {
    return this.#run(async ({ client, content }, turn) => {
      const index = turn % this.#begunObjects;
      const call = { method: 'GET', key: keyOf(index) } as const;
      const expected = stamped(content, index);
      const wrong = (): Error =>
        new TransferError(`GET of ${call.key} returned other bytes than PUT had stored`);
      let offset = 0;
      try {
        for await (const chunk of (await client.open(call)) as AsyncIterable<Buffer>) {
          if (!chunk.equals(expected.subarray(offset, offset + chunk.length))) throw wrong();
          offset += chunk.length;
        }
      } catch (error) {
        if (error instanceof TransferError || error instanceof RequestError) throw error;
        throw client.noAnswer(call, error);
      }
      if (offset !== expected.length) throw wrong();
    });
  }

  /** Ends only when no request runs any more, even after a failure, so that none can overtake the cleanup. */
  async #run(request: (sender: Sender, turn: number) => Promise<void>): Promise<PhaseResult> {
    const { durationMs, maxRequests, sizeBytes, stop } = this.#options;
    const latency: LatencyHistogram = {};
    const failures: unknown[] = [];
    const startMs = performance.now();
    let requests = 0;
    const goesOn = (): boolean =>
      failures.length === 0 &&
      !stop.aborted &&
      requests < maxRequests &&
      (requests === 0 || performance.now() - startMs < durationMs);
    const loop = async (sender: Sender): Promise<void> => {
      while (goesOn()) {
        const sentMs = performance.now();
        await request(sender, requests++).catch((error: unknown) => failures.push(error));
        countLatency(latency, performance.now() - sentMs);
      }
    };
    await Promise.all(this.#senders.map(loop));
    if (failures.length > 0) throw failures[0];
    const seconds = (performance.now() - startMs) / 1000;
    return {
      requests,
      bytes: requests * sizeBytes,
      seconds: Number(seconds.toFixed(3)),
      requests_per_s: Number((requests / seconds).toFixed(1)),
      bytes_per_s: Math.round((requests * sizeBytes) / seconds),
      p50_ms: percentileMs(latency, 0.5),
      p99_ms: percentileMs(latency, 0.99),
    };
  }
}

function stamped(content: Buffer, index: number): Buffer {
  for (let at = 0; at + 4 <= content.length; at += stampEveryBytes) content.writeUInt32BE(index, at);
  return content;
}
