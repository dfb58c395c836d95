import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Entry } from '../../raft/types.ts';
import { encodeBackup } from '../../state/backup_file.ts';
import { StateMachine } from '../../state/state_machine.ts';
import type { ArchiveFiles } from './archive_files.ts';
import { ArchiveRefusedError } from './archive_store.ts';
import { readBase } from './bases.ts';
import { timeText } from './catalog.ts';
import type { RestorePlan } from './restore_plan.ts';
import { readSegment } from './segments.ts';

/** Number of segments that are read at the same time and applied with one synced write. */
const segmentsPerRound = 8;

/**
 * Replays the archive on the same state machine that replicas run, and writes the result as a backup. No database is
 * involved, so all damage is found before one is changed.
 * @param options.directory an empty directory, which the caller deletes
 * @param options.inspect called with the rows as they were at the plan's time
 * @returns the path of the backup in that directory
 * @throws ArchiveDamagedError, ArchiveRefusedError
 */
export async function replayToBackup(
  files: ArchiveFiles,
  options: {
    readonly plan: RestorePlan;
    readonly directory: string;
    readonly inspect?: (state: Pick<StateMachine, 'get'>) => Promise<void>;
  },
): Promise<string> {
  const { plan, directory } = options;
  const state = await StateMachine.open(directory);
  try {
    await replayInto(state, { files, plan });
    const created = timeText(plan.timeMs);
    await options.inspect?.(state);
    const file = join(directory, 'backup');
    await writeBackup(state, { file, created, cluster: files.database });
    return file;
  } finally {
    await state.close();
  }
}

/**
 * Gives an empty state the rows of the plan's time.
 * @throws ArchiveDamagedError, ArchiveRefusedError
 */
export async function replayInto(
  state: StateMachine,
  { files, plan }: { readonly files: ArchiveFiles; readonly plan: RestorePlan },
): Promise<void> {
  await state.install(await state.stage(readBase(files, plan.base)));
  for await (const entries of roundsOf(files, plan)) await state.apply(entries, () => undefined);
  if (state.cluster.restore === undefined) return;
  throw new ArchiveRefusedError(
    `${timeText(plan.timeMs)} can't be restored: a backup was being restored at that time`,
  );
}

/** Yields the entries between the plan's base and its time, each once. */
async function* roundsOf(files: ArchiveFiles, plan: RestorePlan): AsyncGenerator<readonly Entry[]> {
  let last = plan.base.index;
  for (let at = 0; at < plan.segments.length; at += segmentsPerRound) {
    const segments = plan.segments.slice(at, at + segmentsPerRound);
    const round: Entry[] = [];
    let isComplete = false;
    for (const { entries } of await Promise.all(segments.map((segment) => readSegment(files, segment)))) {
      for (const entry of entries) {
        if (entry.index <= last) continue;
        isComplete ||= plan.takesAll !== true && entry.timeMs > plan.timeMs;
        if (isComplete) break;
        round.push(entry);
        last = entry.index;
      }
    }
    if (round.length > 0) yield round;
    if (isComplete) return;
  }
}

async function writeBackup(
  state: StateMachine,
  { file, ...origin }: { readonly file: string; readonly created: string; readonly cluster: string },
): Promise<void> {
  const rows = await state.openBackup();
  try {
    const head = { ...origin, index: rows.index, term: rows.term, logTime: timeText(rows.logTimeMs) };
    await writeFile(file, encodeBackup(head, rows.rows()), { mode: 0o600 });
  } finally {
    await rows.close();
  }
}
