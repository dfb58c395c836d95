import { availableParallelism, loadavg } from 'node:os';
import { cpuSeconds } from '../process_cpu.ts';
import { peakMemoryMiB } from '../process_memory.ts';
import { spreadOf } from '../spread.ts';

/** Result of one program in one turn. */
export interface Turn {
  /** Number of successful requests. */
  readonly requests: number;
  readonly failed: number;
  readonly seconds: number;
}

/** One of the two programs that are compared. */
export interface Contender<Load> {
  /** Process ids of its servers. */
  readonly pids: readonly number[];
  /** Sends the load to the program for the given time. */
  readonly run: (load: Load, durationMs: number) => Promise<Turn>;
}

export interface Pair<Load> {
  readonly here: Contender<Load>;
  readonly other: Contender<Load>;
}

/** Rates of one load in one round, and the CPU time that the servers used for it. */
interface Round {
  readonly here: Sum;
  readonly other: Sum;
}

interface Sum {
  readonly perSecond: number;
  readonly cpuMsPerRequest: number;
  readonly failed: number;
}

/** Milliseconds of one turn. Turns are short, so that other work on the machine affects both programs equally. */
const turnMs = 1000;
/** Fraction of the time for the warm-up: connections are opened, and V8 optimizes the code. */
const warmUpShare = 0.25;
/** A program whose rate is below this fraction of the other's is marked, if there were enough rounds. */
const leastRatio = 0.95;
const leastRounds = 3;

/**
 * Compares two programs in turns until the time is over, and prints the ratio of their rates for each load. In a round,
 * each load has eight turns: here, other, other, here, and then the same with the programs exchanged. The next round
 * begins with the other program. So no program has an advantage if the machine gets slower or faster, or if a turn
 * benefits from the one before. There is always at least one round.
 * @param options `endMs` is a time of `performance.now()`
 */
export async function compareInTurns<Load extends { readonly name: string }>(
  pair: Pair<Load>,
  options: {
    readonly loads: readonly Load[];
    readonly endMs: number;
    readonly print: (line: string) => void;
  },
): Promise<void> {
  const { loads, endMs, print } = options;
  const loadBefore = loadavg()[0] ?? 0;
  const warmUpMs = ((endMs - performance.now()) * warmUpShare) / (2 * loads.length);
  for (const load of loads) {
    for (const contender of [pair.here, pair.other]) await contender.run(load, Math.max(warmUpMs, turnMs));
  }
  const rounds = new Map<string, Round[]>(loads.map(({ name }) => [name, []]));
  let longestMs = 0;
  for (let n = 0; n === 0 || performance.now() + longestMs <= endMs; n++) {
    const startedMs = performance.now();
    for (const load of loads) rounds.get(load.name)?.push(await playRound(pair, load, n));
    longestMs = Math.max(longestMs, performance.now() - startedMs);
  }
  print(
    `  ${'load'.padEnd(16)}${'here'.padStart(10)}${'other'.padStart(10)}   rate, here to other    CPU a request`,
  );
  for (const [name, played] of rounds) print(describe(name, played));
  const [here, other] = await Promise.all([pair.here, pair.other].map(({ pids }) => peakMemory(pids)));
  if (here !== undefined && other !== undefined) {
    const figures = `${here.toFixed(0).padStart(6)} MiB${other.toFixed(0).padStart(6)} MiB`;
    print(`  ${'peak memory'.padEnd(16)}${figures}   ${(here / other).toFixed(2)}`);
  }
  const count = rounds.values().next().value?.length ?? 0;
  print(
    `  medians of ${count} rounds (least to most); load average ${loadBefore.toFixed(1)} before, ` +
      `${(loadavg()[0] ?? 0).toFixed(1)} after, on ${availableParallelism()} CPUs`,
  );
  if (count < leastRounds) print(`  fewer than ${leastRounds} rounds say little: give it more minutes`);
}

async function playRound<Load>({ here, other }: Pair<Load>, load: Load, n: number): Promise<Round> {
  // The first turns are the slowest, because V8 still optimizes the code. So the programs take turns in starting a
  // round.
  const [a, b] = n % 2 === 0 ? [here, other] : [other, here];
  const order = [a, b, b, a, b, a, a, b];
  const turns = new Map<Contender<Load>, (Turn & { readonly cpuSeconds: number })[]>();
  for (const contender of order) {
    const before = await cpuSeconds(contender.pids);
    const turn = await contender.run(load, turnMs);
    const used = (await cpuSeconds(contender.pids)) - before;
    turns.set(contender, [...(turns.get(contender) ?? []), { ...turn, cpuSeconds: used }]);
  }
  const sumOf = (contender: Contender<Load>): Sum => {
    const sum = (figure: (turn: Turn & { readonly cpuSeconds: number }) => number): number =>
      (turns.get(contender) ?? []).reduce((total, turn) => total + figure(turn), 0);
    const requests = sum((turn) => turn.requests);
    return {
      perSecond: requests / sum((turn) => turn.seconds),
      cpuMsPerRequest: (sum((turn) => turn.cpuSeconds) * 1000) / requests,
      failed: sum((turn) => turn.failed),
    };
  };
  return { here: sumOf(here), other: sumOf(other) };
}

function describe(name: string, rounds: readonly Round[]): string {
  const rate = spreadOf(rounds.map(({ here, other }) => here.perSecond / other.perSecond));
  const cpu = spreadOf(rounds.map(({ here, other }) => here.cpuMsPerRequest / other.cpuMsPerRequest));
  const [here, other] = (['here', 'other'] as const).map((side) => {
    const perSecond = spreadOf(rounds.map((round) => round[side].perSecond)).median;
    return `${perSecond.toFixed(perSecond < 100 ? 1 : 0)}/s`.padStart(10);
  });
  const failed = (['here', 'other'] as const)
    .map((side) => ({ side, count: rounds.reduce((sum, round) => sum + round[side].failed, 0) }))
    .filter(({ count }) => count > 0)
    .map(({ side, count }) => `  ${count} FAILED (${side})`);
  const isBelow = rounds.length >= leastRounds && rate.median < leastRatio;
  const verdict = isBelow ? `  BELOW ${leastRatio}` : '';
  return `  ${name.padEnd(16)}${here ?? ''}${other ?? ''}   ${rate.text}   ${cpu.text}${verdict}${failed.join('')}`;
}

/** Returns the sum of the processes' peak memory in MiB. */
async function peakMemory(pids: readonly number[]): Promise<number> {
  const peaks = await Promise.all(pids.map(peakMemoryMiB));
  return peaks.reduce((sum, peak) => sum + peak, 0);
}
