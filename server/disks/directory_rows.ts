import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { DirectoryView } from '../../admin/cluster/cluster_view.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { diskOf } from '../../base/files/free_space.ts';
import { reusedFor } from '../../base/async/reused_for.ts';
import { abortable } from '../../base/async/waiting.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { Config } from '../config/config.ts';
import type { ProcessContext } from '../process/context.ts';
import { readVersion } from '../version.ts';
import { isSame, type DataDirectory } from './directories.ts';
import type { OwnDisks } from './own_disks.ts';
import { arrayOf, boolean, converted, integer, number, optional, text } from '../../backend/state/fields.ts';
import { defineRow, type ValueOf } from '../../backend/state/row.ts';
import { essential } from '../../s3db/database.ts';

const version = 1;
/** The rows by which each gateway learns the paths and sizes of other processes' disks. */
const directoryRows = defineRow({
  key: 'directory/',
  kind: 'directory',
  version,
  fields: {
    role: converted(text, {
      read: (role): DataDirectory['role'] => (role === 'db' ? 'db' : 'node'),
      write: (role) => role,
    }),
    id: integer,
    host: text,
    path: text,
    device: optional(number),
    sizeBytes: optional(number),
    version: text,
    startedMs: integer,
    offered: optional(arrayOf(text)),
    needsSeeds: optional(boolean),
    hasBasePath: optional(boolean),
  },
});
const pageRows = 1000;
const readMs = 1000;
const keptMs = 1000;
const retryMs = 5000;
/** Interval at which the rows are compared with the disks without a change, because a file system can grow. */
const refreshMs = 600_000;

/** The paths that a process can't start without. */
type Essentials = Pick<Config, 'base_path' | 'file'>;

interface Sources {
  readonly state: GlobalState;
  readonly disks: OwnDisks;
}

/** Returns the start of this process, which also tells it from earlier ones with the same directories. */
export function processStartMs(): number {
  return Math.floor(performance.timeOrigin);
}

/** Keeps the rows of this process's directories up to date. */
export function publishDirectories(
  { shutdown, logger }: Pick<ProcessContext, 'shutdown' | 'logger'>,
  {
    state,
    disks,
    offered = [],
    needsSeeds = false,
    config,
  }: Sources & {
    readonly offered?: readonly string[];
    readonly needsSeeds?: boolean;
    readonly config?: Essentials;
  },
): void {
  if (disks.directories.length === 0) return;
  const startedMs = processStartMs();
  const loop = new WorkLoop({
    name: 'the record of directories',
    turn: async (signal) => {
      const process = {
        version: await readVersion(),
        startedMs,
        offered: offered.length > 0 ? offered : undefined,
        needsSeeds: needsSeeds || undefined,
      };
      // The status counts disks only when all rows are there, so they are written together.
      const records = disks.directories.map(async (directory) => {
        // The path of a failed disk may hang, or lead to the system disk.
        const isFailed = disks.failed.some((disk) => isSame(disk, directory));
        const figures = isFailed ? undefined : await abortable(signal, () => measure(directory.path, config));
        const row = directoryRows.at(`${directory.role}/${directory.id}`);
        const put = row.put({
          ...placeOf(directory),
          device: figures?.device,
          sizeBytes: figures?.sizeBytes,
          hasBasePath: figures?.hasBasePath,
          ...process,
        });
        const stored = await state.get('state', row.key, { deadlineMs: readMs, signal });
        if (stored === undefined || Buffer.compare(stored, put.value) !== 0)
          await abortable(signal, () => state.batch({ conditions: [essential], operations: [put] }));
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
      const rows = await readDirectories(state);
      // Right after the first start, the rows of this process are still being written.
      const pending = disks.directories.filter((own) => !rows.some((row) => isSame(row, own)));
      known = [...rows, ...pending.map(placeOf)];
    } catch (error) {
      // The obstacles of `/health` report a database that is away.
      if (!(error instanceof UnavailableError)) throw error;
    }
    return known;
  });
}

function placeOf({
  role,
  id,
  host,
  path,
}: DataDirectory): Pick<DataDirectory, 'role' | 'id' | 'host' | 'path'> {
  return { role, id, host, path: resolve(path) };
}

/** It has no time limit, because each further try would hold another thread if the disk hangs. */
async function measure(
  path: string,
  config: Essentials | undefined,
): Promise<Pick<DirectoryView, 'device' | 'sizeBytes' | 'hasBasePath'>> {
  const { dev: device } = await stat(path);
  const isOnDisk = async (other: string): Promise<boolean> =>
    (await unlessMissing(stat(other)))?.dev === device;
  // The disk with the config is the machine's own, which no figure counts.
  const hasBasePath =
    config !== undefined && (await isOnDisk(config.base_path)) && !(await isOnDisk(config.file));
  return { device, sizeBytes: (await diskOf(path)).sizeBytes, hasBasePath: hasBasePath || undefined };
}

export async function readDirectories(state: GlobalState): Promise<ValueOf<typeof directoryRows>[]> {
  const request = { table: 'state', prefix: directoryRows.key, limit: pageRows } as const;
  const pages = await Array.fromAsync(scanPages(state, request, { deadlineMs: readMs }));
  // A row of a later version must not make `/health` fail.
  return pages.flatMap(({ items }) =>
    items.flatMap(({ value }) => (value[0] === version ? directoryRows.decode(value) : [])),
  );
}
