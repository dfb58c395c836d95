import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { listPage, type Entry, type Folder, type ObjectName } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useAction } from '../ui/hooks.ts';
import { Icon, IconButton } from '../ui/icon.tsx';
import { Alert, Empty } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { DropZone } from '../uploads/drop_zone.tsx';
import type { UploadQueue } from '../uploads/queue.ts';
import { chooseFiles, droppedFiles, type Source } from '../uploads/sources.ts';
import { Breadcrumbs } from './breadcrumbs.tsx';
import { DeleteDialog } from './delete_dialog.tsx';
import { Details } from './details.tsx';
import { Listing } from './listing.ts';
import { ObjectList } from './object_list.tsx';

/** Shortest time between two refreshes while uploads finish. */
const refreshMs = 700;

interface BrowserProps extends Folder {
  readonly session: Session;
  readonly queue: UploadQueue;
}

/** Shows one folder of a bucket, with everything that can be done in it. */
export function Browser(props: BrowserProps): VNode {
  const { session, queue, bucket, prefix } = props;
  const [filter, setFilter] = useState('');
  const [selected, setSelected] = useState<ReadonlyMap<string, Entry>>(new Map());
  const [dialog, setDialog] = useState<VNode>();
  const listing = useListing({ ...props, prefix: prefix + filter });
  const adding = useAction();

  const close = (): void => setDialog(undefined);
  const go = (to: string): void => location.assign(hrefOf('buckets', { bucket, prefix: to }));
  const upload = (sources: Promise<Source[]>): void =>
    adding.run(async () => queue.add(props, await sources));
  const toggle = (entry: Entry): void => {
    const next = new Map(selected);
    if (!next.delete(entry.key)) next.set(entry.key, entry);
    setSelected(next);
  };
  const onChanged = (): void => {
    setSelected(new Map());
    void listing.refresh();
  };
  const remove = (entries: readonly Entry[]): void =>
    setDialog(
      <DeleteDialog
        session={session}
        bucket={bucket}
        entries={entries}
        onChanged={onChanged}
        onClose={close}
      />,
    );
  const open = (entry: Entry): void => {
    if (entry.object === undefined) go(entry.key);
    else
      setDialog(
        <Details
          session={session}
          object={{ bucket, key: entry.key }}
          onDelete={() => remove([entry])}
          onClose={close}
        />,
      );
  };

  return (
    <>
      <Breadcrumbs bucket={bucket} prefix={prefix} />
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
        <div class="bar actions">
          {selected.size > 0 ? (
            <>
              <button onClick={() => setSelected(new Map())}>Clear selection</button>
              <button class="danger" onClick={() => remove([...selected.values()])}>
                <Icon name="trash" />
                Delete {selected.size}
              </button>
            </>
          ) : (
            <>
              <button
                onClick={() => setDialog(<NewFolder onName={(name) => go(prefix + name)} onClose={close} />)}
              >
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
          )}
        </div>
      </div>
      <Alert message={adding.error} />
      <ObjectList
        key={filter}
        listing={listing}
        prefix={prefix}
        selected={selected}
        onToggle={toggle}
        onOpen={open}
        onDelete={(entry) => remove(selected.size > 0 ? [...selected.values()] : [entry])}
        onUp={() => go(prefix.slice(0, prefix.slice(0, -1).lastIndexOf('/') + 1))}
      >
        {filter === '' ? (
          <Empty icon="upload" title="Nothing here yet" hint="Drop files or folders anywhere on this page." />
        ) : (
          <Empty
            icon="file"
            title="No match"
            hint="No name begins with this text. Upper and lower case differ."
          />
        )}
      </ObjectList>
      <DropZone destination={`${bucket}/${prefix}`} onDrop={(transfer) => upload(droppedFiles(transfer))} />
      {dialog}
    </>
  );
}

/** Returns the listing of a prefix, and refreshes it when uploads into it finish. */
function useListing({ session, queue, bucket, prefix }: BrowserProps): Listing {
  const stop = useMemo(() => new AbortController(), [bucket, prefix]);
  const { signal } = stop;
  const listing = useMemo(
    () => new Listing((token) => listPage(session, { bucket, prefix, delimiter: '/', token, signal })),
    [stop],
  );
  useLayoutEffect(() => {
    let timer: number | undefined;
    const onStored = (event: Event): void => {
      const stored = (event as CustomEvent<ObjectName>).detail;
      if (stored.bucket !== bucket || !stored.key.startsWith(prefix)) return;
      timer ??= window.setTimeout(() => {
        timer = undefined;
        void listing.refresh();
      }, refreshMs);
    };
    queue.addEventListener('stored', onStored, { signal });
    return () => stop.abort();
  }, [stop]);
  return listing;
}

function NewFolder(props: { readonly onName: (name: string) => void; readonly onClose: () => void }): VNode {
  return (
    <Dialog title="New folder" onClose={props.onClose}>
      <Form verb="Open" onSubmit={async (field) => props.onName(field('name').replace(/\/?$/, '/'))}>
        <label>
          Name
          <input name="name" required autofocus autocomplete="off" />
        </label>
        <small>A folder is a prefix of keys. It exists once you upload a file into it.</small>
      </Form>
    </Dialog>
  );
}
