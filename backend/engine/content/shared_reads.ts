import { isDeepStrictEqual } from 'node:util';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { arrayOf, number } from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';
import { removeUnchanged } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { tagOf } from './running_reads.ts';

/** Interval of the checks, and the age from which a read is listed. Twice this must be well below `scarceDelayMs`. */
const checkMs = 2000;
/** Time after which the row of a gateway that has stopped protects nothing any more. */
const validMs = 45_000;
const renewMs = 10_000;

interface ListedReads {
  /** End of the row's validity by the store's time. */
  readonly untilMs: number;
  readonly tags: readonly number[];
}

const listedReads = defineRow<ListedReads>({
  key: 'engine:reads:',
  kind: 'running reads',
  version: 1,
  format: 'list',
  fields: { untilMs: number, tags: arrayOf(number) },
});

/**
 * Lists the long reads of this engine in a row of the metadata, so that the garbage collector of another gateway doesn't
 * free their content. The row exists only while there are such reads.
 */
export class SharedReads {
  readonly #context: EngineContext;
  readonly #row: StateRow<ListedReads>;
  readonly #loop: WorkLoop;
  #listed: readonly number[] = [];
  #listedMs = -Infinity;

  constructor(context: EngineContext) {
    this.#context = context;
    this.#row = listedReads.at(context.randomBytes(16));
    this.#loop = new WorkLoop({
      name: 'the list of running reads',
      turn: () => this.#update().then(() => checkMs),
      failed: (error) => {
        // Other parts report a database that is away.
        const level = error instanceof UnavailableError ? 'debug' : 'warn';
        context.logger[level](
          { err: error },
          'could not tell other gateways about running downloads; will retry',
        );
        return checkMs;
      },
    });
  }

  start(): void {
    this.#loop.start();
  }

  /** Stops the updates. A row that is left expires. */
  close(): Promise<void> {
    return this.#loop.close();
  }

  async #update(): Promise<void> {
    const { state, reads, clock } = this.#context;
    const tags = reads.tagsOlderThan(checkMs);
    const nowMs = Math.floor(state.timeMs() ?? clock());
    const isFresh = tags.length === 0 || nowMs - this.#listedMs < renewMs;
    if (isFresh && isDeepStrictEqual(tags, this.#listed)) return;
    if (tags.length === 0) await state.delete('state', this.#row.key);
    else await this.#row.write(state, { untilMs: nowMs + validMs, tags });
    this.#listed = tags;
    this.#listedMs = nowMs;
  }
}

/** Returns the content that gateways list as being read. Deletes the rows that have expired by the store's time `nowMs`. */
export async function readsOfGateways(
  state: GlobalState,
  nowMs: number,
): Promise<{ has(contentId: Uint8Array): boolean }> {
  const tags = new Set<number>();
  for await (const { key, bytes, row } of listedReads.scan(state, { pageRows: 100 })) {
    // A row that can't be removed has just been renewed, as after an outage of the database.
    if (row.untilMs < nowMs && (await removeUnchanged(state, { key, value: bytes }))) continue;
    for (const tag of row.tags) tags.add(tag);
  }
  return { has: (contentId) => tags.has(tagOf(contentId)) };
}
