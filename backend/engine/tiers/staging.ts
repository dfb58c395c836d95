import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { essential, type Condition, type Operation } from '../../../s3db/database.ts';
import { ConditionFailedError } from '../../../s3db/errors.ts';
import { scanPages } from '../../state/state_rows.ts';
import { commit, type Proposal } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { makeGarbage } from '../versions/version_change.ts';

const VERSION = 1;
const prefix = Buffer.from('engine:staged:');
/** Time without a renewal after which the gateway that makes a copy counts as gone. */
const validMs = 30_000;

/** The copy was given up, by this gateway or by the garbage collector. */
export class AbandonedError extends Error {
  override readonly name = 'AbandonedError';
}

type Rows = Omit<Proposal<undefined>, 'result'>;

/**
 * A copy of content to which no version refers yet. A row stands for it, and every batch of the copy requires that row. The
 * batch that deletes the row either gives the copy to a version or makes it garbage, so exactly one of the two happens.
 */
export class Staging {
  readonly #context: EngineContext;
  readonly #key: Uint8Array;
  readonly #exists: Condition;
  readonly #freesSpace: boolean;

  constructor(
    context: EngineContext,
    copy: { readonly contentId: Uint8Array; readonly freesSpace: boolean },
  ) {
    this.#context = context;
    this.#key = Buffer.concat([prefix, copy.contentId]);
    this.#exists = { table: 'state', key: this.#key, exists: true };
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
      if (round > 0 && !(await this.#context.state.exists('state', this.#key)))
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
      return {
        ...rows,
        operations: [...rows.operations, { type: 'delete', table: 'state', key: this.#key }],
      };
    });
  }

  /** Makes the copy garbage, unless `finish` was applied. */
  async abandon(): Promise<void> {
    await abandon(this.#context, { table: 'state', key: this.#key, exists: true }).catch((error: unknown) => {
      this.#context.logger.warn({ err: error }, 'could not give up a copy; the garbage collector will do it');
    });
  }

  #renewal(): Operation {
    const { state, clock } = this.#context;
    const value = encodeRecord(VERSION, { renewedMs: Math.floor(state.timeMs() ?? clock()) });
    return { type: 'put', table: 'state', key: this.#key, value };
  }
}

/** Makes garbage of the copies whose gateways are gone. */
export async function abandonStaleCopies(context: EngineContext): Promise<void> {
  for await (const page of scanPages(context.state, { table: 'state', prefix, limit: 100 })) {
    for (const { key, value } of page.items) {
      const renewedMs = decodeRecord(value, { kind: 'staged copy', newest: VERSION }).integer('renewedMs');
      if (Math.abs((context.state.timeMs() ?? renewedMs) - renewedMs) > validMs)
        await abandon(context, { table: 'state', key, equals: value });
    }
  }
}

async function abandon(context: EngineContext, row: Condition & { readonly key: Uint8Array }): Promise<void> {
  const { key } = row;
  try {
    await context.state.batch({
      conditions: [essential, row],
      operations: [
        { type: 'delete', table: 'state', key },
        makeGarbage(context, key.subarray(prefix.length)),
      ],
    });
  } catch (error) {
    // The copy was finished, renewed or given up meanwhile.
    if (!(error instanceof ConditionFailedError)) throw error;
  }
}
