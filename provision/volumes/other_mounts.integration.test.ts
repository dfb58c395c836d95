import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { writeStateCopy } from '../../server/disks/state_copies.ts';
import { canMountDisks, Disk } from '../../tests/harness/disks.ts';
import { refuseDisksOfMountedStore } from './other_mounts.ts';

test.skipIf(!canMountDisks)(
  'a disk that was removed from a store is free for a new one (needs root)',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 's3d-mounts-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const [lost, living, removed] = [join(folder, 'lost'), join(folder, 'living'), join(folder, 'removed')];
    const disk = await Disk.mount(living);
    onTestFinished(() => disk.close());
    const own = (path: string) => join(path, '.s3d.sys');
    const entry = { role: 'node', id: 2, host: 'localhost', port: 9992, path: removed, state: 'released' };
    await mkdir(own(living));
    await writeStateCopy(own(living), 'disks.json', {
      version: 1,
      generation: 1,
      folders: [lost, living, removed].map((path, node) => ({ node, path: own(path) })),
      text: JSON.stringify({ version: 1, entries: [entry] }),
    });

    await expect(refuseDisksOfMountedStore([removed])).resolves.toBeUndefined();
    await expect(refuseDisksOfMountedStore([lost])).rejects.toThrow(`also an empty one: ${lost} ${living}.`);
  },
);
