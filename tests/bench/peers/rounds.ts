import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { isInstalled } from '../installed.ts';
import { LoadGenerator } from '../load_generator.ts';
import { nameCompiledCode } from './bill.ts';
import type { Pair } from './comparison.ts';
import { type Figures, type MeasureOptions, measureStore } from './measure.ts';
import type { RoundOptions } from './options.ts';
import type { RunningStore } from './store.ts';

/** Figures of each store in one round, by the name of its turn. */
type Round = ReadonlyMap<string, Figures>;

export interface Turn {
  /** Turns with the same name are played once in a round. */
  readonly name: string;
  readonly start: () => Promise<RunningStore>;
  /** Loads in place of those of the options. */
  readonly loads?: RoundOptions['loads'] | undefined;
  /** Whether a failure is tried once more. A peer may fail uploads just after it has reported that it is ready. */
  readonly mayRepeat?: true;
}

const leastRounds = 3;

export function print(...lines: readonly string[]): void {
  process.stdout.write(`${lines.join('\n')}\n`);
}

/** Says what isn't installed, and exits with EX_UNAVAILABLE of sysexits.h. */
export function exitAsMissing(message: string): never {
  print(message);
  process.exit(69);
}

/** Plays the rounds, every second one in the reverse order. If a later round fails, the earlier ones still count. */
export async function playRounds(turns: readonly Turn[], options: RoundOptions): Promise<Round[]> {
  if (!(await LoadGenerator.available()))
    exitAsMissing('Go is missing, which builds the load generator: https://go.dev/dl (Debian: golang)');
  if (options.bill && !(await isInstalled('perf', ['version'])))
    exitAsMissing('perf is missing, which --bill needs (Debian: linux-perf)');
  const loadBefore = loadavg()[0] ?? 0;
  const directory = temporaryDirectory();
  if (options.bill) nameCompiledCode(directory);
  const generator = await LoadGenerator.build(directory);
  const rounds: Round[] = [];
  while (rounds.length < options.rounds) {
    print(`round ${rounds.length + 1}`);
    try {
      rounds.push(
        await playRound(rounds.length % 2 === 0 ? turns : turns.toReversed(), { ...options, generator }),
      );
    } catch (error) {
      if (rounds.length === 0) throw error;
      print(`round ${rounds.length + 1} FAILED and doesn't count: ${String(error)}`);
      process.exitCode = 1;
      break;
    }
  }
  print(
    `\nMedians (least to most), rounds: ${rounds.length}; load average ${loadBefore.toFixed(1)} before, ` +
      `${(loadavg()[0] ?? 0).toFixed(1)} after, on ${availableParallelism()} CPUs`,
  );
  if (rounds.length < leastRounds) print(`Fewer than ${leastRounds} rounds say little.`);
  return rounds;
}

async function playRound(turns: readonly Turn[], options: MeasureOptions): Promise<Round> {
  const round = new Map<string, Figures>();
  for (const turn of turns) {
    if (round.has(turn.name)) continue;
    print(`  ${turn.name}`);
    const figures = await playTurn(turn, options).catch((error: unknown) => {
      if (turn.mayRepeat !== true) throw error;
      print(`  ${turn.name} failed, and starts again: ${String(error)}`);
      return playTurn(turn, options);
    });
    round.set(turn.name, figures);
  }
  return round;
}

async function playTurn({ start, loads }: Turn, options: MeasureOptions): Promise<Figures> {
  const store = await start();
  try {
    return await measureStore(store, { ...options, loads: loads ?? options.loads });
  } finally {
    await store.stop();
  }
}

/** Returns the figures of two turns from the same rounds. */
export function pairsOf(rounds: readonly Round[], turns: readonly [Turn, Turn]): Pair[] {
  return rounds.flatMap((round): Pair[] => {
    const [ours, theirs] = turns.map(({ name }) => round.get(name));
    return ours === undefined || theirs === undefined ? [] : [[ours, theirs]];
  });
}

/** Returns a directory for all temporary files of this process, which is removed at its end, also by an interrupt. */
function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 's3d-peers-'));
  process.env['TMPDIR'] = directory;
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
  // The stores end at the same time and may still write, so the first attempts can fail.
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  return directory;
}
