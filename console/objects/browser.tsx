import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Entry, Folder } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { readVersioning } from '../api/versions.ts';
import { bucketChanged, type Offers } from '../buckets/summary.ts';
import { ZipLink } from '../transfer/zip_link.tsx';
import { useAction, useLoaded } from '../ui/hooks.ts';
import { Icon, IconButton } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { CopyPath, Menu } from '../ui/menu.tsx';
import { Alert } from '../ui/parts.tsx';
import { hrefOf, useRoute } from '../ui/route.ts';
import { DropZone } from '../uploads/drop_zone.tsx';
import type { UploadQueue } from '../uploads/queue.ts';
import { chooseFiles, droppedFiles, type Source } from '../uploads/sources.ts';
import { actionsIn, type Notice } from './actions.tsx';
import { copyVerbs } from './drawer/details.tsx';
import { Breadcrumbs } from './list/breadcrumbs.tsx';
import { EmptyFolder } from './list/empty_folder.tsx';
import { NewFolder, TimeDialog } from './list/folder_dialogs.tsx';
import { ObjectList } from './list/object_list.tsx';
import { useListing } from './list/use_listing.ts';
import { viewOf, type View } from './list/views.ts';
import { exactTime } from './times.ts';

const KeyDialog = lazy(() => import('../keys/key_dialog.tsx').then(({ KeyDialog }) => KeyDialog));

interface BrowserProps extends Folder {
  readonly session: Session;
  readonly queue: UploadQueue;
  readonly offers: Offers;
  readonly publicPrefixes: readonly string[];
}

/** Shows one folder of a bucket, with everything that can be done in it. */
export function Browser(props: BrowserProps): VNode {
  const { session, queue, bucket, prefix, offers } = props;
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
  const { remove, restore, copy, empty, showDetails } = actionsIn(session, {
    folder,
    at,
    mayDelete: offers.delete,
    show: setDialog,
    onChanged,
    onNotice: setNotice,
  });
  const askForTime = (): void =>
    setDialog(<TimeDialog at={at} onTime={(time) => setView({ at: time })} onClose={close} />);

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
            {offers.delete && chosen.length === 1 && (
              <button onClick={() => copy('rename', chosen)}>{copyVerbs.rename}</button>
            )}
            <button onClick={() => copy('copy', chosen)}>{copyVerbs.copy}</button>
            {offers.delete && <button onClick={() => copy('move', chosen)}>{copyVerbs.move}</button>}
          </Menu>
        </>
      )}
      {canRestore && (
        <button class="primary" onClick={() => restore(chosen)}>
          <Icon name="history" />
          Restore {chosen.length}
        </button>
      )}
      {at === undefined && offers.delete && (
        <button class="danger" onClick={() => remove(chosen)}>
          <Icon name="trash" />
          Delete {chosen.length}
        </button>
      )}
    </>
  );
  const addActions = offers.write && (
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
          {prefix === '' && offers.delete && <button onClick={empty}>Empty this bucket…</button>}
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
        publicPrefixes={props.publicPrefixes}
        selected={selected}
        sort={view.sort ?? 'name'}
        needs={(at ?? view.deleted) === undefined ? 's3:ListBucket' : 's3:ListBucketVersions'}
        focusAfter={[dialog, notice, chosen.length > 0]}
        onSort={(sort) => setView({ sort })}
        onToggle={toggle}
        onToggleAll={toggleAll}
        onClear={clear}
        onOpen={({ key, object }) => (object === undefined ? go(key) : showDetails(key, object))}
        onDelete={(entry) => {
          // The rows of an earlier time aren't what a deletion would remove.
          if (at === undefined && offers.delete) remove(chosen.length > 0 ? chosen : [entry]);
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
