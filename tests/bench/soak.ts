/**
 * `make bench-soak [MINUTES=10] [SLOW=1024]`: sends the same mixed load to one process every ten seconds, and prints its
 * resident memory for each sixth of the time. SLOW clients upload and download beside it. Needs Go for the load generator.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { LoadGenerator } from './load_generator.ts';
import { large, S3Loads, small } from './peers/loads.ts';
import { startS3d } from './peers/s3d.ts';
import { processMemory } from './process_memory.ts';
import { SlowClients } from './soak/slow_clients.ts';
import { spreadOf } from './spread.ts';
import { print } from './print.ts';

const roundMs = 10_000;
const periods = 6;
/** One client for each kind of request. They fit into the reserve that a gateway keeps beside 1,024 other requests. */
const round = [
  { ...large, operation: 'put', calls: 10 },
  { ...large, operation: 'get', calls: 40 },
  { ...small, operation: 'put', calls: 200 },
  { ...small, operation: 'get', calls: 500 },
  { ...small, operation: 'head', calls: 500 },
  { ...small, operation: 'list', calls: 5 },
] as const;

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '10' }, slow: { type: 'string', default: '0' } },
});
const periodMs = (Number(values.minutes) * 60_000) / periods;
const directory = await mkdtemp(join(tmpdir(), 's3d-soak-'));
const generator = await LoadGenerator.build(directory);
// With a short delay, the deletion of replaced objects and the compaction of logs are part of the load.
const store = await startS3d('one', { settings: '[gc]\ndelay = "30s"' });
const slow = new SlowClients(store);
try {
  const loads = await S3Loads.prepare(store, generator);
  await slow.start(Number(values.slow));
  for (let period = 1; period <= periods; period++) {
    const residentMiB: number[] = [];
    for (const endMs = performance.now() + periodMs; performance.now() < endMs;) {
      const pause = sleep(roundMs);
      await Promise.all(round.map((load) => loads.complete({ ...load, clients: 1 }, load.calls)));
      residentMiB.push((await processMemory(store.pids[0] ?? 0)).residentMiB);
      await pause;
    }
    print(
      `until minute ${(period * periodMs) / 60_000}: ${spreadOf(residentMiB).text} MiB in ${residentMiB.length} rounds; ` +
        `slow transfers so far: ${slow.finished} finished, ${slow.failures.length} failed`,
    );
  }
  for (const [reason, same] of Map.groupBy(slow.failures, String)) print(`${same.length} times: ${reason}`);
} finally {
  await slow.stop();
  await store.stop();
  await rm(directory, { recursive: true, force: true });
}
