import type { Random } from '../../sim/random.ts';
import type { Store } from './store.ts';

/** Resources that the campaign gives to one client program. */
export interface Workplace {
  readonly store: Pick<Store, 'endpoint' | 'caller'>;
  /** An empty bucket of its own. */
  readonly bucket: string;
  /** An empty folder of its own. */
  readonly folder: string;
  readonly random: Random;
  readonly log: (line: string) => void;
}

/** A user of the store, whose data stays within a fixed size however long it runs. */
export interface Program extends Partial<AsyncDisposable> {
  /** Time from the start of one step to the start of the next. */
  readonly paceMs: number;
  /**
   * Does the next piece of work. Steps count from 0. One that a restart has broken is repeated with the same number.
   * @throws Violation for a wrong answer, which no restart excuses
   */
  step(number: number): Promise<void>;
  /** Checks all that the program has stored, and returns a few words on what that is. */
  check(): Promise<string>;
}
