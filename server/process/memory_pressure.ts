import { isMainThread } from 'node:worker_threads';
import { native } from '../../base/runtime/native.ts';
import { isNoDescriptor } from '../../base/system_errors.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import type { MemoryPlan } from '../config/memory.ts';
import { fullCollection, releaseIdleMemory } from './idle_memory.ts';

/** Share of the budget from which garbage is collected early. */
const tightShare = 0.8;
/** Growth since the last collection, as a share of the budget, that makes another one worthwhile. */
const growthShare = 1 / 32;
/** The next check comes before memory could get tight at this rate. */
const fastestBytesPerMs = 1024 * 1024;
const checkMs = { least: 50, most: 5000 };
/** A pause of this many times its duration follows each collection, so that a budget that is too small can't stop all work. */
const pauseFactor = 3;
const trimEveryMs = 30_000;

/**
 * Makes this thread keep to the memory budget of its process.
 * @returns a function that stops this
 */
export function keepMemoryBudget({ budgetBytes, poolBytes }: MemoryPlan): () => void {
  bufferPool.setLimit(poolBytes);
  const stops = [
    releaseIdleMemory(),
    collectUnderPressure(budgetBytes, { collect: fullCollection('regular'), residentBytes }),
    ...(isMainThread ? [trimRegularly()] : []),
  ];
  return () => stops.forEach((stop) => stop());
}

/**
 * Collects garbage when the process nears its budget. V8 knows nothing of the budget, and lets dead buffers pile up to
 * more than the live ones take.
 * @returns a function that stops this
 */
export function collectUnderPressure(
  budgetBytes: number,
  ports: { readonly collect: () => void; readonly residentBytes: () => number },
): () => void {
  let leastBytes = 0;
  let timer = setTimeout(check, checkMs.least).unref();
  function check(): void {
    const bytes = ports.residentBytes();
    leastBytes = Math.min(leastBytes, bytes);
    const roomBytes = Math.max(tightShare * budgetBytes, leastBytes + growthShare * budgetBytes) - bytes;
    let pauseMs = roomBytes / fastestBytesPerMs;
    if (roomBytes <= 0) {
      const beganMs = performance.now();
      ports.collect();
      leastBytes = ports.residentBytes();
      pauseMs = pauseFactor * (performance.now() - beganMs);
    }
    timer = setTimeout(check, Math.min(checkMs.most, Math.max(checkMs.least, pauseMs))).unref();
  }
  return () => clearTimeout(timer);
}

/** The C library keeps the highest peak of dead buffers, so a process that is never idle would seem to grow for hours. */
function trimRegularly(): () => void {
  const timer = setInterval(() => native?.trimHeap(), trimEveryMs).unref();
  return () => clearInterval(timer);
}

function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch (error) {
    // Linux tells it in a file, which a process without free descriptors can't open. The peak needs none.
    if (isNoDescriptor(error)) return 1024 * process.resourceUsage().maxRSS;
    throw error;
  }
}
