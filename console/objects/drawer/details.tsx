import { Fragment, type VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { ApiError } from '../../api/http.ts';
import { headersOf, type Head } from '../../api/object.ts';
import type { Entry, ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { useBucket } from '../../buckets/summary.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { readableTime } from '../../ui/format.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { Icon } from '../../ui/icon.tsx';
import { When } from '../../ui/loaded.tsx';
import { Facts } from '../../ui/parts.tsx';
import { Headers } from './headers.tsx';
import { InspectDialog } from './inspect_dialog.tsx';
import { Lock } from './lock.tsx';
import { CopyPath, Menu } from '../../ui/menu.tsx';
import { Preview } from '../preview/preview.tsx';
import { RestoreDialog } from '../restore/restore_dialog.tsx';
import { contentLink, entryOf, type DrawerProps } from './section.tsx';
import { ShareDialog } from './share_dialog.tsx';
import { Tags } from './tags.tsx';
import { VersionList } from './version_list.tsx';

export type CopyMode = 'copy' | 'move' | 'rename';
export const copyVerbs = { rename: 'Rename', copy: 'Copy to…', move: 'Move to…' } as const;

const replicationStates: Readonly<Record<string, string>> = {
  PENDING: 'Pending: it waits to be sent',
  COMPLETED: 'Completed: every destination has it',
  FAILED: 'Failed: it was refused, and is tried again later',
  REPLICA: 'Replica: it came from another store',
};

/** Drawer with everything about an object. It shows one version at a time, at first the one that `object` names. */
export function Details(props: {
  readonly session: Session;
  readonly object: ObjectName;
  readonly mayDelete: boolean;
  readonly onChanged: () => void;
  /** Gets the current version, which may be newer than the row that was opened. */
  readonly onAction: (action: CopyMode | 'delete', current: Entry['object']) => void;
  readonly onClose: () => void;
}): VNode {
  const { session } = props;
  const { bucket, key } = props.object;
  const [versionId, setVersionId] = useState(props.object.versionId);
  const [round, setRound] = useState(0);
  const [dialog, show] = useState<VNode>();
  const object = { bucket, key, ...(versionId !== undefined && { versionId }) };
  const head = useLoaded(
    (signal) =>
      headersOf(session, { ...object, signal }).catch((error: unknown) => {
        if (error instanceof ApiError && error.status === 404) return undefined;
        throw error;
      }),
    [versionId, round],
  );
  const summary = useBucket(session, bucket);
  const isKnown = summary.isLoaded || summary.error !== undefined;
  const hasVersions = isKnown && summary.value?.versioning !== 'Off';
  const hasLock = isKnown && summary.value?.object_lock !== false;
  const isMissing = head.isLoaded && head.value === undefined;
  const actions = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    // The button that had the focus went away with the version that was shown.
    if (document.activeElement === document.body) actions.current?.focus();
  }, [head.isLoaded, dialog]);

  const close = (): void => show(undefined);
  const onChanged = (): void => {
    setVersionId(undefined);
    setRound((count) => count + 1);
    props.onChanged();
  };
  const view = (wanted: string | undefined): void => {
    setVersionId(wanted);
    actions.current?.focus();
  };
  const drawer: DrawerProps = { session, object, show, onChanged };
  const act = (action: CopyMode | 'delete'): void =>
    props.onAction(
      action,
      head.value && {
        sizeBytes: Number(head.value['content-length']),
        modified: head.value['last-modified'] ?? '',
      },
    );
  const modes: readonly CopyMode[] = props.mayDelete ? ['rename', 'copy', 'move'] : ['copy'];
  const goal = versionId === undefined ? {} : { versionId };
  const restore = (
    <button
      class={isMissing ? 'primary' : ''}
      onClick={() =>
        show(
          <RestoreDialog
            {...drawer}
            bucket={bucket}
            entries={[entryOf(object)]}
            goal={goal}
            onClose={close}
          />,
        )
      }
    >
      <Icon name="history" />
      Restore
    </button>
  );
  return (
    <Dialog class="drawer" title={key.slice(key.lastIndexOf('/') + 1) || key} onClose={props.onClose}>
      <div ref={actions} class="bar drawer-actions" role="group" aria-label="Actions" tabIndex={-1}>
        {isMissing ? (
          <>
            <p class="grow">
              {hasVersions && versionId === undefined ? 'This file is deleted.' : 'This no longer exists.'}
            </p>
            {hasVersions && versionId === undefined && restore}
          </>
        ) : (
          <>
            <a class="button primary" href={contentLink(session, object)} download>
              <Icon name="download" />
              Download
            </a>
            <button onClick={() => show(<ShareDialog session={session} object={object} onClose={close} />)}>
              <Icon name="share" />
              Share
            </button>
            {versionId !== undefined
              ? restore
              : props.mayDelete && (
                  <button onClick={() => act('delete')}>
                    <Icon name="trash" />
                    Delete
                  </button>
                )}
            <Menu label="More">
              {versionId === undefined &&
                modes.map((mode) => <button onClick={() => act(mode)}>{copyVerbs[mode]}</button>)}
              <CopyPath path={`${bucket}/${key}`} show={show} />
              {session.person.admin && (
                <button
                  onClick={() => show(<InspectDialog session={session} object={object} onClose={close} />)}
                >
                  Where it is stored
                </button>
              )}
            </Menu>
          </>
        )}
      </div>
      {versionId !== undefined && (
        <div class="notice warn bar">
          <p class="grow">
            You see the version of {readableTime(head.value?.['last-modified'] ?? '') || '…'}.
          </p>
          <button onClick={() => view(undefined)}>Show the current one</button>
        </div>
      )}
      <When loaded={head} needs={versionId === undefined ? 's3:GetObject' : 's3:GetObjectVersion'}>
        {(headers) => headers && <Content session={session} object={object} head={headers} />}
      </When>
      {hasVersions && <VersionList {...drawer} round={round} onView={view} />}
      {(head.value !== undefined || head.error !== undefined) && (
        <Fragment key={`${round} ${versionId}`}>
          {head.value && <Headers {...drawer} head={head.value} />}
          <Tags {...drawer} />
          {hasLock && <Lock {...drawer} object={pinned(object, head.value)} />}
        </Fragment>
      )}
      {dialog}
    </Dialog>
  );
}

/** Names the version that is shown, so that a lock never reaches a newer upload. */
function pinned(object: ObjectName, head: Head | undefined): ObjectName {
  const versionId = head?.['x-amz-version-id'];
  return versionId === undefined ? object : { ...object, versionId };
}

function Content({
  session,
  object,
  head,
}: Pick<DrawerProps, 'session' | 'object'> & { readonly head: Head }): VNode {
  const header = (name: string): string => head[name] ?? '';
  const sizeBytes = Number(header('content-length'));
  const storageClass = header('x-amz-storage-class') || 'STANDARD';
  const replication = header('x-amz-replication-status');
  const rows = [
    ['Key', object.key],
    ['Size', readableBytes(sizeBytes)],
    ['Type', header('content-type')],
    ['Modified', readableTime(header('last-modified'))],
    ['Expires by a rule', readableTime(/expiry-date="([^"]*)"/.exec(header('x-amz-expiration'))?.[1] ?? '')],
    ['Storage class', 'x-s3d-tier' in head ? `${storageClass} (a tier in another store)` : storageClass],
    ['Replication', replicationStates[replication] ?? replication],
    ['Encryption', header('x-amz-server-side-encryption')],
    ['ETag', header('etag')],
    ['Version ID', header('x-amz-version-id')],
  ] as const;
  return (
    <>
      {sizeBytes > 0 && (
        <Preview
          session={session}
          object={object}
          contentType={header('content-type')}
          sizeBytes={sizeBytes}
        />
      )}
      <Facts rows={rows.filter(([, value]) => value !== '')} />
    </>
  );
}
