import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { counted } from '../../ui/format.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { Icon, IconButton } from '../../ui/icon.tsx';
import { Badge } from '../../ui/parts.tsx';
import { confirmationOf } from '../list/entry_names.tsx';
import { RemovalDialog } from '../delete/removal_dialog.tsx';
import { RestoreDialog } from '../restore/restore_dialog.tsx';
import { contentLink, entryOf, Section, type DrawerProps } from './section.tsx';
import { targetOf, type Plan, type Walk } from '../delete/targets.ts';
import { exactTime } from '../times.ts';
import { listVersionsOf, versionsIn, type Version } from '../../api/versions.ts';

const pageSize = 10;

/** Lists the versions of the drawer's object, newest first. */
export function VersionList(
  props: DrawerProps & { readonly round: number; readonly onView: (versionId: string | undefined) => void },
): VNode {
  const { session, object, show, onChanged } = props;
  const { bucket, key } = object;
  const [tokens, setTokens] = useState<readonly string[]>([]);
  const [selected, setSelected] = useState<readonly Version[]>([]);
  const token = tokens.at(-1) ?? '';
  const page = useLoaded(
    (signal) => listVersionsOf(session, { bucket, key, token, signal, maxKeys: pageSize }),
    [token, props.round],
  );
  const list = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => {
    setTokens([]);
    setSelected([]);
  }, [props.round]);
  useLayoutEffect(() => {
    // The button that had the focus went away with the rows.
    if (document.activeElement === document.body) list.current?.focus();
  }, [page.value]);

  const close = (): void => show(undefined);
  const ask = (title: string, { plan, hint }: { readonly plan: Plan; readonly hint: string }): void =>
    show(
      <RemovalDialog
        session={session}
        bucket={bucket}
        title={title}
        verb="Delete"
        name={confirmationOf(bucket, [entryOf(object)])}
        plan={plan}
        onChanged={onChanged}
        onDone={close}
        onClose={close}
      >
        <p class="quiet">{hint}</p>
      </RemovalDialog>,
    );
  const remove = (versions: readonly Version[]): void => {
    const targets: Walk = () =>
      versions.toSorted((a, b) => Number(a.isLatest) - Number(b.isLatest)).map(targetOf);
    const areMarkers = versions.every(({ isMarker }) => isMarker);
    ask(`Delete ${counted(versions.length, areMarkers ? 'delete marker' : 'version')}?`, {
      plan: areMarkers ? { targets } : { targets, lost: targets },
      hint: versions.some(({ isLatest }) => isLatest)
        ? 'The newest version that is left becomes the current one.'
        : 'The current version stays.',
    });
  };
  const removeOld = (): void => {
    const targets: Walk = (walking) => oldVersions(session, { ...object, signal: walking.signal });
    ask('Delete all old versions?', {
      plan: { targets, lost: targets },
      hint: 'Only the current version stays.',
    });
  };
  const restore = ({ versionId }: Version): void =>
    show(
      <RestoreDialog
        {...props}
        bucket={bucket}
        entries={[entryOf(object)]}
        goal={{ versionId }}
        onClose={close}
      />,
    );
  const isSelected = ({ versionId }: Version): boolean =>
    selected.some((other) => other.versionId === versionId);
  const toggle = (version: Version): void =>
    setSelected(
      isSelected(version)
        ? selected.filter(({ versionId }) => versionId !== version.versionId)
        : [...selected, version],
    );

  const [newest, older] = page.value?.versions ?? [];
  const hasOld = newest?.isLatest === true && !newest.isMarker && older !== undefined;
  const action =
    selected.length > 0 ? (
      <button onClick={() => remove(selected)}>Delete {selected.length} selected</button>
    ) : (
      hasOld && (
        <button class="plain" onClick={removeOld}>
          Delete old versions
        </button>
      )
    );
  return (
    <Section title="Versions" loaded={page} needs="s3:ListBucketVersions" action={action}>
      {({ versions, next }) => (
        <>
          <ul ref={list} class="versions" tabIndex={-1} aria-label="Versions">
            {versions.map((version) => {
              const { versionId, isLatest, isMarker } = version;
              const time = exactTime(version.modified);
              const isShown = object.versionId === undefined ? isLatest : object.versionId === versionId;
              return (
                <li key={versionId} class="bar" aria-current={isShown && !isMarker}>
                  <input
                    type="checkbox"
                    aria-label={`Select the version of ${time}`}
                    checked={isSelected(version)}
                    onChange={() => toggle(version)}
                  />
                  <div class="grow">
                    {isMarker ? (
                      time
                    ) : (
                      <button
                        class="link"
                        title="Show this version"
                        onClick={() => props.onView(isLatest ? undefined : versionId)}
                      >
                        {time}
                      </button>
                    )}
                    <small>{isMarker ? 'Deleted (delete marker)' : readableBytes(version.sizeBytes)}</small>
                  </div>
                  {isLatest && !isMarker && <Badge tone="good">Current</Badge>}
                  {!isLatest && !isMarker && (
                    <IconButton
                      icon="history"
                      label={`Restore the version of ${time}`}
                      onClick={() => restore(version)}
                    />
                  )}
                  {!isMarker && (
                    <a
                      class="button plain"
                      href={contentLink(session, { bucket, key, versionId })}
                      download
                      title="Download this version"
                      aria-label={`Download the version of ${time}`}
                    >
                      <Icon name="download" />
                    </a>
                  )}
                  <IconButton
                    icon="trash"
                    label={`Delete the version of ${time}`}
                    onClick={() => remove([version])}
                  />
                </li>
              );
            })}
            {versions.length === 0 && <li class="quiet">None</li>}
          </ul>
          <div class="bar">
            {tokens.length > 0 && <button onClick={() => setTokens(tokens.slice(0, -1))}>Newer</button>}
            {next !== undefined && <button onClick={() => setTokens([...tokens, next])}>Older</button>}
          </div>
        </>
      )}
    </Section>
  );
}

/** Yields the versions below the newest one with content, which stays even if the object has been deleted meanwhile. */
async function* oldVersions(session: Session, object: ObjectName & { readonly signal: AbortSignal }) {
  let isOld = false;
  for await (const version of versionsIn(session, { ...object, entries: [entryOf(object)] })) {
    if (isOld) yield targetOf(version);
    isOld ||= !version.isMarker;
  }
}
