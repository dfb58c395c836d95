import { expect, test } from 'vitest';
import { ArchiveFiles } from './archive_files.ts';
import { catalogOf, segmentName } from './catalog.ts';
import { mergeSegments } from './merge.ts';
import { writeSegment } from './segments.ts';

test('a merge that is repeated keeps the result of the first attempt', async () => {
  const stored = new Map<string, Uint8Array>();
  const store = {
    location: 'memory',
    list: async () => [...stored.keys()],
    get: async (name: string) => stored.get(name),
    put: async (name: string, bytes: Uint8Array) => void stored.set(name, bytes),
    delete: async (name: string) => void stored.delete(name),
  };
  const files = new ArchiveFiles(store, 'ours');
  files.checkDatabase('database');
  const whole = { chain: 1, after: 0, last: 2, untilMs: 2, nextMs: 3, proposedMs: 0, lastEntry: { term: 1 } };
  for (const head of [whole, { ...whole, after: 1 }]) await writeSegment(files, { head, entries: [] });
  await mergeSegments(files, catalogOf(await store.list()).segments);
  expect(await store.list()).toEqual([segmentName(whole)]);
});
