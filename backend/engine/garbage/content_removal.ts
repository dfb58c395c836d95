import type { Job } from '../../../base/async/job.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import {
  essential,
  maxRowLocks,
  type Batch,
  type Condition,
  type Operation,
} from '../../../s3db/database.ts';
import { withinRowLocks } from '../../../s3db/locked_rows.ts';
import { tryBatch } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { decodeContent } from '../rows/content_row.ts';
import { releaseFromTier } from '../tiers/tier_ledger.ts';

const removalsAtOnce = 64;
/** Each content has two rows. */
const rowsPerBatch = maxRowLocks / 2;
const bytesPerBatch = 1024 * 1024;

/** Removes the bytes of deleted content, and then its rows. What fails stays marked as deleted. */
export class ContentRemoval {
  readonly #context: EngineContext;
  readonly #signal: AbortSignal;
  readonly #job: Job | undefined;

  /** @param options.job the job whose admission applies; without one, nothing waits for clients */
  constructor(
    context: EngineContext,
    { signal, job }: { readonly signal: AbortSignal; readonly job: Job | undefined },
  ) {
    this.#job = job;
    this.#context = context;
    this.#signal = signal;
  }

  /** Returns how many of the contents are gone. */
  async free(garbage: readonly Garbage[]): Promise<number> {
    let freed = 0;
    for (let at = 0; at < garbage.length && !this.#signal.aborted; at += rowsPerBatch) {
      freed += await this.#dropRows(await this.#removeAll(garbage.slice(at, at + rowsPerBatch)));
    }
    return freed;
  }

  /** Removes content, a few items in parallel. What fails stays for the next pass. */
  async #removeAll(garbage: readonly Garbage[]): Promise<FreedContent[]> {
    const signal = this.#signal;
    const remove = async (one: Garbage): Promise<FreedContent | undefined> =>
      signal.aborted ? undefined : this.#tryRemove(one);
    const freed = await (this.#job?.map(garbage, { lanes: removalsAtOnce, signal }, remove) ??
      mapConcurrently(garbage, removalsAtOnce, remove));
    return freed.filter((content) => content !== undefined);
  }

  async #tryRemove(garbage: Garbage): Promise<FreedContent | undefined> {
    try {
      return await this.#remove(garbage);
    } catch (error) {
      const id = Buffer.from(garbage.contentId).toString('hex');
      this.#context.logger.warn(
        { err: error, contentId: id },
        'could not remove deleted content; will retry',
      );
      return undefined;
    }
  }

  /**
   * Removes the bytes of content. Afterwards the caller deletes the content row and, in the same batch, the row that
   * marks it as deleted, so an interrupted removal is found again. The parts of an object are removed completely before
   * the object's own row, because that row lists them.
   */
  async #remove(garbage: Garbage): Promise<FreedContent | undefined> {
    const { state, data, contents } = this.#context;
    const row = { table: 'objects', key: garbage.contentId } as const;
    const bytes = await state.get(row.table, row.key);
    contents.forget(garbage.contentId);
    if (bytes === undefined) return { ...garbage, unchanged: { ...row, exists: false } };
    const content = decodeContent(bytes);
    // Inline content never moves. A condition on its row would write all its bytes to the database's log once more.
    if (content.locator !== undefined && data.isInline?.(content.locator) === true) return garbage;
    const operations = content.locator === undefined ? [] : await data.remove(content.locator);
    const parts = content.parts ?? [];
    for (let at = 0; at < parts.length; at += rowsPerBatch) {
      const some = parts.slice(at, at + rowsPerBatch);
      const freed = await this.#removeAll(some.map(({ contentId }) => ({ contentId })));
      if ((await this.#dropRows(freed)) < some.length) return undefined;
    }
    const unchanged = { ...row, equals: bytes };
    if (content.tier === undefined) return { ...garbage, unchanged, operations };
    return { ...garbage, unchanged, ...(await releaseFromTier(this.#context, { ...garbage, row: content })) };
  }

  /** Deletes the metadata rows of removed content. Returns for how many items this succeeded. */
  async #dropRows(freed: readonly FreedContent[]): Promise<number> {
    let dropped = 0;
    // Content in a tier, or with shards on nodes that are down, also has rows in table `state`.
    for (const some of withinRowLocks(freed, (content) => dropping([content])))
      for (const group of bySize(some)) dropped += await this.#dropGroup(group);
    return dropped;
  }

  async #dropGroup(group: readonly FreedContent[]): Promise<number> {
    if (await tryBatch(this.#context.state, dropping(group))) return group.length;
    // One of the contents was moved in the meantime; the next pass removes it from its new place. Delete the others
    // one by one.
    if (group.length === 1) return 0;
    let dropped = 0;
    for (const content of group) dropped += await this.#dropGroup([content]);
    return dropped;
  }
}

/** Returns the batch that deletes the rows of removed content. */
function dropping(group: readonly FreedContent[]): Batch {
  return {
    conditions: [
      essential,
      ...group.flatMap(({ unchanged }) => unchanged ?? []),
      ...group.flatMap(({ conditions = [] }) => conditions),
    ],
    operations: group.flatMap(({ contentId, deletedKey, operations = [] }) => [
      ...operations,
      { type: 'delete', table: 'objects', key: contentId },
      ...(deletedKey === undefined ? [] : [{ type: 'delete' as const, table: 'objects', key: deletedKey }]),
    ]),
  };
}

/**
 * Groups removed content so that each batch has rows of about 1 MiB. A row that lists 10,000 parts is big, and a batch
 * is limited to 8 MiB.
 */
function* bySize(freed: readonly FreedContent[]): Generator<FreedContent[]> {
  let group: FreedContent[] = [];
  let sizeBytes = 0;
  for (const content of freed) {
    group.push(content);
    if (content.unchanged !== undefined && 'equals' in content.unchanged)
      sizeBytes += content.unchanged.equals.length;
    if (sizeBytes < bytesPerBatch) continue;
    yield group;
    group = [];
    sizeBytes = 0;
  }
  if (group.length > 0) yield group;
}

export interface Garbage {
  readonly contentId: Uint8Array;
  /**
   * Key of the row that marks the content as deleted. Absent for parts of a deleted object, because only the object has
   * such a row.
   */
  readonly deletedKey?: Uint8Array;
}

interface FreedContent extends Garbage {
  /** Condition that the content's row is as it was read. Absent if the content can't move. */
  readonly unchanged?: Condition;
  /** Conditions of `operations`. */
  readonly conditions?: readonly Condition[];
  /** Operations that queue the removal of what is left. */
  readonly operations?: readonly Operation[];
}
