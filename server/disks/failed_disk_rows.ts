import type { FailedDiskView } from '../../admin/cluster/cluster_view.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { essential, type Operation } from '../../s3db/database.ts';
import type { ProcessContext } from '../process/context.ts';
import { isSame, type DataDirectory } from './directories.ts';
import type { OwnDisks } from './own_disks.ts';
import { converted, number, oneOf, optional, text } from '../../backend/state/fields.ts';
import { defineRow } from '../../backend/state/row.ts';

const states: readonly FailedDiskView['state'][] = ['missing', 'read-only', 'hanging', 'failing', 'opening'];
/** Maximum number of failed disks that are read. */
const maxRows = 1000;
const readMs = 1000;
const retryMs = 2000;
/** Interval at which the rows are compared with the disks without a change. A restore brings back old rows. */
const refreshMs = 60_000;

interface RecordedDisk extends FailedDiskView {
  /** `OwnDisks.startId` of the process that takes orders for the disk. Earlier versions take none, and leave it out. */
  readonly owner?: string | undefined;
}

/** The rows by which each gateway learns of the failed disks of other processes. */
const failedRows = defineRow<RecordedDisk>({
  key: 'failed-disk/',
  kind: 'failed disk',
  version: 1,
  fields: {
    role: oneOf(['node', 'db']),
    id: number,
    host: text,
    path: text,
    // A later version may know more states.
    state: converted(text, {
      read: (name) => states.find((state) => state === name) ?? 'failing',
      write: (state) => state,
    }),
    reason: text,
    owner: optional(text),
  },
});

/** Keeps the rows of this process's directories up to date. */
export function publishFailedDisks(
  { shutdown, logger }: Pick<ProcessContext, 'shutdown' | 'logger'>,
  { state, disks }: { readonly state: GlobalState; readonly disks: OwnDisks },
): void {
  if (disks.directories.length === 0) return;
  const loop = new WorkLoop({
    name: 'the record of failed disks',
    turn: async (signal) => {
      const failed = disks.failed.map((disk) => ({ ...disk, owner: disks.startId }));
      const stored = await readFailedDisks(state, signal);
      const operations = disks.directories.flatMap((directory) =>
        change(directory, {
          from: stored.find((disk) => isSame(disk, directory)),
          to: failed.find((disk) => isSame(disk, directory)),
        }),
      );
      if (operations.length > 0) await state.batch({ conditions: [essential], operations });
      return refreshMs;
    },
    failed: (error) => {
      logger.debug({ err: error }, 'could not record which disks have failed; will retry');
      return retryMs;
    },
  });
  disks.onChange(() => loop.wake());
  shutdown.add('record of failed disks', () => loop.close());
  loop.start();
}

/** Returns the failed disks as their processes last recorded them. */
export async function readFailedDisks(state: GlobalState, signal?: AbortSignal): Promise<RecordedDisk[]> {
  const request = { table: 'state', prefix: failedRows.key, limit: maxRows } as const;
  const { items } = await state.scan(request, { deadlineMs: readMs, ...(signal && { signal }) });
  return items.map(({ value }) => failedRows.decode(value));
}

function change(
  { role, id }: DataDirectory,
  { from, to }: { readonly from: RecordedDisk | undefined; readonly to: RecordedDisk | undefined },
): Operation[] {
  if ((['state', 'reason', 'path', 'owner'] as const).every((field) => from?.[field] === to?.[field]))
    return [];
  const row = failedRows.at(`${role}/${id}`);
  return [to === undefined ? row.delete() : row.put(to)];
}
