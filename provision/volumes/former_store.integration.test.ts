import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { writeStateCopy } from '../../server/disks/state_copies.ts';
import { canMountDisks, Disk } from '../../tests/harness/disks.ts';
import { refuseFormerDisks } from './former_store.ts';
import { rememberGrowth } from './remembered_growth.ts';

const own = (path: string) => join(path, '.s3d.sys');
const check = (path: string, say = (_: string) => {}) =>
  refuseFormerDisks([path], { say, takesHosts: false });

test.skipIf(!canMountDisks)(
  'a removed disk is free for a new store, and a damaged list of disks gets a warning (needs root)',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 's3d-mounts-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const [lost, living, removed] = [join(folder, 'lost'), join(folder, 'living'), join(folder, 'removed')];
    const disk = await Disk.mount(living);
    onTestFinished(() => disk.close());
    const entry = { role: 'node', id: 2, host: 'localhost', port: 9992, path: removed, state: 'released' };
    await mkdir(own(living));
    await writeStateCopy(own(living), 'disks.json', {
      version: 1,
      generation: 1,
      folders: [lost, living, removed].map((path, node) => ({ node, path: own(path) })),
      text: JSON.stringify({ version: 1, entries: [entry] }),
    });

    await expect(check(removed)).resolves.toBeUndefined();
    await expect(check(lost)).rejects.toThrow(`also an empty one: ${lost} ${living}.`);

    await writeFile(join(own(living), 'disks.json.copy'), 'damaged');
    const said: string[] = [];
    await check(lost, (line) => said.push(line));
    expect(said).toEqual([expect.stringMatching(`warning: can't read .*${living}`)]);
  },
);

test("no new store is made while a remembered disk can't be read", async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-mounts-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  vi.stubEnv('XDG_STATE_HOME', join(folder, 'state'));
  onTestFinished(() => void vi.unstubAllEnvs());
  const [lost, damaged] = [join(folder, 'lost'), join(folder, 'damaged')];
  await mkdir(lost);
  await mkdir(join(own(damaged), 'node'), { recursive: true });
  const grown = { clusterId: 'one', paths: [lost, damaged], line: `${lost} ${damaged}` };
  expect(await rememberGrowth(grown)).toBeUndefined();

  await expect(check(lost)).rejects.toThrow(`may still have its data on ${damaged}, which can't be read`);
  await rm(own(damaged), { recursive: true });
  await expect(check(lost)).resolves.toBeUndefined();
});
