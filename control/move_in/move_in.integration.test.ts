import { rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freeBucket } from '../../backend/migration/disks/free.ts';
import { diskBuckets, diskUsers } from '../../backend/migration/disks/rows.ts';
import { DiskSource } from '../../backend/migration/disks/source.ts';
import { openStores } from '../../backend/migration/testing/stores.ts';
import { outage } from '../../backend/minio_disks/errors.ts';
import { formatDisks, writeKey } from '../../backend/minio_disks/testing/written_disks.ts';
import { memoryDirectory } from '../../iam/testing/memory_directory.ts';
import { readHead } from '../../s3/client/object_headers.ts';
import { alice, createHarness } from '../../s3/testing/harness.ts';
import { viewDisks } from './disks_view.ts';
import { moveIn } from './move_in.ts';

/** Returns what a start works with, on four disks without a bucket. */
async function open() {
  const { context, here, remotes, worker } = await openStores();
  const paths = formatDisks(4);
  for (const path of paths) await rm(join(path, 'old'), { recursive: true });
  const client = { address: '127.0.0.1', scheme: 'https', tls: undefined } as const;
  const { state, logger } = context;
  return {
    ...{ context, paths, state, logger, remotes, users: state, control: worker.control, rootUser: 'root' },
    source: new DiskSource(paths, { readKey: () => Promise.resolve(undefined), readHead }),
    caller: { s3: createHarness({ backend: here }).app, credential: alice, client },
    directory: memoryDirectory().directory,
    signIn: { providers: [], claims: [] },
    checkEncryption: () => undefined,
  };
}

test('a store starts with a disk that has died since it moved in', async () => {
  const work = await open();
  await moveIn(work);
  const [dead = ''] = work.paths;
  await rm(dead, { recursive: true });
  await symlink(dead, dead);
  const again = { ...work, source: work.source.afresh() };
  await moveIn(again);
  expect(await viewDisks(again)).toMatchObject({ warnings: [] });
  await again.source.bucket('old');
});

test('an outage at the first start does not give up the users', async () => {
  const work = await open();
  work.source.system.list = () => {
    throw outage('too many open files');
  };
  await expect(moveIn(work)).rejects.toThrow('too many open files');
  await moveIn({ ...work, source: work.source.afresh() });
  expect(await diskUsers.read(work.users)).toEqual({ failure: undefined, notes: [] });
});

test('the folder of a freed bucket that is there again does not pass for freed', async () => {
  const work = await open();
  await moveIn(work);
  const row = { bucket: 'old', stage: 'freed', reason: undefined, usedMs: 0 } as const;
  await diskBuckets.at('old').write(work.state, row);
  const free = (): Promise<void> =>
    freeBucket({ ...work, signal: new AbortController().signal, say: () => undefined }, 'old');
  await free();
  writeKey(join(work.paths[3] ?? '', 'old'), 'late');
  await expect(free()).rejects.toThrow('disk3/old is there');
  const view = await viewDisks(work);
  expect(view?.warnings.join()).toContain('files of 1 bucket after the freeing');
  expect(view?.steps.map(({ problem }) => problem)).toEqual([expect.stringContaining('disk3/old is there')]);
});
