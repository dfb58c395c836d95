import { ownText } from '../../base/files/text_file.ts';
import { sleep } from '../../base/time/clock.ts';
import type { Database, ReadOptions } from '../../s3db/database.ts';
import { OldStateError, UnavailableError } from '../../s3db/errors.ts';
import type { LockDatabase } from '../../s3db/locks/lock_store.ts';

/**
 * Says how a process may use its metadata. `unchecked`: it was not compared with the disks yet. `readOnly`: missing
 * disks may have a newer state. `closed`: a newer state is known to exist.
 */
export type Passage = (typeof passages)[number];

const passages = ['unchecked', 'open', 'readOnly', 'closed'] as const;
const slots = { passage: 0, written: 1, reasonBytes: 2, count: 3 };
const maxReasonBytes = 2048;
/** How long a call waits: for the check, for disks that may just be connecting, and if it is a probe. */
const waitMs = { unchecked: 10_000, readOnly: 2000, probe: 500 };
const pollMs = 20;

/** Keeps all threads of a process from using metadata that is outdated. The main thread decides; see `OldStateWatch`. */
export class StateGate {
  readonly #numbers: Int32Array;
  readonly #reason: Buffer;
  readonly #stopping: AbortSignal;

  /** @param stopping ends all waits */
  constructor(memory: SharedArrayBuffer, stopping: AbortSignal) {
    this.#numbers = new Int32Array(memory, 0, slots.count);
    this.#reason = Buffer.from(memory, this.#numbers.byteLength);
    this.#stopping = stopping;
  }

  /** Returns the memory of a new gate, which is `unchecked`. */
  static memory(): SharedArrayBuffer {
    return new SharedArrayBuffer(slots.count * Int32Array.BYTES_PER_ELEMENT + maxReasonBytes);
  }

  get passage(): Passage {
    return passages[Atomics.load(this.#numbers, slots.passage)] ?? 'unchecked';
  }

  /** Why it isn't open, and what the operator can do. */
  get reason(): string {
    return ownText(this.#reason.subarray(0, Atomics.load(this.#numbers, slots.reasonBytes)));
  }

  /** Returns why such a call is refused. Unlike `admit`, it doesn't wait for the check, which needs the database. */
  async refusal(kind: 'read' | 'write'): Promise<string | undefined> {
    return this.passage === 'unchecked' ? undefined : (await this.#refusals(kind))[0];
  }

  set(passage: Passage, reason = ''): void {
    if (reason !== '') Atomics.store(this.#numbers, slots.reasonBytes, this.#reason.write(reason));
    Atomics.store(this.#numbers, slots.passage, passages.indexOf(passage));
  }

  /** Returns whether any thread has changed objects, buckets or users since the last call. */
  takeWritten(): boolean {
    return Atomics.exchange(this.#numbers, slots.written, 0) === 1;
  }

  /**
   * Returns undefined if the call may go on at once, and otherwise a promise that resolves if it may.
   * @throws OldStateError, UnavailableError
   */
  admit(kind: 'read' | 'write', options?: ReadOptions): Promise<void> | undefined {
    return this.#allows(kind) ? undefined : this.#wait(kind, options);
  }

  /** Returns why reads are refused, for a readiness check. A check that is under way gets a moment. */
  obstacles(): Promise<string[]> {
    return this.#refusals('read', { deadlineMs: waitMs.probe });
  }

  /** Waits as a write would, and returns whether it would pass. */
  async takesWrites(): Promise<boolean> {
    return (await this.#refusals('write')).length === 0;
  }

  /**
   * Returns the database behind this gate. Table `state` stays in use, because the process needs it to run and to
   * learn of a decision. Only the keys of the config can make one, because any other may have been revoked.
   */
  guarding(database: Database): Database {
    const read = <T>(table: string, options: ReadOptions | undefined, run: () => Promise<T>): Promise<T> => {
      // The check needs a quorum. Without one, the console's status pages rely on stale reads.
      const passes = table === 'state' || (options?.consistency === 'stale' && this.passage === 'unchecked');
      return passes ? run() : (this.admit('read', options)?.then(run) ?? run());
    };
    return {
      get: (table, key, options) => read(table, options, () => database.get(table, key, options)),
      scan: (request, options) => read(request.table, options, () => database.scan(request, options)),
      batch: (batch, options) => {
        if (batch.operations.every(({ table }) => table === 'state')) return database.batch(batch, options);
        const run = async (): ReturnType<Database['batch']> => {
          const applied = await database.batch(batch, options);
          Atomics.store(this.#numbers, slots.written, 1);
          return applied;
        };
        return this.admit('write', options)?.then(run) ?? run();
      },
      timeMs: () => database.timeMs(),
      close: () => database.close(),
    };
  }

  /** Locks are rows of table `state`, but an outdated state would give the same fencing token twice. */
  guardingLocks(database: LockDatabase): LockDatabase {
    return {
      get: async (table, key, options) => {
        await this.admit('read', options);
        return database.get(table, key, options);
      },
      scan: async (request) => {
        await this.admit('read');
        return database.scan(request);
      },
      batch: async (batch, options) => {
        await this.admit('write', options);
        return database.batch(batch, options);
      },
      timeMs: () => database.timeMs(),
    };
  }

  async #refusals(kind: 'read' | 'write', options?: ReadOptions): Promise<string[]> {
    try {
      await this.admit(kind, options);
      return [];
    } catch (error) {
      if (!(error instanceof UnavailableError)) throw error;
      return [error.message];
    }
  }

  #allows(kind: 'read' | 'write'): boolean {
    const { passage } = this;
    return passage === 'open' || (passage === 'readOnly' && kind === 'read');
  }

  async #wait(kind: 'read' | 'write', { deadlineMs = Infinity, signal }: ReadOptions = {}): Promise<void> {
    const startMs = performance.now();
    while (!this.#allows(kind)) {
      const { passage } = this;
      const limitMs = passage === 'unchecked' || passage === 'readOnly' ? waitMs[passage] : 0;
      if (this.#stopping.aborted || performance.now() - startMs >= Math.min(limitMs, deadlineMs)) {
        throw passage === 'unchecked'
          ? new UnavailableError('the metadata could not be compared with the disks yet')
          : new OldStateError(this.reason);
      }
      await sleep(pollMs);
      signal?.throwIfAborted();
    }
  }
}
