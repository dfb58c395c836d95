import { hash, randomBytes } from 'node:crypto';
import { expect, it, vi } from 'vitest';

import { currentKey, deletedKey } from '../engine/rows/row_keys.ts';
import { encodeContent } from '../engine/rows/content_row.ts';
import { encodeDeleted } from '../engine/rows/deleted_row.ts';
import { partitionCount, partitionOf } from '../jobs/partitions.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { EngineContentIndex } from './content_index.ts';
import { decodeLocator } from './locator.ts';
import { openCluster, put } from './testing/cluster.ts';

it('does not take deleted content for live when garbage collection removes its rows between two reads', async () => {
  const { state, store } = await openCluster({ data: 3, parity: 2 });
  const { locator } = await put(store, randomBytes(100));
  const { contentId } = decodeLocator(locator);
  const index = new EngineContentIndex(state);
  await state.set('objects', contentId, encodeContent({ sizeBytes: 100, locator }));
  expect(await index.find(contentId)).toEqual(locator);

  await state.set('objects', deletedKey(contentId), encodeDeleted({ deletedMs: 1 }));
  const thenCollected = async <T>(read: Promise<T>): Promise<T> => {
    const answer = await read;
    await state.delete('objects', contentId);
    await state.delete('objects', deletedKey(contentId));
    return answer;
  };
  const [get, exists] = [state.get.bind(state), state.exists.bind(state)];
  vi.spyOn(state, 'get').mockImplementation((table, key) => thenCollected(get(table, key)));
  vi.spyOn(state, 'exists').mockImplementation((table, key) => thenCollected(exists(table, key)));
  expect(await index.find(contentId)).toBeUndefined();
});

it.each([
  ['all content', [undefined]],
  ['each partition', Array.from({ length: partitionCount }, (_, partition) => partition)],
])('lists %s without reading the rows of versions and deletions', async (_, partitions) => {
  const state = new MemoryState();
  const ids = Array.from({ length: 300 }, (_, i) => hash('sha256', `object ${i}`, 'buffer'));
  for (const [i, id] of ids.entries()) {
    await state.set('objects', id, encodeContent({ sizeBytes: 1, locator: id }));
    await state.set('objects', currentKey('bucket', `key ${i}`), Buffer.of(0));
    await state.set('objects', deletedKey(id), encodeDeleted({ deletedMs: 1 }));
  }
  const scan = vi.spyOn(state, 'scan');
  const index = new EngineContentIndex(state);
  const found: Uint8Array[] = [];
  for (const partition of partitions) {
    let startAfter: Uint8Array | undefined;
    do {
      const { contents, next } = await index.list({ startAfter, limit: 3, partition });
      for (const { contentId } of contents)
        expect(partition ?? partitionOf(contentId)).toBe(partitionOf(contentId));
      found.push(...contents.map(({ contentId }) => contentId));
      startAfter = next;
    } while (startAfter !== undefined);
  }
  expect(found).toEqual(ids.sort((a, b) => a.compare(b)));
  const pages = scan.mock.settledResults.flatMap((result) =>
    result.type === 'fulfilled' ? [result.value] : [],
  );
  expect(pages.flatMap(({ items }) => items).length).toBeLessThanOrEqual(300 + 2 * 3);
});
