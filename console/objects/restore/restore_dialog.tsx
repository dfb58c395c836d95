import type { VNode } from 'preact';
import type { Entry } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { Dialog, Form } from '../../ui/dialog.tsx';
import { counted } from '../../ui/format.ts';
import { EntryNames } from '../list/entry_names.tsx';
import { JobReport, Step, useJob } from '../../ui/job.tsx';
import { restore, type Goal } from './restore.ts';
import { exactTime } from '../times.ts';

/** Restores deleted files, one version, or the state at a time. */
export function RestoreDialog(props: {
  readonly session: Session;
  readonly bucket: string;
  readonly entries: readonly Entry[];
  readonly goal: Goal;
  /** Called after each attempt, with the number of restored files. */
  readonly onChanged: (count: number) => void;
  readonly onClose: () => void;
}): VNode {
  const { session, bucket, entries, goal } = props;
  const { progress, start } = useJob();
  const submit = async (): Promise<void> =>
    start(async (progress) => {
      await restore(session, { bucket, entries, goal, progress }).finally(() =>
        props.onChanged(progress.done),
      );
      if (progress.failed === 0 && progress.done > 0 && !progress.signal.aborted) props.onClose();
    });
  const title = goal.versionId === undefined ? counted(entries.length, 'item') : 'this version';
  return (
    <Dialog title={`Restore ${title}?`} onClose={props.onClose}>
      {progress === undefined ? (
        <Step step="ask">
          <Form verb="Restore" onSubmit={submit}>
            <EntryNames entries={entries} />
            <p class="quiet">{explanationOf(goal)}</p>
          </Form>
        </Step>
      ) : (
        <JobReport progress={progress} done="restored" onClose={props.onClose}>
          {progress.done + progress.failed === 0 &&
            progress.error === undefined &&
            !progress.signal.aborted && <p class="quiet">Nothing differs, or no earlier content is left.</p>}
        </JobReport>
      )}
    </Dialog>
  );
}

function explanationOf({ versionId, at }: Goal): string {
  if (versionId !== undefined) return 'This version becomes the current one. All other versions stay.';
  if (at === undefined)
    return 'Deleted files come back with their last content. Other files stay as they are.';
  return `Files get back the content that they had on ${exactTime(at)}. Newer versions are kept, and files that were added since stay.`;
}
