import { RemoteError } from './remote.ts';

const maxAttempts = 3;

interface Pauses {
  /** The first pause. Each further one is longer by as much. */
  readonly stepMs: number;
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>;
  readonly signal: AbortSignal | undefined;
}

/** Repeats a call after transient failures of a remote. Otherwise one lost request among 10,000 parts would cost them all. */
export async function retrying<T>({ stepMs, sleep, signal }: Pauses, call: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof RemoteError && error.isTransient) || attempt === maxAttempts) throw error;
      await sleep(attempt * stepMs, signal);
    }
  }
}
