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
import { decodeContent, ownedParts } from '../rows/content_row.ts';
import { leaveTier, releaseFromTier } from '../content/tier_ledger.ts';
import { disown, isAnyShared, release } from './shared_content.ts';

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

  /** Returns how many of the contents are gone, or have been left to the copies that share them. */
  async free(garbage: readonly Omit<Garbage, 'mayBeShared'>[]): Promise<number> {
    if (garbage.length === 0) return 0;
    const mayBeShared = await isAnyShared(this.#context, this.#signal);
    if (mayBeShared === undefined) return 0;
    let freed = 0;
    for (let at = 0; at < garbage.length && !this.#signal.aborted; at += rowsPerBatch) {
      const some = garbage.slice(at, at + rowsPerBatch);
      freed += await this.#freeSome(some.map((one) => ({ ...one, mayBeShared })));
    }
    return freed;
  }

  /**
   * Content that stays shared comes in a batch of its own. Beside the removal of its last reference, each would count on the
   * other to free it.
   */
  async #freeSome(garbage: readonly Garbage[]): Promise<number> {
    const removed = await this.#removeAll(garbage);
    const shared = removed.filter(({ staysShared }) => staysShared === true);
    const freed = await this.#dropRows(removed.filter(({ staysShared }) => staysShared !== true));
    return freed + (await this.#dropRows(await this.#removeAll(shared.map(({ garbage }) => garbage))));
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
    const context = this.#context;
    const { state, data, contents } = context;
    const { contentId, deletedMs, storedMs, mayBeShared } = garbage;
    const row = { table: 'objects', key: contentId } as const;
    const bytes = await state.get(row.table, row.key);
    contents.forget(contentId);
    if (bytes === undefined) return { garbage, unchanged: { ...row, exists: false }, rows: [] };
    const content = decodeContent(bytes);
    const { locator, tier, sharedFrom } = content;
    const disowned = mayBeShared && sharedFrom === undefined ? await disown(context, contentId) : undefined;
    const rows: Batch[] = disowned === undefined ? [] : [disowned];
    if (disowned?.staysShared === true)
      return { garbage, staysShared: true, rows: [...rows, await leaveTier(context, { tier, contentId })] };
    // Inline content never moves. A condition on its row would write all its bytes to the database's log once more.
    if (locator !== undefined && data.isInline?.(locator) === true) return { garbage, rows };
    if (locator !== undefined) rows.push({ conditions: [], operations: await data.remove(locator) });
    const parts = ownedParts(content).map((id) => ({ contentId: id, deletedMs, storedMs, mayBeShared }));
    for (let at = 0; at < parts.length; at += rowsPerBatch) {
      const some = parts.slice(at, at + rowsPerBatch);
      if ((await this.#freeSome(some)) < some.length) return undefined;
    }
    if (sharedFrom !== undefined)
      rows.push(await release(context, { sharedFrom, holderId: contentId }, garbage));
    if (tier !== undefined) rows.push(await releaseFromTier(context, { contentId, row: content }));
    return { garbage, unchanged: { ...row, equals: bytes }, rows };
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
      ...group.flatMap(({ rows }) => rows.flatMap(({ conditions }) => conditions)),
    ],
    operations: group.flatMap(({ garbage: { contentId, deletedKey }, staysShared, rows }) => [
      ...rows.flatMap(({ operations }) => operations),
      ...[staysShared === true ? undefined : contentId, deletedKey].flatMap((key): Operation[] =>
        key === undefined ? [] : [{ type: 'delete', table: 'objects', key }],
      ),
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

interface Garbage {
  readonly contentId: Uint8Array;
  /**
   * Key of the row that marks the content as deleted. Absent for parts of a deleted object, because only the object has
   * such a row.
   */
  readonly deletedKey?: Uint8Array;
  /** When it was deleted, by both clocks. */
  readonly deletedMs: number;
  readonly storedMs: number;
  /** False if the store has no references at all. */
  readonly mayBeShared: boolean;
}

interface FreedContent {
  readonly garbage: Garbage;
  /** Whether copies still need the content, so that only its mark goes. */
  readonly staysShared?: true;
  /** Condition that the content's row is as it was read. Absent if the content can't move. */
  readonly unchanged?: Condition;
  /** Rows that queue the removal of what is left, and that keep references and tiers up to date. */
  readonly rows: readonly Batch[];
}
