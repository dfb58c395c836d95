import type { VNode } from 'preact';
import { isDenial } from '../../api/http.ts';
import type { Folder } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { When } from '../../ui/loaded.tsx';
import { Empty } from '../../ui/parts.tsx';
import { listVersions } from '../../api/versions.ts';
import type { View } from './views.ts';

interface EmptyProps {
  readonly session: Session;
  readonly folder: Folder;
  readonly view: View;
  readonly isFiltered: boolean;
  /** Number of changes so far. Each one makes it look for deleted files again. */
  readonly changes: number;
  readonly onShowDeleted: () => void;
  readonly onEmpty: () => void;
}

/** Says why a listing has no rows. */
export function EmptyFolder(props: EmptyProps): VNode {
  if (props.isFiltered)
    return (
      <Empty
        icon="file"
        title="No match"
        hint="No name begins with this text. Upper and lower case differ."
      />
    );
  if (props.view.at !== undefined)
    return (
      <Empty
        icon="history"
        title="Nothing was here then"
        hint="Only versions that still exist can be shown."
      />
    );
  return <NoObjects {...props} />;
}

function NoObjects({ session, folder, changes, onShowDeleted, onEmpty }: EmptyProps): VNode {
  const holdsDeleted = useLoaded(
    async (signal) => {
      try {
        const page = await listVersions(session, { ...folder, delimiter: '', token: '', maxKeys: 1, signal });
        return page.versions[0]?.isMarker === true;
      } catch (error) {
        // For somebody who may not list versions, the folder is empty.
        if (isDenial(error)) return false;
        throw error;
      }
    },
    [changes],
  );
  const isBucket = folder.prefix === '';
  return (
    <When loaded={holdsDeleted}>
      {(isSo) =>
        isSo ? (
          <Empty
            icon="history"
            title={`This ${isBucket ? 'bucket' : 'folder'} holds only deleted files`}
            hint="Their old versions can be restored, and still take space."
          >
            <button onClick={onShowDeleted}>Show them</button>
            {isBucket && <button onClick={onEmpty}>Empty this bucket…</button>}
          </Empty>
        ) : (
          <Empty icon="upload" title="Nothing here yet" hint="Drop files or folders anywhere on this page." />
        )
      }
    </When>
  );
}
