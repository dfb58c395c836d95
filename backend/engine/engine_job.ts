import type { Job } from '../../base/async/job.ts';
import type { LeasedRun, LeaseOptions } from '../jobs/lease.ts';
import { LeasedLoop, leasedRound, type LeasedLoopOptions } from '../jobs/leased_loop.ts';
import { stateKey, type KeyStart } from '../state/keys.ts';
import type { EngineContext } from './context.ts';

type Holder = Pick<LeaseOptions, 'state' | 'holder' | 'randomBytes'>;

interface EngineJobOptions extends Omit<LeasedLoopOptions, keyof Holder | 'key' | 'jobs' | 'logger'> {
  readonly job: Job;
  readonly key: KeyStart;
}

/** A background job that one gateway at a time leads. Each call of `turn` or `help` is a `leasedRound` of the job. */
export class EngineJob extends LeasedLoop {
  readonly job: Job;

  constructor(context: EngineContext, { job, key, turn, help, ...options }: EngineJobOptions) {
    super({
      ...options,
      ...engineHolder(context),
      key: stateKey(key),
      jobs: [job],
      turn: (run) => leasedRound(job, run, turn),
      ...(help && { help: (run) => leasedRound(job, run, help) }),
      logger: context.logger,
    });
    this.job = job;
  }
}

/** Returns the options that all leases of this engine have in common. */
export function engineHolder(context: EngineContext): Holder {
  return { state: context.state, holder: context.holder, randomBytes: (count) => context.randomBytes(count) };
}

export async function mayWork({ signal, keep }: LeasedRun): Promise<boolean> {
  return !signal.aborted && (await keep());
}

/** Pauses background work. Resolves early if the signal aborts. */
export async function rest(
  context: EngineContext,
  { ms, signal }: { readonly ms: number; readonly signal: AbortSignal },
): Promise<void> {
  try {
    await context.sleep(ms, signal);
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
