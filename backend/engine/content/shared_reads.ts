import { encode } from 'cborg';
import { isDeepStrictEqual } from 'node:util';
import { decodeList } from '../../../base/bytes/cbor_record.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { removeUnchanged, scanPages } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { STATE_KEYS } from '../rows/row_keys.ts';
import { tagOf } from './running_reads.ts';

const version = 1;
/** Interval of the checks, and the age from which a read is listed. Twice this must be well below `scarceDelayMs`. */
const checkMs = 2000;
/** Time after which the row of a gateway that has stopped protects nothing any more. */
const validMs = 45_000;
const renewMs = 10_000;

/**
 * Lists the long reads of this engine in a row of the metadata, so that the garbage collector of another gateway doesn't
 * free their content early. The row is `[1, end of its validity by the store's time, [tags of the content]]`, and exists
 * only while there are such reads.
 */
export class SharedReads {
  readonly #context: EngineContext;
  readonly #key: Uint8Array;
  readonly #loop: WorkLoop;
  #listed: readonly number[] = [];
  #listedMs = -Infinity;

  constructor(context: EngineContext) {
    this.#context = context;
    this.#key = Buffer.concat([STATE_KEYS.readsPrefix(), context.randomBytes(16)]);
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
    if (tags.length === 0) await state.delete('state', this.#key);
    else await state.set('state', this.#key, encode([version, nowMs + validMs, tags]));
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
  for await (const page of scanPages(state, {
    table: 'state',
    prefix: STATE_KEYS.readsPrefix(),
    limit: 100,
  })) {
    for (const row of page.items) {
      const fields = decodeList(row.value, { kind: 'running reads' });
      if (fields.number() < nowMs) await removeUnchanged(state, row);
      else for (const tag of fields.numbers()) tags.add(tag);
    }
  }
  return { has: (contentId) => tags.has(tagOf(contentId)) };
}
