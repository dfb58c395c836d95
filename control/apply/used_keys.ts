import { createHmac } from 'node:crypto';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Declaration, DeclaredKey } from './declaration.ts';
import { stateKey } from '../../backend/state/keys.ts';
import { putRow } from '../../backend/state/state_rows.ts';

const prefix = 'declared-key:';
const rowsPerBatch = 100;

/**
 * Remembers the key pairs that a start has applied, so that no later start brings back one that was removed or replaced,
 * such as after a leak. Each has a row in table `state`: the prefix and an HMAC of the pair, with the value 1.
 */
export class UsedKeys {
  readonly used = new Set<DeclaredKey>();
  readonly #newRows: Uint8Array[] = [];
  readonly #state: GlobalState;

  private constructor(state: GlobalState) {
    this.#state = state;
  }

  static async read(
    { users = {} }: Declaration,
    { state, clusterSecret }: { readonly state: GlobalState; readonly clusterSecret: Uint8Array },
  ): Promise<UsedKeys> {
    const keys = new UsedKeys(state);
    for (const key of Object.values(users).flatMap((user) => user.keys)) {
      const pair = `${prefix}${key.access_key_id}:${key.secret_access_key}`;
      const row = stateKey(prefix, createHmac('sha256', clusterSecret).update(pair).digest('hex'));
      if ((await state.get('state', row)) === undefined) keys.#newRows.push(row);
      else keys.used.add(key);
    }
    return keys;
  }

  /** Call it only when the keys are stored: after a crash in between, they would never be made. */
  async noteAll(): Promise<void> {
    for (let at = 0; at < this.#newRows.length; at += rowsPerBatch) {
      const operations = this.#newRows
        .slice(at, at + rowsPerBatch)
        .map((key) => putRow(key, Uint8Array.of(1)));
      await this.#state.batch({ conditions: [], operations });
    }
  }
}
