import type { VNode } from 'preact';
import type { Entry, Folder } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import type { Versioning } from '../api/versions.ts';
import { counted } from '../ui/format.ts';
import { lazy } from '../ui/lazy.tsx';
import { DeleteDialog } from './delete/delete_dialog.tsx';
import { EmptyBucketDialog } from './delete/empty_bucket.tsx';
import { Details, type CopyMode } from './drawer/details.tsx';
import { RestoreDialog } from './restore/restore_dialog.tsx';

const CopyDialog = lazy(() => import('../transfer/copy_dialog.tsx').then(({ CopyDialog }) => CopyDialog));

/** Outcome of the last action, which stays above the list. */
export interface Notice {
  readonly text: string;
  readonly offersDeleted?: boolean;
}

interface Actions {
  readonly remove: (entries: readonly Entry[]) => void;
  readonly restore: (entries: readonly Entry[]) => void;
  readonly copy: (mode: CopyMode, entries: readonly Entry[]) => void;
  readonly empty: () => void;
  readonly showDetails: (key: string, object: NonNullable<Entry['object']>) => void;
}

/** Returns the functions that open the dialogs about the objects of a folder. */
export function actionsIn(
  session: Session,
  page: {
    readonly folder: Folder;
    /** Time at which the folder is shown, if it isn't the present. */
    readonly at: string | undefined;
    readonly mayDelete: boolean;
    readonly show: (dialog: VNode | undefined) => void;
    readonly onChanged: () => void;
    readonly onNotice: (notice: Notice | undefined) => void;
  },
): Actions {
  const { folder, at, show, onChanged, onNotice } = page;
  const { bucket } = folder;
  const close = (): void => show(undefined);
  const common = { session, bucket, onChanged, onClose: close };
  const remove = (entries: readonly Entry[]): void => {
    const onDone = (state: Versioning | undefined): void => {
      close();
      onNotice(noticeOfDeletion(state));
    };
    show(<DeleteDialog {...common} entries={entries} onDone={onDone} />);
  };
  const restore = (entries: readonly Entry[]): void => {
    const onRestored = (count: number): void => {
      onChanged();
      if (count > 0) onNotice({ text: `${counted(count, 'file')} restored.` });
    };
    show(
      <RestoreDialog
        {...common}
        entries={entries}
        goal={at === undefined ? {} : { at }}
        onChanged={onRestored}
      />,
    );
  };
  const copy = (mode: CopyMode, entries: readonly Entry[]): void =>
    show(<CopyDialog {...common} from={folder} entries={entries} mode={mode} />);
  const empty = (): void => show(<EmptyBucketDialog {...common} onDone={close} />);
  const showDetails: Actions['showDetails'] = (key, object) => {
    const { versionId } = object;
    const onAction = (verb: CopyMode | 'delete', current = object): void => {
      const entries = [{ key, object: current }];
      if (verb === 'delete') remove(entries);
      else copy(verb, entries);
    };
    const name = { bucket, key, ...(versionId !== undefined && { versionId }) };
    show(<Details {...common} object={name} mayDelete={page.mayDelete} onAction={onAction} />);
  };
  return { remove, restore, copy, empty, showDetails };
}

function noticeOfDeletion(versioning: Versioning | undefined): Notice | undefined {
  if (versioning === undefined || versioning === 'Never') return undefined;
  const files = versioning === 'Enabled' ? 'the files' : 'files of which a version is left';
  return {
    text: `Deleted. To get ${files} back, choose “Show deleted” and then “Restore”.`,
    offersDeleted: true,
  };
}
