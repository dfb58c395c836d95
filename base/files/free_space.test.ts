import { expect, test, vi } from 'vitest';
import { diskOf } from './free_space.ts';

// The two sizes are equal on every file system that a test can mount.
const statfs = vi.hoisted(() => vi.fn());
vi.mock('node:fs/promises', () => ({ statfs }));

test.each([{ bsize: 2 ** 20, frsize: 4096 }, { bsize: 4096 }])(
  'counts blocks of 4 KiB with %o',
  async (sizes) => {
    statfs.mockResolvedValue({ bavail: 1, blocks: 2, ...sizes });
    expect(await diskOf('disk')).toEqual({ freeBytes: 4096, sizeBytes: 8192 });
  },
);
