import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { minDirectBytes } from './direct_io.ts';
import { NodeFileSystem } from './node_file_system.ts';

// A file system that refuses O_DIRECT.
vi.mock('node:fs', async (original) => {
  const real = await original<typeof fs>();
  const open = (name: string, flags: string | number, mode: number, done: (error: Error | null) => void) =>
    typeof flags === 'number' && (flags & real.constants.O_DIRECT) !== 0
      ? done(Object.assign(new Error('invalid argument'), { code: 'EINVAL' }))
      : real.open(name, flags, mode, done);
  return { ...real, open };
});

it.skipIf(process.platform !== 'linux')(
  'falls back to the page cache, and says so once (needs Linux)',
  async () => {
    const directory = fs.mkdtempSync(join(tmpdir(), 's3d-direct-'));
    const onNoDirectIo = vi.fn();
    const file = await new NodeFileSystem({ onNoDirectIo }).open(join(directory, 'file'), 'create');
    const blocks = [Buffer.alloc(minDirectBytes, 1), Buffer.alloc(minDirectBytes, 2)];
    for (const [i, block] of blocks.entries()) await file.writeDurably([block], i * minDirectBytes);
    await file.close();
    expect(fs.readFileSync(join(directory, 'file')).equals(Buffer.concat(blocks))).toBe(true);
    expect(onNoDirectIo).toHaveBeenCalledOnce();
    fs.rmSync(directory, { recursive: true });
  },
);
