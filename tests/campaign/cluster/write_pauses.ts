import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isOverloaded } from '../operation_counts.ts';
import type { Scene } from './faults/scene.ts';
import type { Fleet } from './fleet.ts';
import { bucket } from './workload.ts';

/** Size of each object. Its shards need packets of the full size. */
const objectBytes = 10_000;

/** Checks that the gateways on all hosts but `lost` complete writes all the time while `run` runs. */
export async function keepsWriting(
  scene: Scene,
  lost: readonly number[],
  run: () => Promise<void>,
): Promise<void> {
  const { fleet, log, onViolation } = scene;
  const gateways = fleet.runningGateways.filter((node) => !lost.includes(fleet.hostOf(node)));
  if (gateways.length === 0) return run();
  const { node, ms } = await longestWritePause(fleet, gateways, run);
  const what = `the longest time without a write was ${Math.round(ms)} ms, through gateway ${node}`;
  log(what);
  if (ms > fleet.writeProbe.maxPauseMs && !isOverloaded()) onViolation(what);
}

/**
 * Writes small objects through each of the gateways while `run` runs.
 * @returns the longest time in milliseconds in which a gateway completed no write, and that gateway
 */
async function longestWritePause(
  fleet: Fleet,
  gateways: readonly number[],
  run: () => Promise<void>,
): Promise<{ readonly node: number; readonly ms: number }> {
  const ending = new AbortController();
  const pauses = gateways.map((node) => pauseOf(fleet, node, ending.signal));
  try {
    await run();
  } finally {
    ending.abort();
  }
  const found = await Promise.all(pauses);
  return found.reduce((longest, pause) => (pause.ms > longest.ms ? pause : longest), { node: -1, ms: 0 });
}

async function pauseOf(
  fleet: Fleet,
  node: number,
  signal: AbortSignal,
): Promise<{ readonly node: number; readonly ms: number }> {
  const path = `/${bucket}/pauses/${node}`;
  let lastMs = performance.now();
  let ms = 0;
  while (!signal.aborted) {
    // The body differs each time, because a repeated write could be answered without storing anything.
    const answer = await fleet
      .caller(node)
      .call({ method: 'PUT', path, body: randomBytes(objectBytes) })
      .catch(() => undefined);
    const nowMs = performance.now();
    ms = Math.max(ms, nowMs - lastMs);
    if (answer?.status === 200) lastMs = nowMs;
    await sleep(fleet.writeProbe.betweenMs);
  }
  return { node, ms };
}
