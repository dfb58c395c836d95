import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Runs a full garbage collection, so that unreferenced buffers aren't counted. */
export const collectGarbage = exposeGarbageCollection();

function exposeGarbageCollection(): () => void {
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc') as () => void;
  return () => {
    gc();
    // Buffers are freed in the background, and the next collection waits for that.
    gc();
  };
}
