import { getHeapStatistics } from 'node:v8';
import { garbageCollector } from '../../base/runtime/collect_garbage.ts';
import { native } from '../../base/runtime/native.ts';

const checkEveryMs = 15_000;
/** Share of a core below which the process counts as idle. */
const idleShare = 0.05;
/** Growth since the last collection that makes another one worthwhile. */
const growthBytes = 8 * 1024 * 1024;

interface Ports {
  /** Returns the CPU time that this process has used, in milliseconds. */
  readonly cpuMs: () => number;
  /** Returns the memory of the heap and of the buffers outside it. */
  readonly heapBytes: () => number;
}

const thisProcess: Ports = {
  cpuMs: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  heapBytes: () => {
    const { total_physical_size: heap, external_memory: external } = getHeapStatistics();
    return heap + external;
  },
};

/**
 * Returns the memory that the start or a time of load has left unused to the system, once the process is idle. V8 itself
 * keeps it until the next full collection, which an idle process doesn't reach for hours. The collection stops the
 * process for up to a tenth of a second, so it never runs under load.
 * @returns a function that stops this
 */
export function releaseIdleMemory(
  collect: () => void = fullCollection('last-resort'),
  ports: Ports = thisProcess,
): () => void {
  let lastCpuMs = ports.cpuMs();
  let lastMs = performance.now();
  let leastBytes = 0;
  const timer = setInterval(() => {
    const cpuMs = ports.cpuMs();
    const nowMs = performance.now();
    const isIdle = cpuMs - lastCpuMs < idleShare * (nowMs - lastMs);
    lastCpuMs = cpuMs;
    lastMs = nowMs;
    if (!isIdle || ports.heapBytes() < leastBytes + growthBytes) return;
    collect();
    leastBytes = ports.heapBytes();
  }, checkEveryMs);
  timer.unref();
  return () => clearInterval(timer);
}

/** Returns a function that collects the whole heap and gives free memory back to the system. */
export function fullCollection(flavor: 'regular' | 'last-resort'): () => void {
  const collect = garbageCollector(flavor);
  return () => {
    collect();
    native?.trimHeap();
  };
}
