import { UnavailableError } from '../../../s3db/errors.ts';
import { BackendError } from '../../errors.ts';
import { CommitUnknownError } from '../commit.ts';
import type { EngineContext } from '../context.ts';

const maxGroup = 32;
const maxWaitMs = 30_000;
const longestPauseMs = 50;

/**
 * Commits the first writes of a group in one batch, at least one, and returns their results.
 * @throws CommitUnknownError; after any other error nothing was applied
 */
type CommitGroup<Write, Result> = (group: readonly [Write, ...Write[]]) => Promise<readonly Result[]>;

interface Waiting<Write, Result> extends PromiseWithResolvers<Result> {
  readonly write: Write;
  readonly sinceMs: number;
  /** Whether the write was in a group that was refused. Only a batch of its own shows whether it was the reason. */
  isAlone: boolean;
}

/** Group commit for keys with several writers. A key has a queue only while it has writes in progress. */
export class WriteQueues<Write, Result> {
  readonly #ports: Pick<EngineContext, 'sleep' | 'randomBytes'>;
  readonly #commit: CommitGroup<Write, Result>;
  readonly #queues = new Map<string, Waiting<Write, Result>[]>();

  constructor(ports: Pick<EngineContext, 'sleep' | 'randomBytes'>, commit: CommitGroup<Write, Result>) {
    this.#ports = ports;
    this.#commit = commit;
  }

  has(name: string): boolean {
    return this.#queues.has(name);
  }

  /** @throws BackendError SlowDown if the write doesn't get its turn in time, and the errors of its commit */
  add(name: string, write: Write): Promise<Result> {
    const waiting = { ...Promise.withResolvers<Result>(), write, sinceMs: performance.now(), isAlone: false };
    const queue = this.#queues.get(name);
    if (queue === undefined) void this.#drain(name, [waiting]);
    else queue.push(waiting);
    return waiting.promise;
  }

  async #drain(name: string, queue: Waiting<Write, Result>[]): Promise<void> {
    this.#queues.set(name, queue);
    for (let [first] = queue; first !== undefined; [first] = queue) {
      const startMs = performance.now();
      if (startMs - first.sinceMs > maxWaitMs) {
        queue
          .shift()
          ?.reject(
            new BackendError(
              'SlowDown',
              `The write waited ${maxWaitMs / 1000} s for others of the same key.`,
            ),
          );
        continue;
      }
      await this.#commitNext(first, queue);
      // Without a pause, the writers of other gateways would always be overtaken.
      const [random = 0] = this.#ports.randomBytes(1);
      const pauseMs = (Math.min(performance.now() - startMs, longestPauseMs) * random) / 256;
      if (queue.length > 0) await this.#ports.sleep(pauseMs);
    }
    this.#queues.delete(name);
  }

  async #commitNext(first: Waiting<Write, Result>, queue: Waiting<Write, Result>[]): Promise<void> {
    const others = first.isAlone ? [] : queue.slice(1, maxGroup);
    try {
      const results = await this.#commit([first.write, ...others.map(({ write }) => write)]);
      for (const result of results) queue.shift()?.resolve(result);
    } catch (error) {
      if (others.length === 0 || error instanceof CommitUnknownError || error instanceof UnavailableError) {
        for (const { reject } of queue.splice(0, 1 + others.length)) reject(error);
      } else {
        for (const waiting of [first, ...others]) waiting.isAlone = true;
      }
    }
  }
}
