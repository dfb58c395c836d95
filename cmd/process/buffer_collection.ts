import { getHeapStatistics } from 'node:v8';
import type { CollectGarbage } from './garbage_collector.ts';

/** Growth of memory outside the heap after which a young-generation collection runs. V8's own limit is 64 MiB. */
const growthBytes = 32 * 1024 * 1024;
/** Interval of the measurements while buffers come and go. */
const lookEveryMs = 10;
/** Longest interval. It doubles with each measurement that shows less than `quietBytes` of change. */
const longestMs = 320;
const quietBytes = 1024 * 1024;

/**
 * Frees unused buffers by young-generation collections before V8 frees them by full ones. Object data passes through
 * buffers whose memory is outside the heap. V8 runs a full collection for every 64 MiB of them, which took a third of
 * all CPU time under load. But nearly all of these buffers are young, so a collection of about a millisecond frees
 * them. This also lowers peak memory.
 * @returns a function that stops these collections
 */
export function collectYoungBuffers(collect: CollectGarbage, externalBytes = externalMemory): () => void {
  let baseBytes = externalBytes();
  let lastBytes = baseBytes;
  let pauseMs = lookEveryMs;
  const look = (): void => {
    const external = externalBytes();
    const isQuiet = Math.abs(external - lastBytes) < quietBytes;
    pauseMs = isQuiet ? Math.min(longestMs, 2 * pauseMs) : lookEveryMs;
    lastBytes = external;
    if (external - baseBytes < growthBytes) {
      baseBytes = Math.min(baseBytes, external);
    } else {
      collect('young');
      baseBytes = lastBytes = externalBytes();
    }
    timer = setTimeout(look, pauseMs).unref();
  };
  let timer = setTimeout(look, pauseMs).unref();
  return () => clearTimeout(timer);
}

/**
 * Returns the memory outside the heap. `process.memoryUsage` takes ten times as long, because it also asks the system
 * for the resident size.
 */
function externalMemory(): number {
  return getHeapStatistics().external_memory;
}
