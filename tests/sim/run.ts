import { parseArgs } from 'node:util';
import { given } from '../../base/given.ts';
import { keptSeeds } from './kept_seeds.ts';
import { mutants, mutantsOfRealParts } from './mutants/mutants.ts';
import { control, search } from './mutants/search.ts';
import type { Outcome } from './simulation.ts';
import { simulateSeed, type RealParts } from './simulate_seed.ts';

/**
 * Runs the simulation of Raft:
 * - `node tests/sim/run.ts --seed N` runs one seed and prints its settings and, if it failed, the step.
 * - `node tests/sim/run.ts --seeds N --from M` runs many seeds, after those that failed in the past. It stops at the
 *   first failure and prints it in full.
 * - `--stored` uses the real driver and the real state machine on LevelDB, in a directory in memory.
 * - `--driver` uses the real driver, s3db/driver/driver.ts, instead of the simulator's small one.
 * - `node tests/sim/run.ts --mutants [NAME]` checks that every mutant (or those whose names start with NAME) is found,
 *   and that its faults alone cause no violation.
 */
const { values, positionals } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    from: { type: 'string', default: '1' },
    events: { type: 'string', default: '20000' },
    mutants: { type: 'boolean', default: false },
    driver: { type: 'boolean', default: false },
    stored: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});

const seedsPerReport = 1000;

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

const real: RealParts | undefined = values.stored ? 'stored' : values.driver ? 'driver' : undefined;

function runSeed(seed: number): Promise<Outcome> {
  return simulateSeed(seed, { overrides: { events: Number(values.events) }, ...given({ real }) });
}

function describe({ settings, events, hash, violation, undecided, counts }: Outcome): void {
  print(JSON.stringify(settings, undefined, 2));
  print(
    `${events} events, trace ${hash.toString(16)}, ${undecided} histories undecided, ${JSON.stringify(counts)}`,
  );
  if (violation === undefined) return;
  print(`FAILED at event ${events}: ${violation.stack ?? violation.message}`);
  print(
    `replay: node tests/sim/run.ts --seed ${settings.seed} --events ${settings.events}${real === undefined ? '' : ` --${real}`}`,
  );
}

async function runSeeds(from: number, count: number): Promise<void> {
  const began = performance.now();
  let events = 0;
  let undecided = 0;
  const totals: Record<string, number> = {};
  const seeds = Array.from({ length: count }, (_, i) => from + i);
  for (const seed of [...keptSeeds.map((kept) => kept.seed), ...seeds]) {
    const outcome = await runSeed(seed);
    events += outcome.events;
    undecided += outcome.undecided;
    for (const [name, number] of Object.entries(outcome.counts)) totals[name] = (totals[name] ?? 0) + number;
    if (outcome.violation !== undefined) {
      describe(outcome);
      process.exitCode = 1;
      return;
    }
    if ((seed - from + 1) % seedsPerReport === 0) print(`clean up to seed ${seed}`);
  }
  const seconds = (performance.now() - began) / 1000;
  print(
    `${count} seeds from ${from}: ${events} events in ${seconds.toFixed(1)} s, ${Math.round(events / seconds)} a second`,
  );
  print(`${undecided} histories undecided, ${JSON.stringify(totals)}`);
}

async function runMutants(prefix: string): Promise<void> {
  const from = Number(values.from);
  const all = [...mutants, ...mutantsOfRealParts];
  for (const mutant of all.filter(({ name }) => name.startsWith(prefix))) {
    // These bugs are in the small driver.
    if (real !== undefined && mutant.parts?.newLife !== undefined) continue;
    const options = { from, ...given({ real: mutant.needs ?? real }) };
    const began = performance.now();
    const { caughtBy, seeds, events } = await search(mutant, options);
    const { caughtBy: falseAlarm } = await control(mutant, { ...options, seeds: Math.min(seeds, 20) });
    const seconds = ((performance.now() - began) / 1000).toFixed(1);
    const by =
      caughtBy === undefined
        ? 'NOT CAUGHT'
        : `caught by seed ${caughtBy.seed}: ${caughtBy.message.slice(0, 120)}`;
    print(`${mutant.name}: ${seeds} seeds, ${events} events, ${seconds} s: ${by}`);
    if (falseAlarm !== undefined)
      print(`  FALSE ALARM without it, seed ${falseAlarm.seed}: ${falseAlarm.message}`);
    if (caughtBy === undefined || falseAlarm !== undefined) process.exitCode = 1;
  }
}

if (values.mutants) {
  await runMutants(positionals[0] ?? '');
} else if (values.seed !== undefined) {
  const outcome = await runSeed(Number(values.seed));
  describe(outcome);
  if (outcome.violation !== undefined) process.exitCode = 1;
} else {
  await runSeeds(Number(values.from), Number(values.seeds ?? '100'));
}
