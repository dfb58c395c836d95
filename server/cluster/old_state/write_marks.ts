import type { NodeLineage } from '../../../backend/distributed/audit/node_lineage.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import { lineageKey } from '../../../backend/state/lineage.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import type { StateGate } from '../../process/state_gate.ts';

interface WriteMarksOptions {
  readonly state: GlobalState;
  readonly gate: Pick<StateGate, 'takeWritten'>;
  readonly marks: Pick<NodeLineage, 'compare'>;
}

const everyMs = 5000;

/**
 * Gives the shard nodes new lineage marks after this process has changed the metadata. The audit renews them only when
 * shards change, and small objects, deletions and users change none.
 */
export class WriteMarks {
  readonly #options: WriteMarksOptions;
  /** The lineage row as it was after the writes that no mark follows yet. */
  #rowAfterWrites: string | undefined;
  #markedMs = -Infinity;

  constructor(options: WriteMarksOptions) {
    this.#options = options;
  }

  /** Renews the marks if that is due, and no other process has done it. */
  async follow(): Promise<void> {
    const { state, gate } = this.#options;
    if (this.#rowAfterWrites === undefined && !gate.takeWritten()) return;
    const row = byteString((await state.get('state', lineageKey)) ?? new Uint8Array());
    this.#rowAfterWrites ??= row;
    if (row === this.#rowAfterWrites) {
      if (performance.now() - this.#markedMs < everyMs) return;
      await this.#options.marks.compare({ raise: true });
    }
    this.#rowAfterWrites = undefined;
    this.#markedMs = performance.now();
  }

  /** Renews them for the last writes before a stop. */
  async finish(): Promise<void> {
    const { gate, marks } = this.#options;
    if (gate.takeWritten() || this.#rowAfterWrites !== undefined) await marks.compare({ raise: true });
  }
}
