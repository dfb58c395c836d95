import { slicesOf } from '../../../base/async/in_slices.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import {
  maxBatchShards,
  type BackgroundStorage,
  type NewShard,
  type ShardStat,
  type WantedShard,
  type WholeShard,
} from '../../../shards/shard_storage.ts';
import type { ShardNode, Timing } from '../ports.ts';
import { abortReason } from '../waiting.ts';

/**
 * A call gets `stallMs` more for each so many shards or bytes. A node at its lowest rate does this much in half a second,
 * so the call ends in time even if twenty others share that rate.
 */
const perStall = { shards: 32, bytes: 4 * 1024 * 1024 };

export interface ShardOnNode extends WantedShard {
  readonly node: ShardNode;
}

interface NodeBatchesOptions {
  readonly clock: Clock;
  readonly timing: Timing;
  /** Waits until this number of further bytes may be read. */
  readonly pace: (bytes: number) => Promise<void>;
  readonly signal: AbortSignal;
}

/** Each shard with the answer of its node, or with the error of the call. */
type Answers<S, A> = (readonly [S, PromiseSettledResult<A | undefined>])[];

/** Asks each node about all its shards in one call. The methods reject only when the signal aborts. */
export class NodeBatches {
  readonly #options: NodeBatchesOptions;

  constructor(options: NodeBatchesOptions) {
    this.#options = options;
  }

  stat<S extends ShardOnNode>(shards: readonly S[]): Promise<Answers<S, ShardStat>> {
    return this.#callAll(shards, {
      call: (storage, some) => storage.statMany(some),
      limitMs: (some) => this.#options.timing.callMs * (1 + some.length / maxBatchShards),
    });
  }

  async get<S extends ShardOnNode>(shards: readonly S[]): Promise<Answers<S, WholeShard>> {
    if (shards.length > 0) await this.#options.pace(bytesOf(shards));
    return this.#callAll(shards, {
      call: (storage, some, signal) => storage.getMany(some, signal),
      limitMs: (some) => this.#pacedMs(some),
    });
  }

  put<S extends ShardOnNode & NewShard>(shards: readonly S[]): Promise<Answers<S, never>> {
    return this.#callAll<S, never>(shards, {
      call: (storage, some, signal) => storage.putMany(some, signal).then(() => []),
      limitMs: (some) => this.#pacedMs(some),
    });
  }

  #pacedMs(shards: readonly ShardOnNode[]): number {
    const stalls = 1 + shards.length / perStall.shards + bytesOf(shards) / perStall.bytes;
    return stalls * this.#options.timing.stallMs;
  }

  async #callAll<S extends ShardOnNode, A>(
    shards: readonly S[],
    how: {
      readonly call: (
        storage: BackgroundStorage,
        shards: readonly S[],
        signal: AbortSignal,
      ) => Promise<readonly (A | undefined)[]>;
      readonly limitMs: (shards: readonly S[]) => number;
    },
  ): Promise<Answers<S, A>> {
    this.#options.signal.throwIfAborted();
    const byNode = Map.groupBy(shards, ({ node }) => node);
    const calls = [...byNode].flatMap(([node, all]) =>
      [...slicesOf(all, maxBatchShards)].map(async (some): Promise<Answers<S, A>> => {
        try {
          const limit = { node, ms: how.limitMs(some) };
          const values = await this.#watched(limit, (signal) =>
            how.call(node.storage.background, some, signal),
          );
          return some.map((shard, at) => [shard, { status: 'fulfilled', value: values[at] }]);
        } catch (reason) {
          return some.map((shard) => [shard, { status: 'rejected', reason }]);
        }
      }),
    );
    const answers = (await Promise.all(calls)).flat();
    this.#options.signal.throwIfAborted();
    return answers;
  }

  /** Gives the call up when its time is over, its node is down, or the work is aborted. */
  async #watched<T>(
    { node, ms }: { readonly node: ShardNode; readonly ms: number },
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock, timing, signal } = this.#options;
    const endMs = clock.monotonicMs() + ms;
    const calling = new AbortController();
    const givenUp = Promise.withResolvers<never>();
    const giveUp = (reason: Error): void => {
      givenUp.reject(reason);
      calling.abort(reason);
    };
    const watch = (): void => {
      if (signal.aborted) giveUp(abortReason(signal));
      else if (node.state() === 'down' || clock.monotonicMs() >= endMs) {
        giveUp(new UnavailableError(`node ${node.id} does not answer`));
      } else stop = clock.after(timing.pollMs, watch);
    };
    let stop = clock.after(timing.pollMs, watch);
    try {
      return await Promise.race([call(calling.signal), givenUp.promise]);
    } finally {
      stop();
    }
  }
}

function bytesOf(shards: readonly ShardOnNode[]): number {
  return shards.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}
