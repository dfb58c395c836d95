import { withTimeout } from '../../../base/async/waiting.ts';
import { refuseState } from '../start_plan.ts';
import { freeBucket, freeSystem, type FreeOptions, type FreeWork } from './free.ts';

const waitMs = 5000;
/** A failure waits this long for the next call. A later call tries again. */
const keepFailureMs = 10_000;

interface Run {
  readonly bucket: string | undefined;
  readonly ended: Promise<void>;
  progress: string;
  endedMs?: number;
}

/** Frees one bucket at a time in the background, because reading all its copies can outlast any request. */
export class Freeing {
  readonly #ports: Omit<FreeWork, 'signal' | 'say'>;
  readonly #closing = new AbortController();
  #run: Run | undefined;

  constructor(ports: Omit<FreeWork, 'signal' | 'say'>) {
    this.#ports = ports;
  }

  /**
   * Starts the work unless it runs, and waits a little. Without a bucket, it frees the system folder.
   * @returns what is being done, or undefined when it is done
   * @throws BackendError InvalidBucketState
   */
  async advance(bucket: string | undefined, options: FreeOptions): Promise<string | undefined> {
    let run = this.#run;
    const ageMs = run?.endedMs === undefined ? undefined : this.#ports.context.monotonicMs() - run.endedMs;
    if (run !== undefined && run.bucket !== bucket && ageMs === undefined)
      refuseState(`${run.bucket ?? "MinIO's system folder"} is being freed. Try again afterwards.`);
    if (run === undefined || run.bucket !== bucket || (ageMs ?? 0) > keepFailureMs)
      run = this.#run = this.#start(bucket, options);
    const current = run;
    try {
      return await withTimeout(
        current.ended.then((): string | undefined => undefined),
        { ms: waitMs, late: () => current.progress },
      );
    } finally {
      if (current.endedMs !== undefined && this.#run === current) this.#run = undefined;
    }
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled([this.#run?.ended]);
  }

  #start(bucket: string | undefined, options: FreeOptions): Run {
    const { logger, monotonicMs } = this.#ports.context;
    const work = {
      ...this.#ports,
      source: this.#ports.source.afresh(),
      signal: this.#closing.signal,
      say: (text: string) => void (run.progress = text),
    };
    const working = bucket === undefined ? freeSystem(work, options) : freeBucket(work, bucket);
    const run: Run = {
      bucket,
      progress: 'checking',
      ended: working.finally(() => (run.endedMs = monotonicMs())),
    };
    run.ended.then(
      () => logger.info({ bucket }, "MinIO's files are freed"),
      (error: unknown) => logger.warn({ err: error, bucket }, "MinIO's files are not freed"),
    );
    return run;
  }
}
