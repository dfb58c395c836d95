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
  const keys = [contentId, deletedKey(contentId)];
  for (const method of ['get', 'exists'] as const) {
    const read = state[method].bind(state);
    vi.spyOn(state, method).mockImplementation(async (table, key) => {
      const answer = await read(table, key);
      const operations = keys.map((key) => ({ type: 'delete', table: 'objects', key }) as const);
      await state.batch({ conditions: [], operations });
      return answer;
    });
  }
  expect(await index.find(contentId)).toBeUndefined();
});
