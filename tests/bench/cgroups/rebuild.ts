import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds } from '../process_cpu.ts';
import { startLimitedStore, type Conditions } from './limited_store.ts';
import { print } from '../print.ts';

const mib = 2 ** 20;
const transfers = 64;
/** The size of the parts that aws-cli sends. */
const objectBytes = 8 * mib;
/** Every sixteenth client sends this, the size from which content may get larger blocks. */
const largeBytes = 64 * mib;
const rebuildMs = 600_000;

/**
 * Replaces one of four disks while 64 clients upload and download. Then it takes another disk away and reads everything,
 * so that the rebuilt shards are used.
 */
export async function rebuildUnderLoad(conditions: Conditions): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { server, group, disks, s3d, shardCounts, connect } = await startLimitedStore(stack, {
    ...conditions,
    diskCount: 4,
  });
  const [replaced, other] = disks;
  assert(replaced && other);
  const source = randomBytes(largeBytes + objectBytes);
  const newBody = (sizeBytes = objectBytes): Buffer =>
    source.subarray(randomInt(objectBytes)).subarray(0, sizeBytes);
  const clients = Array.from({ length: transfers }, (_, id) => ({
    ...connect(),
    id,
    kept: newBody(objectBytes / 2),
  }));
  const eightAtOnce = async (step: (client: (typeof clients)[number]) => Promise<void>): Promise<void> => {
    for (let at = 0; at < transfers; at += 8) await Promise.all(clients.slice(at, at + 8).map(step));
  };
  const failures = new Map<string, number>();
  let served = 0;
  const succeeds = async (request: Promise<void>): Promise<boolean> => {
    try {
      await request;
      served += 1;
      return true;
    } catch (error) {
      failures.set(String(error), (failures.get(String(error)) ?? 0) + 1);
      return false;
    }
  };
  let peakBytes = 0;
  const beganMs = performance.now();
  try {
    repeat(stack, server, [
      async () => {
        peakBytes = Math.max(peakBytes, await group.anonymousBytes());
        await sleep(50);
      },
    ]);
    await eightAtOnce(({ put, id, kept }) => put(`kept${id}`, kept));
    {
      await using load = new AsyncDisposableStack();
      repeat(
        load,
        server,
        clients.map(({ put, check, id, kept }) => async () => {
          const body = newBody(id % 16 === 0 ? largeBytes : objectBytes);
          if (await succeeds(put(`new${id}`, body))) await succeeds(check(`new${id}`, body));
          await succeeds(check(`kept${id}`, kept));
        }),
      );
      await replaced.replace();
      await s3d('disk', 'replace', replaced.path);
      await untilInUse(shardCounts);
      await s3d('admin', 'heal', 'status', '-wait');
    }
    await other.vanish();
    await eightAtOnce(({ check, id, kept }) => check(`kept${id}`, kept));
    print(`  ${(await cpuSeconds([server.pid])).toFixed(0)} s of CPU time`);
  } finally {
    const seconds = (performance.now() - beganMs) / 1000;
    print(
      `  ${served} transfers in ${seconds.toFixed(0)} s, ${await group.oomKills()} kills, at most ${(peakBytes / mib).toFixed(0)} MiB without the page cache`,
    );
    for (const [reason, count] of failures) print(`  ${count} times ${reason}`);
  }
  assert(server.running, 'the server has ended');
  // A transfer that has waited for memory for ten seconds gets SlowDown, which is how the limit is kept on slow disks.
  assert(
    [...failures.keys()].every((reason) => reason.includes('Other transfers use all memory')),
    'transfers failed',
  );
}

/** Repeats each of the steps, side by side, until the scope or the server ends. */
function repeat(
  scope: AsyncDisposableStack,
  server: { readonly running: boolean },
  steps: (() => Promise<void>)[],
): void {
  let isOpen = true;
  const loops = steps.map(async (step) => {
    while (isOpen && server.running) await step();
  });
  scope.defer(async () => {
    isOpen = false;
    await Promise.all(loops);
  });
}

async function untilInUse(shardCounts: () => Promise<(number | null)[]>): Promise<void> {
  const deadlineMs = performance.now() + rebuildMs;
  do {
    assert(performance.now() < deadlineMs, 'the new disk is not filled');
    await sleep(5000);
  } while ((await shardCounts()).some((shards) => (shards ?? 0) < transfers));
}
