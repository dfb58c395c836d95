import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Operation } from '../../../s3db/database.ts';
import { disksRemote } from '../../remotes/remote.ts';
import { MemoryState } from '../../testing/memory_state.ts';
import { migrationRows, type MigrationRow } from '../rows.ts';
import { findFreedSince, readFreedMarks, readMove, type FreedSince } from './before_freeing.ts';
import { diskBuckets, diskStore, freedKeys, nothingFreed } from './rows.ts';

type Files = Readonly<Record<string, string>>;

const bucket = 'photos';
const format = { 'format.json': '{}' };
const wholly = { ...format, 's3d-freed/photos/left': '' };
const keys = (text: string): Files => ({ ...format, 's3d-freed-keys/photos': text });
const begun = diskStore.put({ usedMs: 0, notes: [], isFreed: false });
const stage = (name: 'waiting' | 'started'): Operation =>
  diskBuckets.at(bucket).put({ bucket, stage: name, reason: undefined, usedMs: undefined });

function migration(phase: MigrationRow['phase'], remote = disksRemote): Operation[] {
  const row: MigrationRow = {
    ...{ id: 'm', remote, bucket, bucketId: new Uint8Array(16), phase, step: 'versions', cursor: '' },
    ...{ revision: 1, isPaused: false, startedMs: 1, versions: 0, bytes: 0, checked: 0, problems: 0 },
    ...{ notes: [], error: undefined, lifecycle: undefined, listed: undefined, ahead: undefined },
    ...{ pace: undefined, proof: undefined, left: undefined, sweep: undefined, swept: undefined },
  };
  const put = migrationRows.at(bucket).put(row);
  return remote === disksRemote ? [begun, stage('started'), put] : [put];
}

const atBatch9 = [...migration('copy'), freedKeys.at(bucket).put({ ...nothingFreed, batches: 9 })];

/** @param disks the files below `.minio.sys` of each disk */
async function judge(
  operations: readonly Operation[],
  { disks, isCluster = false }: { readonly disks: readonly Files[]; readonly isCluster?: boolean },
): Promise<FreedSince> {
  const folder = await mkdtemp(join(tmpdir(), 's3d-before-freeing-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const paths = disks.map((_, at) => join(folder, String(at)));
  for (const [at, files] of disks.entries()) {
    for (const [name, text] of Object.entries(files)) {
      const file = join(paths[at]!, '.minio.sys', name);
      await mkdir(dirname(file), { recursive: true });
      await writeFile(file, text);
    }
  }
  const state = new MemoryState();
  if (operations.length > 0) await state.batch({ conditions: [], operations });
  return findFreedSince(await readMove(state), { paths, isCluster });
}

const freed = "from before MinIO's files of bucket photos were freed";
const none = "of bucket photos, but this host has none of MinIO's disks";

test.each<[string, Operation[], Files[], string]>([
  ['a freed bucket', migration('verify'), [format, wholly], freed],
  ['keys that the metadata has no row for', migration('copy'), [keys('1\n')], freed],
  ['a later batch on one disk', atBatch9, [keys('9\n'), keys('10\n'), format], freed],
  ['an empty mark', atBatch9, [keys('')], freed],
  ['a mark that is cut off', atBatch9, [keys('1')], freed],
  ["a mark that can't be read", atBatch9, [{ ...format, 's3d-freed-keys/photos/folder': '' }], freed],
  ["marks that can't be listed", atBatch9, [format, { ...format, 's3d-freed-keys': '' }], "can't be read"],
  ['disks without MinIO', migration('copy'), [{}, { other: '' }], none],
  ['a config without disks', migration('copy'), [], none],
  ['a waiting bucket without disks', [begun, stage('waiting')], [], none],
  ['a freed bucket before the move', [], [wholly], freed],
  ['freed keys before the move', [], [keys('1\n')], freed],
  ['a bucket that has moved in later', [begun], [keys('1\n')], freed],
])('warns of %s', async (_, rows, disks, text) => {
  expect((await judge(rows, { disks })).warnings).toEqual([expect.stringContaining(text)]);
});

test.each<[string, Operation[], Files[]]>([
  ['a store without MinIO', [], []],
  ['intact disks before the move', [], [format]],
  ['one lost disk', migration('copy'), [format, {}]],
  ['the batches that the metadata knows', atBatch9, [keys('9\n'), keys('8\n')]],
  ['a finished migration', migration('finished'), [{ ...wholly, ...keys('10\n') }]],
  ['a finished migration without disks', migration('finished'), []],
  ['a migration from another remote', migration('copy', 'old'), []],
])('accepts %s', async (_, rows, disks) => {
  expect((await judge(rows, { disks })).warnings).toEqual([]);
});

test('a disk that is not mounted has no marks', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-before-freeing-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const none = { isFormatted: false, buckets: [], batches: new Map() };
  expect(await readFreedMarks(join(folder, 'missing'))).toEqual(none);
});

test('calls a link unreadable only if its files are certainly gone', async () => {
  const link = { remote: disksRemote, bucket, key: 'k', etag: 'e' };
  const rows = migration('copy');
  expect((await judge(rows, { disks: [wholly] })).lackOf(link)).toContain('were freed');
  expect((await judge(rows, { disks: [] })).lackOf(link)).toContain('are not here');
  expect((await judge(rows, { disks: [] })).lackOf({ ...link, remote: 'old' })).toBeUndefined();
  expect((await judge(rows, { disks: [], isCluster: true })).lackOf(link)).toBeUndefined();
  expect((await judge(rows, { disks: [keys('1\n')] })).lackOf(link)).toBeUndefined();
});
