import { given } from '../../base/given.ts';
import { send } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { tombstones } from '../engine/rows/replication_rows.ts';
import { hasExpired } from '../engine/versions/deleted_versions.ts';
import type { LeasedRun } from '../jobs/lease.ts';
import { deleteRow, unchanged } from '../state/state_rows.ts';

const pageRows = 250;
const pagesPerStep = 8;
const pauseMs = 600_000;

/** Removes the tombstones of deleted versions once they refuse nothing any more. */
export class TombstoneSweep {
  readonly #context: EngineContext;
  #after: Uint8Array | undefined;
  #pausedUntilMs = -Infinity;

  constructor(context: EngineContext) {
    this.#context = context;
  }

  /** Continues the pass over all tombstones, if one is due. It takes the lease only to remove some. */
  async step(run: LeasedRun): Promise<void> {
    const context = this.#context;
    for (let pages = 0; pages < pagesPerStep && context.monotonicMs() >= this.#pausedUntilMs; pages++) {
      const { items, next } = await context.state.scan({
        table: 'state',
        prefix: tombstones.key,
        limit: pageRows,
        ...given({ startAfter: this.#after }),
      });
      const expired = items.filter(({ value }) => hasExpired(context, tombstones.decode(value)));
      const isMine = expired.length === 0 || (await run.keep());
      if (isMine && expired.length > 0) {
        // If one was renewed meanwhile, the page waits for the next pass.
        await send(context, {
          conditions: expired.map(({ key, value }) => unchanged(key, value)),
          operations: expired.map(({ key }) => deleteRow(key)),
          freesSpace: true,
        });
      }
      this.#after = isMine ? next : undefined;
      if (this.#after === undefined) this.#pausedUntilMs = context.monotonicMs() + pauseMs;
    }
  }
}
