import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Returns a function that collects the whole heap of this thread. `last-resort` also shrinks the heap. */
export function garbageCollector(flavor: 'regular' | 'last-resort'): () => void {
  // This is the only way to trigger a collection in a running process. Only the new context gets the function `gc`.
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc') as (options: object) => void;
  return () => gc({ type: 'major', flavor });
}
