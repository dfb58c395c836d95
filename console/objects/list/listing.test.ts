import { expect, test } from 'vitest';
import { Listing } from './listing.ts';

/** Lists sorted numbers as keys. The token is the last key of the previous page. */
function listingOf(keys: readonly number[], pageSize = 1000): Listing {
  return new Listing(async (token) => {
    const start = token === '' ? 0 : keys.indexOf(Number(token), Math.max(0, Number(token) - 10)) + 1;
    const entries = keys.slice(start, start + pageSize).map((key) => ({ key: String(key) }));
    return { entries, next: start + pageSize < keys.length ? entries.at(-1)?.key : undefined };
  });
}

function numbers(length: number): number[] {
  return Array.from({ length }, (_, at) => at);
}

test('reaches any of a million rows and keeps only a few pages', async () => {
  const listing = listingOf(numbers(1e6));
  await listing.show(0, 30);
  expect(listing).toMatchObject({ count: 1000, isComplete: false });
  await listing.seekEnd(true);
  expect(listing).toMatchObject({ count: 1e6, isComplete: true });
  for (const index of [999_999, 500_000, 1999, 0]) {
    await listing.show(index, index + 30);
    expect(listing.at(index)?.key).toBe(String(index));
  }
  expect(numbers(1000).filter((page) => listing.at(page * 1000) !== undefined)).toHaveLength(8);
});

test('neither repeats nor skips a key after changes, also with short pages', async () => {
  const keys = numbers(95);
  const listing = listingOf(keys, 7);
  await listing.show(0, 30);
  for (const change of [
    () => keys.splice(3, 9),
    () => keys.push(95, 96, 97, 98, 99, 100),
    () => keys.splice(0),
  ]) {
    change();
    await listing.refresh();
    expect(numbers(listing.count).map((index) => Number(listing.at(index)?.key))).toEqual(keys);
  }
});

test('reports an error, and tries again only on a refresh', async () => {
  let calls = 0;
  const listing = new Listing(() => Promise.reject(new Error(`failure ${++calls}`)));
  await listing.show(0, 30);
  await listing.show(1, 31);
  expect(listing.error).toBe('failure 1');
  await listing.refresh();
  expect(listing.error).toBe('failure 2');
});
