import { type LoadName, namedLoads } from './loads.ts';

/** Flags that `peers.ts` and `threads.ts` share, for `parseArgs`. */
export const roundFlags = {
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '2' },
  loads: { type: 'string', default: Object.keys(namedLoads).join() },
} as const;

export interface RoundOptions {
  readonly rounds: number;
  /** Time for each load in a turn. */
  readonly seconds: number;
  readonly loads: readonly LoadName[];
}

export function roundOptions(values: Readonly<Record<keyof typeof roundFlags, string>>): RoundOptions {
  const rounds = Number(values.rounds);
  const seconds = Number(values.seconds);
  if (!(Number.isInteger(rounds) && rounds > 0))
    throw new Error(`--rounds: '${values.rounds}' is no positive integer`);
  if (!(seconds > 0)) throw new Error(`--seconds: '${values.seconds}' is no positive number`);
  return { rounds, seconds, loads: chosenKeys(values.loads, namedLoads) };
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
