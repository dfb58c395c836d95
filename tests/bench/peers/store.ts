import type { Targets } from './comparison.ts';

/** A store that runs on this machine, with the accounts and the region of `tests/harness/test_config.ts`. */
export interface RunningStore {
  /** One URL for each gateway. */
  readonly urls: readonly string[];
  readonly pids: readonly number[];
  /** PEM file with the CA of its certificates. */
  readonly caFile: string;
  /** Ends its processes and removes its files. */
  readonly stop: () => Promise<void>;
}

/** Another store that s3d is compared with. To add one, implement this in its own file and list it in
 * `../peers.ts`. */
export interface Peer {
  readonly name: string;
  /** Message that says how to install it. */
  readonly missing: string;
  readonly targets: Targets;
  /**
   * Returns what the program says about its version.
   * @throws if it isn't installed
   */
  readonly version: () => Promise<string>;
  /** Starts an empty store that survives the loss of two of its five drives, like s3d with RS(3,2). */
  readonly start: (processes: 'one' | 'several') => Promise<RunningStore>;
}
