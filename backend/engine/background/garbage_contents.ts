import { essential, type Operation } from '../../../s3db/database.ts';
import { ConditionFailedError } from '../../../s3db/errors.ts';
import type { LeasedRun } from '../../lease.ts';
import { scanPages, type Row } from '../../state_rows.ts';
import type { EngineContext } from '../context.ts';
import { HeldGarbage } from './held_garbage.ts';
import { sameMs } from '../store_time.ts';
import { contentIdOfDeleted, deletedPrefix } from '../rows/row_keys.ts';
import { decodeContent, decodeDeleted, encodeDeleted } from '../rows/rows.ts';

const rowsPerPage = 1000;
const removalsAtOnce = 64;
const rowsPerBatch = 500;
const bytesPerBatch = 1024 * 1024;
/**
 * Share of the limit to which kept garbage is reduced once it exceeds the limit. Otherwise, every pass would have to
 * remove a little.
 */
const refill = 0.9;

/** Garbage that is kept because the last metadata backup references it. */
export interface GarbageHold {
  /**
   * Content deleted at or after this time is kept. Milliseconds since 1970, by the store's clock
   * (`GlobalState.timeMs`).
   */
  readonly sinceMs: number;
  /** Above this number of bytes, the oldest content is removed. */
  readonly limitBytes: number;
}

interface ContentSweepOptions extends LeasedRun {
  /** Minimum time between the deletion of content and the removal of its bytes. */
  readonly delayMs: number;
  readonly hold?: GarbageHold | undefined;
}

/**
 * One pass of garbage collection, which removes the bytes of deleted content. Whatever fails is tried again in the next
 * pass.
 */
export class ContentSweep {
  readonly #context: EngineContext;
  readonly #options: ContentSweepOptions;
  /** Shortest time until a row that this pass has read is due. */
  #restMs = Infinity;

  constructor(context: EngineContext, options: ContentSweepOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Removes what is due. Resolves with the time in milliseconds for which further passes have nothing to do, as far as the
   * rows show: 0 if something was due, because its removal may have failed.
   */
  async run(): Promise<number> {
    const { hold } = this.#options;
    const held = new HeldGarbage();
    await this.#eachPage(async (garbage) => {
      const isHeld = ({ storedMs }: DeletedContent): boolean =>
        hold !== undefined && storedMs >= hold.sinceMs;
      await this.#freeAll(garbage.filter((content) => !isHeld(content)));
      for (const { storedMs, sizeBytes } of await this.#measure(garbage.filter(isHeld))) {
        held.add(storedMs, sizeBytes);
      }
    });
    if (hold === undefined || held.excessBefore(hold.limitBytes) === undefined) return this.#restMs;
    const excessMs = held.excessBefore(hold.limitBytes * refill) ?? -Infinity;
    if (this.#options.signal.aborted) return 0;
    this.#context.logger.warn(
      { deletedBefore: new Date(excessMs).toISOString(), limitBytes: hold.limitBytes },
      'removing deleted content that the last backup of the metadata names, because it takes too much space: make a new backup',
    );
    await this.#eachPage((garbage) => this.#freeAll(garbage.filter(({ storedMs }) => storedMs < excessMs)));
    return 0;
  }

  /** Calls `visit` for each page of rows, with the content whose removal is due. */
  async #eachPage(visit: (garbage: readonly DeletedContent[]) => Promise<void>): Promise<void> {
    for await (const page of scanPages(this.#context.state, {
      table: 'objects',
      prefix: deletedPrefix(),
      limit: rowsPerPage,
    })) {
      if (this.#options.signal.aborted || !(await this.#options.keep())) {
        this.#restMs = 0;
        return;
      }
      await visit(
        page.items.flatMap(({ key, value }) => {
          const contentId = contentIdOfDeleted(key);
          if (contentId === undefined) return [];
          const deleted = decodeDeleted(value);
          const storedMs = deleted.storedMs ?? deleted.deletedMs;
          const leftMs = this.#leftMs({ ...deleted, storedMs });
          this.#restMs = Math.max(0, Math.min(this.#restMs, leftMs));
          if (leftMs > 0) return [];
          return [{ contentId, deletedKey: key, value, ...deleted, storedMs }];
        }),
      );
    }
  }

  /**
   * Returns the time until the delay has passed, both by the wall clock and by the store's time. So a single wrong clock
   * can't cause an early removal. A deletion in the future was recorded by a clock that was wrong then, and counts as
   * past.
   */
  #leftMs({ deletedMs, storedMs }: { readonly deletedMs: number; readonly storedMs: number }): number {
    const { clock, state } = this.#context;
    const { delayMs } = this.#options;
    // While the store's time isn't known, nothing is due.
    const storeMs = state.timeMs() ?? -Infinity;
    return Math.max(delayMs - Math.abs(clock() - deletedMs), storedMs + delayMs - storeMs - sameMs);
  }

  /**
   * Returns the size of each content. A size is looked up only once, then stored in the row that marks the content as
   * deleted.
   */
  async #measure(garbage: readonly DeletedContent[]): Promise<MeasuredContent[]> {
    const { state } = this.#context;
    const sizes: MeasuredContent[] = [];
    for (let at = 0; at < garbage.length; at += rowsPerBatch) {
      const measured = await Promise.all(
        garbage.slice(at, at + rowsPerBatch).map(async (content) => {
          const { deletedMs, storedMs } = content;
          if (content.sizeBytes !== undefined) return { deletedMs, storedMs, sizeBytes: content.sizeBytes };
          const bytes = await state.get('objects', content.contentId);
          const sizeBytes = bytes === undefined ? 0 : decodeContent(bytes).sizeBytes;
          const { deletedKey: key, value } = content;
          return { deletedMs, storedMs, sizeBytes, row: { key, value } };
        }),
      );
      sizes.push(...measured);
      await this.#noteSizes(measured);
    }
    return sizes;
  }

  async #noteSizes(measured: readonly MeasuredContent[]): Promise<void> {
    const news = measured.flatMap(({ row, ...deleted }) =>
      row === undefined ? [] : [{ ...row, next: encodeDeleted(deleted) }],
    );
    if (news.length === 0) return;
    try {
      await this.#context.state.batch({
        conditions: [essential, ...news.map(({ key, value }) => ({ table: 'objects', key, equals: value }))],
        operations: news.map(({ key, next }) => ({ type: 'put', table: 'objects', key, value: next })),
      });
    } catch (error) {
      // Another gateway changed the rows too. The next pass looks up the sizes again.
      if (!(error instanceof ConditionFailedError)) throw error;
    }
  }

  async #freeAll(garbage: readonly Garbage[]): Promise<void> {
    for (let at = 0; at < garbage.length; at += rowsPerBatch) {
      if (this.#options.signal.aborted) return;
      await this.#dropRows(await this.#removeAll(garbage.slice(at, at + rowsPerBatch)));
    }
  }

  /** Removes content, a few items in parallel. What fails stays for the next pass. */
  async #removeAll(garbage: readonly Garbage[]): Promise<FreedContent[]> {
    const waiting = [...garbage];
    const freed: FreedContent[] = [];
    const lanes = Array.from({ length: removalsAtOnce }, async () => {
      for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
        if (this.#options.signal.aborted) return;
        const content = await this.#tryRemove(next);
        if (content !== undefined) freed.push(content);
      }
    });
    await Promise.all(lanes);
    return freed;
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
    const bytes = await state.get('objects', garbage.contentId);
    contents.forget(garbage.contentId);
    if (bytes === undefined) return garbage;
    const content = decodeContent(bytes);
    const operations = content.locator === undefined ? [] : await data.remove(content.locator);
    const parts = content.parts ?? [];
    for (let at = 0; at < parts.length; at += rowsPerBatch) {
      const some = parts.slice(at, at + rowsPerBatch);
      const freed = await this.#removeAll(some.map(({ contentId }) => ({ contentId })));
      if ((await this.#dropRows(freed)) < some.length) return undefined;
    }
    return { ...garbage, bytes, operations };
  }

  /** Deletes the metadata rows of removed content. Returns for how many items this succeeded. */
  async #dropRows(freed: readonly FreedContent[]): Promise<number> {
    let dropped = 0;
    for (const group of bySize(freed)) dropped += await this.#dropGroup(group);
    return dropped;
  }

  async #dropGroup(group: readonly FreedContent[]): Promise<number> {
    try {
      await this.#context.state.batch({
        conditions: [
          essential,
          ...group.map(({ contentId, bytes }) =>
            bytes === undefined
              ? { table: 'objects', key: contentId, exists: false }
              : { table: 'objects', key: contentId, equals: bytes },
          ),
        ],
        operations: group.flatMap(({ contentId, deletedKey, operations = [] }) => [
          ...operations,
          { type: 'delete', table: 'objects', key: contentId },
          ...(deletedKey === undefined
            ? []
            : [{ type: 'delete' as const, table: 'objects', key: deletedKey }]),
        ]),
      });
      return group.length;
    } catch (error) {
      if (!(error instanceof ConditionFailedError)) throw error;
      // One of the contents was moved in the meantime; the next pass removes it from its new place. Delete the others
      // one by one.
      if (group.length === 1) return 0;
      let dropped = 0;
      for (const content of group) dropped += await this.#dropGroup([content]);
      return dropped;
    }
  }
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
    sizeBytes += content.bytes?.length ?? 0;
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
}

/** Garbage together with the row that marks it as deleted. */
interface DeletedContent extends Garbage {
  readonly deletedKey: Uint8Array;
  readonly value: Uint8Array;
  readonly deletedMs: number;
  /** Time of deletion by the store's clock. */
  readonly storedMs: number;
  readonly sizeBytes?: number;
}

interface MeasuredContent {
  readonly deletedMs: number;
  readonly storedMs: number;
  readonly sizeBytes: number;
  /** Row that marks the content as deleted, if it doesn't contain the size yet. */
  readonly row?: Row;
}

interface FreedContent extends Garbage {
  /** Value of the content row when it was read. Absent if there was no such row. */
  readonly bytes?: Uint8Array;
  /** Operations of the data store that queue the removal of what is left. */
  readonly operations?: readonly Operation[];
}
