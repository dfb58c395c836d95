import { expect, test } from 'vitest';
import { hiddenKeysNote } from './notes.ts';
import { openStores, put } from './testing/stores.ts';

async function listingsOf(keys: readonly string[], notes: string[]): Promise<number> {
  const { source, remotes, start, run, verify } = await openStores();
  for (const key of keys) await put(source, key);
  await start({ notes });
  await run();
  expect(await verify()).toMatchObject({ state: 'verified', versions: keys.length });
  return remotes.calls.filter(({ query }) => query.has('versions')).length;
}

test('only a MinIO with a key below another one gets more requests', async () => {
  const ordinary = ['a', 'a-b/c', 'd/', 'd/e/', 'd/e/f'];
  const usual = await listingsOf(ordinary, []);
  expect(await listingsOf(ordinary, [hiddenKeysNote])).toBe(usual);
  expect(await listingsOf(['a', 'a/', 'a/b/c'], [])).toBe(usual);
  expect(await listingsOf(['a', 'a/b/c', 'a/b/d'], [hiddenKeysNote])).toBe(usual + 2 * 2);
  expect(await listingsOf(['a', 'a/', 'a/b/c'], [hiddenKeysNote])).toBeLessThan(usual + 2 * 300);
});
