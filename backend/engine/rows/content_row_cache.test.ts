import { expect, it } from 'vitest';
import { ContentRowCache } from './content_row_cache.ts';

const id = new Uint8Array(32).fill(200);

it('never returns the row of another ID, wherever the two differ', () => {
  const cache = new ContentRowCache(1e6);
  cache.set(id, { sizeBytes: 1 });
  for (const at of id.keys()) expect(cache.get(id.with(at, 201))).toBeUndefined();
  expect(cache.get(id.subarray(1))).toBeUndefined();
  expect(cache.get(id.slice())).toEqual({ sizeBytes: 1 });
  cache.forget(id);
  expect(cache.get(id)).toBeUndefined();
});

it('is off without a size or without a lifetime', () => {
  for (const cache of [new ContentRowCache(0), new ContentRowCache(1e6, 0)]) {
    cache.set(id, { sizeBytes: 1 });
    expect(cache.get(id)).toBeUndefined();
  }
});

it('keeps no pool of buffers alive through a row that was just written', () => {
  const cache = new ContentRowCache(1e6);
  const pooled = new Uint8Array(65_536).fill(7).subarray(100, 200);
  const sealed = { frameBytes: 65_536, storedBytes: 17, key: { wrapped: pooled } };
  for (const row of [
    { sizeBytes: 1, locator: pooled },
    { sizeBytes: 1, locator: pooled, sealed },
  ]) {
    cache.setWritten(id, row);
    const kept = cache.get(id)!;
    expect(kept).toEqual(row);
    for (const bytes of [kept.locator, kept.sealed?.key?.wrapped ?? kept.locator])
      expect(bytes?.buffer.byteLength).toBe(100);
  }
});
