import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import type { Entry, Folder, ObjectName } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { bucketChanged } from '../buckets/summary.ts';
import { ZipLink } from '../transfer/zip_link.tsx';
import { counted } from '../ui/format.ts';
import { useAction, useLoaded } from '../ui/hooks.ts';
import { Icon, IconButton } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { Alert } from '../ui/parts.tsx';
import { hrefOf, useRoute } from '../ui/route.ts';
import { DropZone } from '../uploads/drop_zone.tsx';
import type { UploadQueue } from '../uploads/queue.ts';
import { chooseFiles, droppedFiles, type Source } from '../uploads/sources.ts';
import { Breadcrumbs } from './list/breadcrumbs.tsx';
import { DeleteDialog } from './delete/delete_dialog.tsx';
import { copyVerbs, Details, type CopyMode } from './drawer/details.tsx';
import { EmptyBucketDialog } from './delete/empty_bucket.tsx';
import { EmptyFolder } from './list/empty_folder.tsx';
import { NewFolder, TimeDialog } from './list/folder_dialogs.tsx';
import { Listing } from './list/listing.ts';
import { CopyPath, Menu } from '../ui/menu.tsx';
import { ObjectList } from './list/object_list.tsx';
import { RestoreDialog } from './restore/restore_dialog.tsx';
import { exactTime } from './times.ts';
import { readVersioning, type Versioning } from '../api/versions.ts';
import { readerOf, viewOf, type View } from './list/views.ts';

const CopyDialog = lazy(() => import('../transfer/copy_dialog.tsx').then(({ CopyDialog }) => CopyDialog));
const KeyDialog = lazy(() => import('../keys/key_dialog.tsx').then(({ KeyDialog }) => KeyDialog));

/** Shortest time between two refreshes while uploads finish. */
const refreshMs = 700;

interface BrowserProps extends Folder {
  readonly session: Session;
  readonly queue: UploadQueue;
}

/** Outcome of the last action, which stays above the list. */
interface Notice {
  readonly text: string;
  readonly offersDeleted?: boolean;
}

/** Shows one folder of a bucket, with everything that can be done in it. */
export function Browser(props: BrowserProps): VNode {
  const { session, queue, bucket, prefix } = props;
  const folder = { bucket, prefix };
  const view = viewOf(useRoute().parameters);
  const { at } = view;
  const [filter, setFilter] = useState('');
  const [selected, setSelected] = useState<ReadonlyMap<string, Entry>>(new Map());
  const [dialog, setDialog] = useState<VNode>();
  const [notice, setNotice] = useState<Notice>();
  const listing = useListing({ ...props, prefix: prefix + filter }, view);
  const versioning = useLoaded((signal) => readVersioning(session, { bucket, signal }), [bucket]);
  const hasVersions = versioning.error !== undefined || (versioning.isLoaded && versioning.value !== 'Never');
  const action = useAction();
  const [changes, setChanges] = useState(0);
  const chosen = [...selected.values()];

  const close = (): void => setDialog(undefined);
  const clear = (): void => setSelected(new Map());
  const go = (to: string): void => location.assign(hrefOf('buckets', { bucket, prefix: to, ...view }));
  const setView = (change: View): void => {
    const wanted = viewOf(new URLSearchParams({ ...view, ...change }));
    location.assign(hrefOf('buckets', { ...folder, ...wanted }));
  };
  const showDeleted = (): void => setView({ deleted: '1' });
  useLayoutEffect(() => {
    clear();
    setNotice(undefined);
  }, [at, view.deleted]);

  const upload = (sources: Promise<Source[]>): void =>
    action.run(async () => queue.add(props, await sources));
  const toggle = (entry: Entry): void => {
    const next = new Map(selected);
    if (!next.delete(entry.key)) next.set(entry.key, entry);
    setSelected(next);
  };
  const toggleAll = (): void => {
    if (selected.size >= listing.count) clear();
    else
      action.run(async () => setSelected(new Map((await listing.all()).map((entry) => [entry.key, entry]))));
  };
  const onChanged = (): void => {
    clear();
    setNotice(undefined);
    void listing.refresh();
    setChanges((count) => count + 1);
    bucketChanged();
  };
  const common = { session, bucket, onChanged, onClose: close };
  const remove = (entries: readonly Entry[]): void => {
    const onDone = (state: Versioning | undefined): void => {
      close();
      setNotice(noticeOfDeletion(state));
    };
    setDialog(<DeleteDialog {...common} entries={entries} onDone={onDone} />);
  };
  const restore = (entries: readonly Entry[]): void => {
    const onRestored = (count: number): void => {
      onChanged();
      if (count > 0) setNotice({ text: `${counted(count, 'file')} restored.` });
    };
    setDialog(
      <RestoreDialog
        {...common}
        entries={entries}
        goal={at === undefined ? {} : { at }}
        onChanged={onRestored}
      />,
    );
  };
  const copy = (mode: CopyMode, entries: readonly Entry[]): void =>
    setDialog(<CopyDialog {...common} from={folder} entries={entries} mode={mode} />);
  const empty = (): void => setDialog(<EmptyBucketDialog {...common} onDone={close} />);
  const askForTime = (): void =>
    setDialog(<TimeDialog at={at} onTime={(time) => setView({ at: time })} onClose={close} />);
  const open = ({ key, object }: Entry): void => {
    if (object === undefined) {
      go(key);
      return;
    }
    const { versionId } = object;
    const onAction = (verb: CopyMode | 'delete', current = object): void => {
      const entries = [{ key, object: current }];
      if (verb === 'delete') remove(entries);
      else copy(verb, entries);
    };
    const name = { bucket, key, ...(versionId !== undefined && { versionId }) };
    setDialog(<Details {...common} object={name} onAction={onAction} />);
  };

  const areCurrent = at === undefined && chosen.every(({ isDeleted }) => isDeleted !== true);
  // A folder that isn't deleted may still hold deleted files.
  const canRestore =
    !areCurrent || (view.deleted !== undefined && chosen.some(({ object }) => object === undefined));
  const selectionActions = (
    <>
      {areCurrent && (
        <>
          <ZipLink session={session} folder={folder} entries={chosen} />
          <Menu label="Copy or move">
            {chosen.length === 1 && (
              <button onClick={() => copy('rename', chosen)}>{copyVerbs.rename}</button>
            )}
            <button onClick={() => copy('copy', chosen)}>{copyVerbs.copy}</button>
            <button onClick={() => copy('move', chosen)}>{copyVerbs.move}</button>
          </Menu>
        </>
      )}
      {canRestore && (
        <button class="primary" onClick={() => restore(chosen)}>
          <Icon name="history" />
          Restore {chosen.length}
        </button>
      )}
      {at === undefined && (
        <button class="danger" onClick={() => remove(chosen)}>
          <Icon name="trash" />
          Delete {chosen.length}
        </button>
      )}
    </>
  );
  const addActions = (
    <>
      <button onClick={() => setDialog(<NewFolder onName={(name) => go(prefix + name)} onClose={close} />)}>
        <Icon name="plus" />
        New folder
      </button>
      <button onClick={() => upload(chooseFiles('folder'))}>
        <Icon name="folder" />
        Upload folder
      </button>
      <button class="primary" onClick={() => upload(chooseFiles('files'))}>
        <Icon name="upload" />
        Upload files
      </button>
    </>
  );
  const pastActions = (
    <>
      <button onClick={askForTime}>Change the time</button>
      <button onClick={() => restore([{ key: prefix }])}>
        <Icon name="history" />
        Restore this folder
      </button>
    </>
  );

  return (
    <>
      <div class="bar path">
        <Breadcrumbs {...folder} view={{ ...view }} />
        {(hasVersions || view.deleted !== undefined) && at === undefined && (
          <label class="toggle">
            <input
              type="checkbox"
              role="switch"
              checked={view.deleted !== undefined}
              onChange={() => setView({ deleted: view.deleted === undefined ? '1' : '' })}
            />
            Show deleted
          </label>
        )}
      </div>
      <div class="bar tools">
        <input
          type="search"
          aria-label="Filter by prefix"
          placeholder="Filter by prefix"
          autocapitalize="off"
          value={filter}
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
        <IconButton icon="refresh" label="Refresh" onClick={() => void listing.refresh()} />
        <Menu label="More">
          {at === undefined && <ZipLink session={session} folder={folder} entries={[]} />}
          {hasVersions && <button onClick={askForTime}>Go back in time…</button>}
          <CopyPath path={`${bucket}/${prefix}`} show={setDialog} />
          <button onClick={() => setDialog(<KeyDialog session={session} {...folder} onClose={close} />)}>
            Key for this {prefix === '' ? 'bucket' : 'folder'}…
          </button>
          {prefix === '' && <button onClick={empty}>Empty this bucket…</button>}
        </Menu>
        {/* The key keeps a focused button from turning into another one. */}
        <div key={`${chosen.length > 0} ${at === undefined}`} class="bar actions">
          {chosen.length > 0 ? selectionActions : at === undefined ? addActions : pastActions}
        </div>
      </div>
      <Alert message={action.error} />
      {at !== undefined && (
        <div class="notice warn bar">
          <p class="grow">You see this folder as it was on {exactTime(at)}.</p>
          <button onClick={() => setView({ at: '' })}>Back to now</button>
        </div>
      )}
      {notice !== undefined && (
        <div class="notice good bar">
          <p class="grow" role="status">
            {notice.text}
          </p>
          {notice.offersDeleted === true && view.deleted === undefined && (
            <button onClick={showDeleted}>Show deleted</button>
          )}
        </div>
      )}
      <ObjectList
        key={`${at} ${view.deleted} ${filter}`}
        listing={listing}
        prefix={prefix}
        selected={selected}
        sort={view.sort ?? 'name'}
        needs={(at ?? view.deleted) === undefined ? 's3:ListBucket' : 's3:ListBucketVersions'}
        focusAfter={[dialog, notice, chosen.length > 0]}
        onSort={(sort) => setView({ sort })}
        onToggle={toggle}
        onToggleAll={toggleAll}
        onClear={clear}
        onOpen={open}
        onDelete={(entry) => {
          // The rows of an earlier time aren't what a deletion would remove.
          if (at === undefined) remove(chosen.length > 0 ? chosen : [entry]);
        }}
        onUp={() => go(prefix.slice(0, prefix.slice(0, -1).lastIndexOf('/') + 1))}
      >
        <EmptyFolder
          session={session}
          folder={folder}
          view={view}
          isFiltered={filter !== ''}
          changes={changes}
          onShowDeleted={showDeleted}
          onEmpty={empty}
        />
      </ObjectList>
      {at === undefined && (
        <DropZone destination={`${bucket}/${prefix}`} onDrop={(transfer) => upload(droppedFiles(transfer))} />
      )}
      {dialog}
    </>
  );
}

function noticeOfDeletion(versioning: Versioning | undefined): Notice | undefined {
  if (versioning === undefined || versioning === 'Never') return undefined;
  const files = versioning === 'Enabled' ? 'the files' : 'files of which a version is left';
  return {
    text: `Deleted. To get ${files} back, choose “Show deleted” and then “Restore”.`,
    offersDeleted: true,
  };
}

/** Returns the listing of a prefix, and refreshes it when uploads into it finish. */
function useListing({ session, queue, bucket, prefix }: BrowserProps, view: View): Listing {
  const stop = useMemo(() => new AbortController(), [bucket, prefix, JSON.stringify(view)]);
  const { signal } = stop;
  const listing = useMemo(() => new Listing(readerOf(session, { bucket, prefix, view, signal })), [stop]);
  useLayoutEffect(() => {
    let timer: number | undefined;
    const onStored = (event: Event): void => {
      const stored = (event as CustomEvent<ObjectName>).detail;
      if (stored.bucket !== bucket || !stored.key.startsWith(prefix)) return;
      timer ??= window.setTimeout(() => {
        timer = undefined;
        void listing.refresh();
        bucketChanged();
      }, refreshMs);
    };
    queue.addEventListener('stored', onStored, { signal });
    return () => stop.abort();
  }, [stop]);
  return listing;
}
