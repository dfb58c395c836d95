import { ApiError, messageOf } from '../api/http.ts';

const maxListedFailures = 100;

/** State of work on many objects. */
export class Progress {
  done = 0;
  failed = 0;
  doneBytes = 0;
  /** The first failures. */
  readonly failures: { readonly key: string; readonly reason: string }[] = [];
  /** Whether object lock caused a failure. */
  hasLocked = false;
  isRunning = true;
  error: string | undefined;
  readonly #stop = new AbortController();
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  did(count = 1): void {
    this.done += count;
    this.#onChange();
  }

  didBytes(count: number): void {
    this.doneBytes += count;
    this.#onChange();
  }

  fail(key: string, message: string): void {
    // S3 has no error code of its own for object lock.
    const isLocked = message.includes('protected by object lock');
    this.hasLocked ||= isLocked;
    this.failed += 1;
    const reason = isLocked ? 'Locked by a retention period or a legal hold.' : message;
    if (this.failures.length < maxListedFailures) this.failures.push({ key, reason });
    this.#onChange();
  }

  /** Counts the work on one object. Throws only errors that the next object would meet too. */
  async attempt(key: string, work: () => Promise<unknown>): Promise<void> {
    this.signal.throwIfAborted();
    try {
      await work();
      this.did();
    } catch (error) {
      const isCutOff = error instanceof ApiError && [0, 401].includes(error.status);
      if (isCutOff || error === this.signal.reason) throw error;
      this.fail(key, messageOf(error));
    }
  }

  stop(): void {
    if (!this.isRunning) return;
    this.#stop.abort();
    this.#onChange();
  }

  end(error?: string): void {
    this.isRunning = false;
    this.error = error;
    this.#onChange();
  }
}
