import type { BackgroundCheck } from './background_check.ts';
import type { LevelCursor, LevelRange } from './level_database.ts';

interface Reading<T> {
  readonly check: BackgroundCheck;
  readonly range: LevelRange;
  readonly keyOf: (item: T) => Uint8Array;
}

/** Returns a cursor that holds each page back until the tables that it was read from have passed their check. */
export function checkedCursor<T>(
  cursor: LevelCursor<T>,
  { check, range, keyOf }: Reading<T>,
): LevelCursor<T> {
  const isReverse = range.reverse === true;
  const end = isReverse ? range.gte : range.lt;
  let position = isReverse ? range.lt : range.gte;
  let left = range.limit === undefined || range.limit < 0 ? Infinity : range.limit;
  return {
    nextv: async (size) => {
      const from = position;
      const page = await cursor.nextv(size);
      if (!check.isPending || left === 0) return page;
      left -= page.length;
      // Damaged keys can be out of order, and can lie before the start.
      const keys = page.map(keyOf);
      if (from !== undefined && keys.length > 0) keys.push(from);
      keys.sort((a, b) => Buffer.compare(a, b));
      // An empty page says that the rest of the range has no rows.
      const to = keys.at(isReverse ? 0 : -1) ?? end;
      position = to;
      await check.cover([
        isReverse ? { first: to, last: from, ahead: 'before' } : { first: from, last: to, ahead: 'after' },
      ]);
      return page;
    },
    seek: (target) => {
      position = target;
      cursor.seek(target);
    },
    close: () => cursor.close(),
  };
}
