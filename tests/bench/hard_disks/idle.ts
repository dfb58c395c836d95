import { setTimeout as sleep } from 'node:timers/promises';
import { print } from '../print.ts';
import { kib } from './client.ts';
import { workBetween } from './counters.ts';
import { Store, type StoreOptions } from './store.ts';

/** XFS writes its log every 30 s, and needs up to three such turns until it is at rest. */
const settleMs = 95_000;
const seconds = 60;

/** Measures what reaches each disk of a store that nobody uses. */
export async function idle(options: StoreOptions, objects = 200): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const store = await Store.create(stack, options);
  await store.start();
  await store.client.fill({ name: 'small', sizeBytes: 64 * kib }, objects);
  await store.restartCold();
  await sleep(settleMs);
  const before = await store.disks.counters();
  await sleep(1000 * seconds);
  const after = await store.disks.counters();
  const describe = (from: number, to: number): string => {
    const work = workBetween([before.slice(from, to), after.slice(from, to)], seconds);
    return (
      `${work.flushes.toFixed(2)} flushes, ${work.reads.toFixed(2)} reads, ${work.writes.toFixed(2)} writes ` +
      `and ${(work.bytesWritten / kib).toFixed(1)} KiB written a second`
    );
  };
  for (const at of before.keys()) print(`  disk ${at + 1}: ${describe(at, at + 1)}`);
  print(`  all disks: ${describe(0, before.length)}`);
}
