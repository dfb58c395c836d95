import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../base/logger.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { stateDirectories } from './state_directory.ts';

const keptMs = 60_000;

/** Measures the files of a replica's state in the background, for those who look for a disk with room for a copy. */
export class StateSize {
  readonly #directory: string;
  readonly #logger: Logger;
  #bytes: number | undefined;
  #dueMs = 0;

  constructor(directory: string, logger: Logger) {
    this.#directory = directory;
    this.#logger = logger;
  }

  /** Returns the last result, and begins a new measurement if that is old. */
  read(): number | undefined {
    if (performance.now() >= this.#dueMs) void this.#measure();
    return this.#bytes;
  }

  async #measure(): Promise<void> {
    // A second measurement would hold another thread if the disk hangs.
    this.#dueMs = Infinity;
    try {
      const newest = (await stateDirectories.numbers(this.#directory)).at(-1) ?? 1;
      const state = stateDirectories.path(this.#directory, newest);
      let bytes = 0;
      for (const name of await readdir(state))
        bytes += (await unlessMissing(stat(join(state, name))))?.size ?? 0;
      this.#bytes = bytes;
    } catch (error) {
      this.#logger.debug({ error: String(error) }, 'the size of the state could not be measured; will retry');
    }
    this.#dueMs = performance.now() + keptMs;
  }
}
