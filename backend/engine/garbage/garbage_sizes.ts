import { given } from '../../../base/given.ts';
import { essential, maxRowLocks } from '../../../s3db/database.ts';
import { tryBatch } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { sizeOf, type Size } from '../content/stored_size.ts';
import { encodeDeleted, type DeletedRow } from '../rows/deleted_row.ts';
import { isUsedByOthers } from './shared_content.ts';

const rowsAtOnce = 500;

/** Garbage together with the row that marks it as deleted. */
export interface DeletedContent extends DeletedRow {
  readonly contentId: Uint8Array;
  readonly deletedKey: Uint8Array;
  readonly value: Uint8Array;
  /** Time of deletion by the store's clock. */
  readonly storedMs: number;
}

/** If `isStillUsed`, other objects have its bytes for now, so it counts as empty and its size isn't stored. */
export type MeasuredContent = DeletedContent & Size & { readonly isStillUsed?: true };

/** Returns whether measured garbage is in a tier: neither in the metadata nor on the disks. Its removal frees no space here. */
export function isInTier({ sizeBytes, isInline }: DeletedContent): boolean {
  return sizeBytes === 0 && isInline === false;
}

/** Returns the garbage with its sizes. They are looked up unless `noteSizes` has stored them. */
export async function measure(
  context: EngineContext,
  garbage: readonly DeletedContent[],
): Promise<MeasuredContent[]> {
  const measured: MeasuredContent[] = [];
  for (let at = 0; at < garbage.length; at += rowsAtOnce) {
    const some = garbage.slice(at, at + rowsAtOnce).map(async (content) => {
      const { contentId, sizeBytes, isInline } = content;
      if (sizeBytes !== undefined && isInline !== undefined) return { ...content, sizeBytes, isInline };
      const size = await sizeOf(context, contentId);
      return size.isInline || size.sizeBytes === 0 || !(await isUsedByOthers(context, contentId))
        ? { ...content, ...size }
        : { ...content, ...size, sizeBytes: 0, isStillUsed: true as const };
    });
    measured.push(...(await Promise.all(some)));
  }
  return measured;
}

/** Stores the sizes in the rows that mark the content as deleted, so that each is looked up only once. */
export async function noteSizes(context: EngineContext, garbage: readonly MeasuredContent[]): Promise<void> {
  const news = garbage
    .filter(({ isStillUsed }) => isStillUsed !== true)
    .flatMap(
      ({
        deletedKey: key,
        value,
        deletedMs,
        storedMs,
        sizeBytes,
        isInline,
        isMoved,
        isRecoded,
        isUrgent,
      }) => {
        const next = encodeDeleted({
          deletedMs,
          storedMs,
          sizeBytes,
          isInline,
          ...given({ isMoved, isRecoded, isUrgent }),
        });
        return Buffer.compare(next, value) === 0 ? [] : { key, value, next };
      },
    );
  for (let at = 0; at < news.length; at += maxRowLocks)
    await replace(context, news.slice(at, at + maxRowLocks));
}

async function replace(
  context: EngineContext,
  news: readonly { readonly key: Uint8Array; readonly value: Uint8Array; readonly next: Uint8Array }[],
): Promise<void> {
  // If another gateway has changed the rows too, the next pass looks up the sizes again.
  await tryBatch(context.state, {
    conditions: [essential, ...news.map(({ key, value }) => ({ table: 'objects', key, equals: value }))],
    operations: news.map(({ key, next }) => ({ type: 'put', table: 'objects', key, value: next })),
  });
}
