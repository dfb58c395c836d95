import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Entry } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { counted } from '../../ui/format.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { Loading } from '../../ui/loaded.tsx';
import { confirmationOf, EntryNames } from '../list/entry_names.tsx';
import { RemovalDialog } from './removal_dialog.tsx';
import { newestLast, objectsIn, replacedByMarkers, unlessDenied, type Plan, type Walk } from './targets.ts';
import { readVersioning, requireVersioning, versionsIn, type Versioning } from '../../api/versions.ts';

const explanations: Readonly<Record<Versioning, string>> = {
  Never: "This bucket keeps no versions, so this can't be undone.",
  Enabled: 'This bucket keeps versions, so you can restore what you delete.',
  Suspended: 'Versioning is suspended. Only versions that were stored while it was on can be restored.',
  Unknown: "It isn't known whether this bucket keeps versions, so assume that this can't be undone.",
};

interface DeleteProps {
  readonly session: Session;
  readonly bucket: string;
  readonly entries: readonly Entry[];
  /** Called after each attempt, even if only some objects were deleted. */
  readonly onChanged: () => void;
  /** Called after a success, with the state of versioning unless all versions were deleted. */
  readonly onDone: (versioning: Versioning | undefined) => void;
  readonly onClose: () => void;
}

/** Deletes objects and folders. */
export function DeleteDialog(props: DeleteProps): VNode {
  const { session, bucket, entries } = props;
  // The setting is read anew, because somebody may have suspended versioning since the page was opened.
  const setting = useLoaded((signal) => readVersioning(session, { bucket, signal }), []);
  const versioning = setting.error === undefined ? setting.value : 'Unknown';
  const areDeleted = entries.every(({ isDeleted }) => isDeleted === true);
  const [allVersions, setAllVersions] = useState(areDeleted);
  const plan = useMemo(
    () => versioning && planOf(session, { entries, versioning, allVersions }),
    [versioning, allVersions],
  );
  return (
    <RemovalDialog
      {...props}
      title={`Delete ${counted(entries.length, 'item')}?`}
      verb="Delete"
      name={confirmationOf(bucket, entries)}
      plan={plan}
      onDone={() => props.onDone(allVersions ? undefined : versioning)}
    >
      <EntryNames entries={entries} />
      {versioning === undefined ? (
        <Loading />
      ) : (
        <p class="quiet">
          {allVersions ? "All versions are deleted, so this can't be undone." : explanations[versioning]}
        </p>
      )}
      {versioning !== undefined && versioning !== 'Never' && !areDeleted && (
        <label>
          <input type="checkbox" checked={allVersions} onChange={() => setAllVersions(!allVersions)} />
          Also delete all versions
        </label>
      )}
      {allVersions && !session.person.admin && (
        <small>This needs the right s3:DeleteObjectVersion, which "Read and write" doesn't include.</small>
      )}
    </RemovalDialog>
  );
}

function planOf(
  session: Session,
  choice: {
    readonly entries: readonly Entry[];
    readonly versioning: Versioning;
    readonly allVersions: boolean;
  },
): Plan {
  const { entries, versioning, allVersions } = choice;
  if (allVersions) {
    const targets: Walk = (walking) => newestLast(versionsIn(session, { ...walking, entries }));
    return { targets, lost: targets };
  }
  const targets: Walk = (walking) => objectsIn(session, { ...walking, entries });
  if (versioning === 'Enabled') {
    return {
      async *targets(walking) {
        await requireVersioning(session, walking);
        // A delete marker destroys nothing, so it may also hide newer content.
        for await (const target of targets(walking)) yield { ...target, modified: undefined };
      },
    };
  }
  if (versioning !== 'Suspended') return { targets, lost: targets, isWorstCase: versioning === 'Unknown' };
  const lost: Walk = (walking) =>
    unlessDenied(replacedByMarkers(versionsIn(session, { ...walking, entries })), () =>
      objectsIn(session, { ...walking, entries }),
    );
  return { targets, lost, mayBeHarmless: true };
}
