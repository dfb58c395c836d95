/** What a process does between a mount over its folder and its end must not reach the store that was mounted. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { LevelStore } from '../level/level_store.ts';
import { DirectoryLockedError } from '../level/lock_holder.ts';
import { PinnedFolder } from './pinned_folder.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 's3d-pinned-'));
});
afterEach(() => rm(root, { recursive: true }));

const listing = (folder: string) => String(execFileSync('find', [folder, '-printf', '%P %s %T@\n']));
const ends = [Uint8Array.of(0), Uint8Array.of(255)] as const;

async function fill(store: LevelStore, key: number): Promise<void> {
  await store.batch([{ type: 'put', key: Uint8Array.of(key), value: randomBytes(100) }]);
  await store.compact(...ends);
}

describe.skipIf(process.platform !== 'linux')('a pinned folder', () => {
  test('keeps a compaction away from the database that has taken its place', async () => {
    const [own, other] = [join(root, 'own'), join(root, 'other')];
    const stranger = await LevelStore.open(other);
    for (let key = 1; key < 4; key++) await fill(stranger, key);
    await stranger.close();
    const before = listing(other);

    const store = await LevelStore.open(own);
    await rename(own, join(root, 'covered'));
    await rename(other, own);
    await fill(store, 9).finally(() => store.close());
    expect(listing(own)).toBe(before);
    const covered = await LevelStore.open(join(root, 'covered'));
    expect(
      await covered
        .keys()
        .all()
        .finally(() => covered.close()),
    ).toHaveLength(1);
  });

  test.skipIf(process.getuid?.() !== 0)('gets its files also below a mount', async () => {
    await using pinned = await PinnedFolder.open(root);
    execFileSync('mount', ['-t', 'tmpfs', 'disk', root]);
    try {
      await writeFile(pinned.pathOf(join(root, 'file')), '');
      expect(await readdir(root)).toEqual([]);
    } finally {
      execFileSync('umount', [root]);
    }
    expect(await readdir(root)).toEqual(['file']);
  });

  test('has its own path in errors', async () => {
    await mkdir(join(root, 'level'));
    await writeFile(join(root, 'level', 'CURRENT'), 'MANIFEST-000007\n');
    const error = (await LevelStore.open(join(root, 'level')).catch((thrown: unknown) => thrown)) as Error;
    expect(String(error.cause)).toContain(join(root, 'level', 'MANIFEST-000007'));
    expect((error.cause as Error).stack).not.toContain('/proc');
  });

  test('is one database for all threads', async () => {
    const program = `
      const { parentPort, workerData } = require('node:worker_threads');
      import(workerData.url)
        .then((module) => module.openOnThisThread(workerData.root, {}))
        .then(() => 'open', (error) => error.cause.code)
        .then((result) => parentPort.postMessage(result));
      parentPort.on('message', () => undefined);`;
    const workerData = { root, url: new URL('../level/level_store.ts', import.meta.url).href };
    const workers = [0, 1].map(() => new Worker(program, { eval: true, workerData, execArgv: [] }));
    const results = await Promise.all(workers.map((worker) => once(worker, 'message')));
    for (const worker of workers) await worker.terminate();
    expect(results.flat().map(String).sort()).toEqual(['LEVEL_LOCKED', 'open']);
    await (await LevelStore.open(root)).close();
  });

  test('is one database, also for two that open it at once', async () => {
    await (await LevelStore.open(root)).close();
    const results = await Promise.allSettled([LevelStore.open(root), LevelStore.open(root)]);
    for (const result of results) if (result.status === 'fulfilled') await result.value.close();
    expect(results.filter(({ status }) => status === 'rejected')).toEqual([
      { status: 'rejected', reason: expect.any(DirectoryLockedError) as unknown },
    ]);
  });
});
