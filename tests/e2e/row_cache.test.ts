import { afterAll, beforeAll, expect, test } from 'vitest';
import { succeed } from '../campaign/cluster/s3_calls.ts';
import { GrowingStore, outsideId } from '../campaign/row_cache/growing_store.ts';
import { look, stories } from '../campaign/row_cache/stories.ts';
import type { S3Caller } from '../harness/s3_caller.ts';

let store: GrowingStore;
let writer: S3Caller;
let readers: S3Caller[];

const quietKey = '/quiet/key';

async function expectFreshReads(suffix: string): Promise<void> {
  for (const [name, prepare] of Object.entries(stories)) {
    const { path, shows, step } = await prepare(writer, `${name}-${suffix}`);
    const expectAll = async (state: string): Promise<void> =>
      expect(await Promise.all(readers.map((reader) => look(reader, path))), name).toEqual(
        readers.map(() => state),
      );
    await expectAll(shows);
    for (const next of [0, 1, 2, 3, 4, 5].map(step)) {
      await succeed(writer, next.call);
      await expectAll(next.shows);
      // The followers count the write later than the leader, which may have made the first copies useless.
      await expectAll(next.shows);
    }
  }
}

beforeAll(async () => {
  store = await GrowingStore.start();
  writer = store.connect();
  readers = Array.from({ length: 8 }, () => store.connect());
  await succeed(writer, { method: 'PUT', path: '/quiet' });
});

afterAll(() => store.close());

test('four gateway threads cache rows, and show each write at once', async () => {
  await store.untilCaching(writer, quietKey);
  await expectFreshReads('alone');
});

test('the cache is off while a replica of another process is a member', async () => {
  await store.grow();
  expect(await store.readsPerHead(writer, quietKey)).toBeGreaterThanOrEqual(1);
  await store.transfer(outsideId);
  await expectFreshReads('grown');
  await store.shrink();
  await store.untilCaching(writer, quietKey);
});
