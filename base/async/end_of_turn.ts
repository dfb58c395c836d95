import { setImmediate } from 'node:timers/promises';

let ending: Promise<void> | undefined;

/**
 * Resolves when the event loop has delivered all input of its current turn. Everyone who waits gets the same promise, so
 * from there they take each of their steps one after the other, while its code is in the processor's caches. The whole
 * path of a request doesn't fit into those, and costs about twice as much for a request that runs alone.
 */
export function endOfTurn(): Promise<void> {
  return (ending ??= setImmediate().then(() => (ending = undefined)));
}
