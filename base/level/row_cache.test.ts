import { expect, it } from 'vitest';
import { RowCache } from './row_cache.ts';

const key = Buffer.from('key');

/** Reads the row from a database that has `stored` and answers after `answered`. */
async function read(cache: RowCache, stored: string | undefined, answered?: Promise<unknown>) {
  const [value] = await cache.read([key], async () => {
    await answered;
    return [stored === undefined ? undefined : Buffer.from(stored)];
  });
  const text = value && Buffer.from(value).toString();
  value?.fill(0);
  return text;
}

it.each(['old', '', undefined])(
  'remembers %o until the row is written, whatever readers do with it',
  async (value) => {
    const cache = new RowCache(10_000);
    for (const stored of [value, 'unread', 'unread']) expect(await read(cache, stored)).toBe(value);
    await cache.write([{ key }], async () => undefined);
    expect(await read(cache, 'new')).toBe('new');
    expect(cache).toMatchObject({ hits: 2, misses: 2 });
  },
);

it('keeps nothing of a read that a write overtook', async () => {
  const cache = new RowCache(10_000);
  const answered = Promise.withResolvers();
  const reading = read(cache, 'old', answered.promise);
  await cache.write([{ key }], async () => undefined);
  answered.resolve(undefined);
  expect([await reading, await read(cache, 'new')]).toEqual(['old', 'new']);
});

it('keeps nothing of a read that began during a write', async () => {
  const cache = new RowCache(10_000);
  await cache.write([{ key }], async () => expect(await read(cache, 'old')).toBe('old'));
  expect(await read(cache, 'new')).toBe('new');
});
