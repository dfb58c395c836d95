import { makeRoom } from '../../../base/make_room.ts';
import { ContentDamagedError, type ContentCheck, type ContentId } from '../../data_store.ts';
import type { RepairerOptions } from '../transfer/placing.ts';
import { healContent } from './heal_content.ts';

const maxQueued = 1000;
/** Time for which content is left alone after an attempt that replaced nothing. */
const backoffMs = 60_000;

/**
 * Heals content that reads of this gateway found wrong, one at a time. The queue is only in memory, because checking
 * content can need a client's key, which must not be stored. If a job is dropped, the next read that fails adds it again.
 */
export class Healer {
  readonly #tools: RepairerOptions;
  readonly #closing = new AbortController();
  readonly #queued = new Set<string>();
  readonly #retryAtMs = new Map<string, number>();
  #last: Promise<void> = Promise.resolve();

  constructor(tools: RepairerOptions) {
    this.#tools = tools;
  }

  add(contentId: ContentId, isRight: ContentCheck, onRight?: () => Promise<void>): void {
    const { clock } = this.#tools;
    const name = Buffer.from(contentId).toString('hex');
    if (this.#queued.has(name) || this.#queued.size >= maxQueued) return;
    if (clock.monotonicMs() < (this.#retryAtMs.get(name) ?? 0)) return;
    this.#queued.add(name);
    this.#last = this.#last.then(async () => {
      const replaced = await this.#heal(contentId, isRight);
      this.#queued.delete(name);
      if ((replaced ?? 0) === 0) {
        makeRoom(this.#retryAtMs, maxQueued);
        this.#retryAtMs.set(name, clock.monotonicMs() + backoffMs);
      }
      if (replaced !== undefined) await onRight?.();
    });
  }

  /** Aborts the running job and drops the others. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#last;
  }

  /** Logs the outcome, and returns how many shards were replaced. Undefined if the content may still be wrong. */
  async #heal(contentId: ContentId, isRight: ContentCheck): Promise<number | undefined> {
    const { logger } = this.#tools;
    const { signal } = this.#closing;
    const fields = { contentId: Buffer.from(contentId).toString('hex') };
    try {
      signal.throwIfAborted();
      const shards = await healContent(this.#tools, { contentId, isRight, signal });
      if (shards === undefined) return undefined;
      logger.warn(
        { ...fields, shards },
        shards.length > 0
          ? 'wrong shards were replaced; check the memory and disks of their nodes'
          : 'all shards that could be read are right now; nothing was replaced',
      );
      return shards.length;
    } catch (error) {
      if (signal.aborted) return undefined;
      logger.error(
        { ...fields, err: error },
        error instanceof ContentDamagedError
          ? 'wrong content cannot be repaired from its parity; upload the object again'
          : 'could not repair wrong content; a later read of it starts another attempt',
      );
      return undefined;
    }
  }
}
