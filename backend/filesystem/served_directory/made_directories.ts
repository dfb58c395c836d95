import type { Operation } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { text } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

const madeRows = defineRow({
  key: 'tree:made:',
  kind: 'made directory',
  version: 1,
  fields: { identity: text },
});

interface MadeDirectory {
  readonly path: readonly string[];
  /** Identifies the directory itself, not its path. See `HeldDirectory.identity`. */
  readonly identity: string;
}

/**
 * Records the directories that were created for objects. Only these are deleted when their last object is deleted. A
 * directory that somebody else created, or whose permissions were changed, stays, even if it is empty.
 */
export class MadeDirectories {
  readonly #state: GlobalState;
  readonly #rows: typeof madeRows;

  constructor(state: GlobalState, bucket: string) {
    this.#state = state;
    this.#rows = madeRows.at(`${bucket}\0`);
  }

  async note(directories: readonly MadeDirectory[]): Promise<void> {
    await this.#apply(directories.map((directory) => this.#rowOf(directory.path).put(directory)));
  }

  async has({ path, identity }: MadeDirectory): Promise<boolean> {
    return (await this.#rowOf(path).read(this.#state))?.identity === identity;
  }

  async forget(paths: readonly (readonly string[])[]): Promise<void> {
    await this.#apply(paths.map((path) => this.#rowOf(path).delete()));
  }

  async #apply(operations: readonly Operation[]): Promise<void> {
    if (operations.length > 0) await this.#state.batch({ conditions: [], operations });
  }

  #rowOf(path: readonly string[]): typeof madeRows {
    return this.#rows.at(path.join('/'));
  }
}
