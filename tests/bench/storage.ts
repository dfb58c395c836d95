/**
 * `make bench-storage`: measures the parts of a shard node against their targets: erasure coding, log, shard store,
 * transport and memory. Both sides of a ratio are measured in turns in the same run, and the best of several rounds
 * counts, so that the ratios are useful on a busy machine too. `node tests/bench/storage.ts [part ...]` runs only those
 * parts.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { measureErasure } from './storage/erasure.ts';
import { measureLog } from './storage/log.ts';
import { measureMemory } from './storage/memory.ts';
import { measureStore } from './storage/store.ts';
import { describe, isReached, type Measured } from './storage/target.ts';
import { measureTransport } from './storage/transport.ts';

const rounds = Number(process.env['BENCH_ROUNDS'] ?? 4);
const parts: Readonly<Record<string, (directory: string) => Promise<Measured[]>>> = {
  erasure: () => measureErasure(rounds),
  log: (directory) => measureLog(directory, rounds),
  store: (directory) => measureStore(directory, rounds),
  transport: () => measureTransport(rounds),
  memory: () => measureMemory(),
};

const wanted = process.argv.slice(2);
const directory = await mkdtemp(join(tmpdir(), 's3d-bench-'));
let missed = 0;
try {
  for (const [name, measure] of Object.entries(parts)) {
    if (wanted.length > 0 && !wanted.includes(name)) continue;
    for (const measured of await measure(directory)) {
      process.stdout.write(`${describe(measured)}\n`);
      if (!isReached(measured)) missed += 1;
    }
  }
} finally {
  await rm(directory, { recursive: true });
}
process.stdout.write(missed === 0 ? 'every target is reached\n' : `${missed} targets are not reached\n`);
process.exitCode = missed === 0 ? 0 : 1;
