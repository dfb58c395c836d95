import type { Migration, MinioDisksView } from '../../../admin/migration/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { moveProgress } from '../../../base/text/move_progress.ts';
import { readableShare } from '../../../base/text/share.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { follow } from '../../cli/follow.ts';
import { ProgressLine } from './progress_line.ts';
import { Selection } from './selection.ts';

const again = 's3d admin migrate status -wait';
const nextSteps = {
  paused: "'s3d admin migrate resume' continues",
  copying: `clients can use the bucket here; '${again}' follows the copying`,
  copied: "compare both sides with 's3d admin migrate verify'",
  verifying: `'${again}' waits for the result`,
  different: "read 's3d admin migrate report', remove the causes, and verify again",
  verified: "'s3d admin migrate finish' ends the use of the source",
  finished: 'the source is no longer used',
};

/** `s3d admin migrate status`. */
export async function status(call: Call): Promise<number | undefined> {
  const selection = await Selection.of(call);
  const interrupted = call.has('wait') ? await waitFor(call, selection) : undefined;
  if (interrupted === undefined) printStatus(call, await selection.read(), selection.disks);
  return interrupted;
}

/** Waits until no bucket is being copied or verified. Returns the exit code after Ctrl-C. */
export function waitFor(call: Call, selection: Selection): Promise<number | undefined> {
  const line = new ProgressLine(call.output);
  return follow(call.output, {
    again,
    read: async () => {
      const migrations = await selection.read();
      const busy = migrations.filter(({ state }) => state === 'copying' || state === 'verifying');
      if (busy.length > 0 && busy.every(({ paused }) => paused))
        throw new UsageError(`the migration is paused; ${nextSteps.paused}`, { kind: 'refused' });
      return line.of(migrations);
    },
  });
}

function progressLines(migrations: readonly Migration[]): string[] {
  const progress = moveProgress(migrations);
  if (progress === undefined) return [];
  const { share, text } = progress;
  return [`progress: ${share === undefined ? '' : `${readableShare(share)}, `}${text}`];
}

function errorLines(migrations: readonly Migration[]): string[] {
  return migrations.flatMap(({ bucket, error }) =>
    error === null ? [] : `${bucket} keeps trying: ${error}`,
  );
}

function stateOf({ paused, state }: Migration): keyof typeof nextSteps {
  return paused && state !== 'finished' ? 'paused' : state;
}

export function printStatus(
  { output }: Call,
  migrations: readonly Migration[],
  disks?: MinioDisksView,
): void {
  const answer = { migrations, minio_disks: disks };
  if (migrations.length === 0 && disks === undefined) {
    output.result(answer, "there is no migration; 's3d admin migrate start REMOTE' begins one");
    return;
  }
  const rows = migrations.map((one) => [
    one.bucket,
    one.remote,
    stateOf(one),
    String(one.versions),
    readableBytes(one.bytes),
    String(one.problems + one.notes.length),
  ]);
  output.listing(answer, [
    ...columns([['BUCKET', 'REMOTE', 'STATE', 'VERSIONS', 'SIZE', 'IN REPORT'], ...rows]),
    ...progressLines(migrations),
    ...errorLines(migrations),
    ...migrations
      .filter((one) => one.has_lifecycle)
      .map(
        ({ bucket }) =>
          `${bucket}: the source's lifecycle rules start at the finish, unless it gets -lifecycle drop`,
      ),
    ...[...new Set(migrations.map(stateOf))].map((state) => output.complete(`${state}: ${nextSteps[state]}`)),
    ...(disks === undefined ? [] : disksLines(disks).map((line) => output.complete(line))),
  ]);
}

function disksLines({ warnings, steps, notes, freed_bytes: freedBytes = 0 }: MinioDisksView): string[] {
  return [
    ...(freedBytes === 0 ? [] : [`MinIO's files of ${readableBytes(freedBytes)} of objects are freed`]),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...steps.map(({ problem, remedy }) => `${problem}; ${remedy}`),
    ...(notes.length === 0
      ? []
      : [`MinIO's users have ${counted(notes.length, 'difference')} here; see 's3d admin migrate report'`]),
  ];
}
