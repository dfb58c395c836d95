import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Runs a garbage collection at once. `young` frees what was allocated recently, in about a millisecond. `all` goes
 * through the whole heap and returns free memory to the system, which stops the process for up to a tenth of a second.
 */
export type CollectGarbage = (what: 'young' | 'all') => void;

type Gc = (options: { readonly type: 'minor' | 'major'; readonly flavor?: 'last-resort' }) => void;

/** Returns a function that runs V8's garbage collector. */
export function exposeGarbageCollector(): CollectGarbage {
  // This is the only way to trigger a collection in a running process. Only the new context gets the function `gc`.
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc') as Gc;
  return (what) => gc(what === 'young' ? { type: 'minor' } : { type: 'major', flavor: 'last-resort' });
}
