import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { DirectoryView } from '../../admin/cluster/cluster_view.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { diskOf } from '../../base/files/free_space.ts';
import { reusedFor } from '../../base/async/reused_for.ts';
import { abortable } from '../../base/async/waiting.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { ProcessContext } from '../process/context.ts';
import { readVersion } from '../version.ts';
import type { DataDirectory } from './directories.ts';
import { isSame } from './failed_disk_rows.ts';
import type { OwnDisks } from './own_disks.ts';

/** Key prefix of the rows in table `state` by which each gateway learns the paths and sizes of other processes' disks. */
const prefix = 'directory/';
const version = 1;
const pageRows = 1000;
const readMs = 1000;
const keptMs = 1000;
const retryMs = 5000;
/** Interval at which the rows are compared with the disks without a change, because a file system can grow. */
const refreshMs = 600_000;

interface Sources {
  readonly state: GlobalState;
  readonly disks: OwnDisks;
}

/** Keeps the rows of this process's directories up to date. */
export function publishDirectories(
  { shutdown, logger }: Pick<ProcessContext, 'shutdown' | 'logger'>,
  { state, disks }: Sources,
): void {
  if (disks.directories.length === 0) return;
  const startedMs = Math.floor(performance.timeOrigin);
  const loop = new WorkLoop({
    name: 'the record of directories',
    turn: async (signal) => {
      const process = { version: await readVersion(), startedMs };
      // The status counts disks only when all rows are there, so they are written together.
      const records = disks.directories.map(async (directory) => {
        // The path of a failed disk may hang, or lead to the system disk.
        const isFailed = disks.failed.some((disk) => isSame(disk, directory));
        const figures = isFailed ? {} : await abortable(signal, () => measure(directory.path));
        const value = encodeRecord(version, { ...placeOf(directory), ...figures, ...process });
        const row = {
          table: 'state',
          key: Buffer.from(`${prefix}${directory.role}/${directory.id}`),
        } as const;
        const stored = await state.get(row.table, row.key, { deadlineMs: readMs, signal });
        if (stored === undefined || Buffer.compare(stored, value) !== 0)
          await abortable(signal, () =>
            state.batch({ conditions: [], operations: [{ type: 'put', ...row, value }] }),
          );
      });
      // A retry must not begin while a disk still hangs.
      await Promise.allSettled(records);
      await Promise.all(records);
      return refreshMs;
    },
    failed: (error) => {
      logger.debug({ err: error }, 'could not record the paths and sizes of the disks; will retry');
      return retryMs;
    },
  });
  disks.onChange(() => loop.wake());
  shutdown.add('record of directories', () => loop.close());
  loop.start();
}

/** Returns a function that lists the directories of all processes. Without the metadata, it repeats what it knew. */
export function viewDirectories({ state, disks }: Sources): () => Promise<readonly DirectoryView[]> {
  let known: readonly DirectoryView[] = disks.directories.map(placeOf);
  return reusedFor(keptMs, async () => {
    try {
      known = await readDirectories(state);
    } catch (error) {
      // The obstacles of `/health` report a database that is away.
      if (!(error instanceof UnavailableError)) throw error;
    }
    return known;
  });
}

function placeOf({ role, id, host, path }: DataDirectory): DirectoryView {
  return { role, id, host, path: resolve(path) };
}

/** It has no time limit, because each further try would hold another thread if the disk hangs. */
async function measure(path: string): Promise<Pick<DirectoryView, 'device' | 'sizeBytes'>> {
  return { device: (await stat(path)).dev, sizeBytes: (await diskOf(path)).sizeBytes };
}

async function readDirectories(state: GlobalState): Promise<DirectoryView[]> {
  const request = { table: 'state', prefix: Buffer.from(prefix), limit: pageRows } as const;
  const pages = await Array.fromAsync(scanPages(state, request, { deadlineMs: readMs }));
  // A row of a later version must not make `/health` fail.
  return pages.flatMap(({ items }) =>
    items.flatMap(({ value }) => (value[0] === version ? decode(value) : [])),
  );
}

function decode(value: Uint8Array): DirectoryView {
  const fields = decodeRecord(value, { kind: 'directory', newest: version });
  return {
    role: fields.text('role') === 'db' ? 'db' : 'node',
    id: fields.integer('id'),
    host: fields.text('host'),
    path: fields.text('path'),
    device: fields.has('device') ? fields.number('device') : undefined,
    sizeBytes: fields.has('sizeBytes') ? fields.number('sizeBytes') : undefined,
    version: fields.text('version'),
    startedMs: fields.integer('startedMs'),
  };
}
