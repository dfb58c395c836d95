import { expect, test } from 'vitest';
import { filesystemDisks } from './filesystem_disks.ts';

test('a full disk of the metadata is an obstacle to writes, and a lost served directory is only shown', async () => {
  const buckets = [{ name: 'photos', type: 'fs', public: false, pathname: '/gone' } as const];
  const view = filesystemDisks({ base_path: '/big', metadata: { path: '/small' }, buckets }, async (path) => {
    if (path === '/gone') throw new Error('ENOENT');
    return { sizeBytes: 1e12, freeBytes: path === '/big' ? 1e11 : 1e6 };
  });
  expect(await view.writeObstacles()).toEqual(['the disk with the metadata is full']);
  expect(await view.disks()).toEqual([
    { name: 'content', freeBytes: 1e11, isFull: false },
    { name: 'metadata', freeBytes: 1e6, isFull: true },
    { name: 'bucket photos', freeBytes: undefined, isFull: false },
  ]);
});
