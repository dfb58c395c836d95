import { type LoadName, namedLoads } from './loads.ts';

/** Flags that `peers.ts` and `threads.ts` share, for `parseArgs`. */
export const roundFlags = {
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '2' },
  'warm-up': { type: 'string', default: '4' },
  loads: { type: 'string', default: Object.keys(namedLoads).join() },
  bill: { type: 'boolean', default: false },
} as const;

export interface RoundOptions {
  readonly rounds: number;
  /** Time for each load in a turn. */
  readonly seconds: number;
  /** Time for which a load runs just before it is measured. Until V8 has compiled its path, a request costs up to twice as much. */
  readonly warmUpSeconds: number;
  readonly loads: readonly LoadName[];
  /** Whether each load runs once more under `perf`. */
  readonly bill: boolean;
}

export function roundOptions(
  values: Readonly<Record<Exclude<keyof typeof roundFlags, 'bill'>, string> & { bill: boolean }>,
): RoundOptions {
  const rounds = Number(values.rounds);
  if (!(Number.isInteger(rounds) && rounds > 0))
    throw new Error(`--rounds: '${values.rounds}' is no positive integer`);
  const time = (flag: 'seconds' | 'warm-up'): number => {
    if (Number(values[flag]) > 0) return Number(values[flag]);
    throw new Error(`--${flag}: '${values[flag]}' is no positive number`);
  };
  const loads = chosenKeys(values.loads, namedLoads);
  return { rounds, seconds: time('seconds'), warmUpSeconds: time('warm-up'), loads, bill: values.bill };
}

/**
 * Parses a list with commas.
 * @throws if an item is no key of `choices`
 */
export function chosenKeys<Key extends string>(list: string, choices: Readonly<Record<Key, unknown>>): Key[] {
  return list.split(',').map((item) => {
    if (!Object.hasOwn(choices, item))
      throw new Error(`'${item}' is not one of ${Object.keys(choices).join(', ')}`);
    return item as Key;
  });
}
