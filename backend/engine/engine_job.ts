import type { LeasedRun, LeaseOptions } from '../jobs/lease.ts';
import { stateKey, type KeyStart } from '../state/keys.ts';
import type { EngineContext } from './context.ts';

/** Returns the options of the lease under which only one gateway at a time leads this background work. */
export function engineLease(
  context: EngineContext,
  work: { readonly key: KeyStart; readonly leaseMs: number },
): Pick<LeaseOptions, 'state' | 'key' | 'leaseMs' | 'holder' | 'randomBytes'> {
  return { ...work, key: stateKey(work.key), ...engineHolder(context) };
}

/** Returns the options that all leases of this engine have in common. */
export function engineHolder(context: EngineContext): Pick<LeaseOptions, 'state' | 'holder' | 'randomBytes'> {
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
