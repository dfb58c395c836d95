import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { STAMP_FILES } from '../../shards/store/stamp.ts';
import type { ProcessContext } from '../process/context.ts';
import { directoriesOf } from './directories.ts';
import { hangMs } from './disk_watch.ts';
import * as markDisk from './mark_disk.ts';
import * as marks from './marks.ts';
import { ownDiskReplacer } from './replace_own_disk.ts';

const order = { role: 'db', id: 1, allowsSystemDisk: false } as const;

/** A host whose `shards` and `db` are the mount points of two disks. That of `db` is not mounted. */
async function setUp() {
  const folder = await mkdtemp(join(tmpdir(), 's3d-replace-'));
  onTestFinished(async () => {
    vi.useRealTimers();
    vi.restoreAllMocks();
    await rm(folder, { recursive: true });
  });
  const node = { id: 0, host: 'a', path: join(folder, 'shards') };
  const db = { id: 1, host: 'a', path: join(folder, 'db') };
  await Promise.all([mkdir(node.path), mkdir(db.path)]);
  await writeFile(join(node.path, STAMP_FILES[0]!), '');
  const config = {
    nodes: [node],
    db: [db, { id: 2 }],
    discovery: { seeds: [] },
    cluster: { secret_file: folder },
  };
  const context = { config, logger, identity: { clusterId: 'c' } } as unknown as ProcessContext;
  const replace = ownDiskReplacer(context, {
    directories: directoriesOf({ nodes: context.config.nodes, dbs: context.config.db.slice(0, 1) }),
    failed: [{ ...db, role: 'db', state: 'missing', reason: 'no mark' }],
  });
  const isOnSystemDisk = vi.spyOn(marks, 'isOnSystemDisk');
  isOnSystemDisk.mockImplementation(async (path) => path !== node.path);
  return { replace, isOnSystemDisk, path: db.path };
}

test('an empty mount point is refused, as it is by the command that health names', async () => {
  const { replace, path } = await setUp();
  await expect(replace(order)).rejects.toMatchObject({ code: 'system_disk' });
  expect(await readdir(path)).toEqual([]);
  expect(await replace({ ...order, allowsSystemDisk: true })).toMatchObject({ path, marked: [path] });
});

test('checks that end too late mark nothing, because another disk may be there by then', async () => {
  const { replace, isOnSystemDisk, path } = await setUp();
  const marking = vi.spyOn(markDisk, 'markDisk');
  const [asked, answer] = [Promise.withResolvers<undefined>(), Promise.withResolvers<boolean>()];
  isOnSystemDisk.mockImplementation(() => {
    asked.resolve(undefined);
    return answer.promise;
  });
  vi.useFakeTimers();
  const outcome = replace(order).catch((error: unknown) => error);
  await Promise.race([asked.promise, outcome]);
  await vi.advanceTimersByTimeAsync(hangMs);
  expect(await outcome).toMatchObject({ code: 'disk_busy' });
  answer.resolve(false);
  await Promise.allSettled([marking.mock.results[0]?.value]);
  expect(await readdir(path)).toEqual([]);
});
