import { randomBytes } from 'node:crypto';
import { expect, it, vi } from 'vitest';

import { deletedKey } from '../engine/rows/row_keys.ts';
import { encodeContent, encodeDeleted } from '../engine/rows/rows.ts';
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
