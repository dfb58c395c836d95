import type { Operation } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';

const VERSION = 1;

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
  readonly #base: Buffer;

  constructor(state: GlobalState, bucket: string) {
    this.#state = state;
    this.#base = Buffer.from(`tree:made:${bucket}\0`);
  }

  async note(directories: readonly MadeDirectory[]): Promise<void> {
    await this.#apply(
      directories.map(({ path, identity }) => ({
        type: 'put',
        table: 'state',
        key: this.#rowKey(path),
        value: encodeRecord(VERSION, { identity }),
      })),
    );
  }

  async has({ path, identity }: MadeDirectory): Promise<boolean> {
    const bytes = await this.#state.get('state', this.#rowKey(path));
    if (bytes === undefined) return false;
    return decodeRecord(bytes, { kind: 'made directory', newest: VERSION }).text('identity') === identity;
  }

  async forget(paths: readonly (readonly string[])[]): Promise<void> {
    await this.#apply(paths.map((path) => ({ type: 'delete', table: 'state', key: this.#rowKey(path) })));
  }

  async #apply(operations: readonly Operation[]): Promise<void> {
    if (operations.length > 0) await this.#state.batch({ conditions: [], operations });
  }

  #rowKey(path: readonly string[]): Uint8Array {
    return Buffer.concat([this.#base, Buffer.from(path.join('/'), 'utf8')]);
  }
}
