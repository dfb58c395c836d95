import { essential, type Condition, type Operation } from '../../../s3db/database.ts';
import { integer } from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';
import { deleteRow, tryBatch } from '../../state/state_rows.ts';
import { commit, type Proposal } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { makeGarbage } from '../versions/version_change.ts';

/** By the ID of the copy. */
const stagedCopies = defineRow({
  key: 'engine:staged:',
  kind: 'staged copy',
  version: 1,
  fields: { renewedMs: integer },
});
/** Time without a renewal after which the gateway that makes a copy counts as gone. */
const validMs = 30_000;

/** The copy was given up, by this gateway or by the garbage collector. */
export class AbandonedError extends Error {
  override readonly name = 'AbandonedError';
}

type RowCondition = Condition & { readonly key: Uint8Array };
type Rows = Omit<Proposal<undefined>, 'result'>;

/**
 * A copy of content to which no version refers yet. A row stands for it, and every batch of the copy requires that row. The
 * batch that deletes the row either gives the copy to a version or makes it garbage, so exactly one of the two happens.
 */
export class Staging {
  readonly #context: EngineContext;
  readonly #row: StateRow<{ readonly renewedMs: number }>;
  readonly #exists: RowCondition;
  readonly #freesSpace: boolean;

  constructor(
    context: EngineContext,
    copy: { readonly contentId: Uint8Array; readonly freesSpace: boolean },
  ) {
    this.#context = context;
    this.#row = stagedCopies.at(copy.contentId);
    this.#exists = { table: 'state', key: this.#row.key, exists: true };
    this.#freesSpace = copy.freesSpace;
  }

  async begin(operations: readonly Operation[]): Promise<void> {
    const rows = { conditions: [], operations: [this.#renewal(), ...operations] };
    await commit(this.#context, async () => ({ ...rows, freesSpace: this.#freesSpace, result: undefined }));
  }

  renew(): Promise<void> {
    return this.commit(async () => ({ conditions: [], operations: [this.#renewal()] }));
  }

  /** @throws AbandonedError, and as `commit` */
  async commit(attempt: (round: number) => Promise<Rows>): Promise<void> {
    await commit(this.#context, async (round) => {
      if (round > 0 && !(await this.#context.state.exists('state', this.#row.key)))
        throw new AbandonedError('the copy was given up, because its gateway was silent for too long');
      const rows = await attempt(round);
      const conditions = [this.#exists, ...rows.conditions];
      return { ...rows, conditions, freesSpace: this.#freesSpace, result: undefined };
    });
  }

  /** Commits the batch that makes a version refer to the copy. */
  finish(attempt: () => Promise<Rows>): Promise<void> {
    return this.commit(async () => {
      const rows = await attempt();
      return { ...rows, operations: [...rows.operations, this.#row.delete()] };
    });
  }

  /** Makes the copy garbage, unless `finish` was applied. */
  async abandon(): Promise<void> {
    await abandon(this.#context, this.#exists).catch((error: unknown) => {
      this.#context.logger.warn({ err: error }, 'could not give up a copy; the garbage collector will do it');
    });
  }

  #renewal(): Operation {
    const { state, clock } = this.#context;
    return this.#row.put({ renewedMs: Math.floor(state.timeMs() ?? clock()) });
  }
}

/** Yields the content IDs of the copies that are being made. */
export async function* stagedIds({ state }: EngineContext): AsyncGenerator<Uint8Array> {
  for await (const { key } of stagedCopies.scan(state)) yield key.subarray(stagedCopies.key.length);
}

/** Makes garbage of the copies whose gateways are gone. */
export async function abandonStaleCopies(context: EngineContext): Promise<void> {
  for await (const { key, bytes, row } of stagedCopies.scan(context.state, { pageRows: 100 })) {
    if (Math.abs((context.state.timeMs() ?? row.renewedMs) - row.renewedMs) > validMs)
      await abandon(context, { table: 'state', key, equals: bytes });
  }
}

async function abandon(context: EngineContext, row: RowCondition): Promise<void> {
  // The condition fails if the copy was finished, renewed or given up meanwhile.
  await tryBatch(context.state, {
    conditions: [essential, row],
    operations: [deleteRow(row.key), makeGarbage(context, row.key.subarray(stagedCopies.key.length))],
  });
}
