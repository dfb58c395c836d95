import type { VNode } from 'preact';
import type { BucketPlace } from '../../admin/account/buckets_api.ts';
import type { Folder } from '../api/s3.ts';
import { Breadcrumbs } from '../objects/list/breadcrumbs.tsx';
import { useAction } from '../ui/hooks.ts';
import { Alert, Empty } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { DropZone } from '../uploads/drop_zone.tsx';
import type { UploadQueue } from '../uploads/queue.ts';
import { chooseFiles, droppedFiles, type Source } from '../uploads/sources.ts';
import { PlaceLinks } from './place_links.tsx';
import { homesOf } from './summary.ts';

interface ClosedProps extends Folder {
  readonly queue: UploadQueue;
  readonly places: readonly BucketPlace[];
}

/** Stands in for a folder that the person may not list. It shows what they can do there, and where else they can go. */
export function ClosedFolder(props: ClosedProps): VNode {
  const { bucket, prefix, places } = props;
  const above = places.filter((place) => prefix.startsWith(place.prefix));
  const mayUpload = above.some(({ write }) => write);
  const others = homesOf({ places }).filter((place) => !above.includes(place));
  const below = others.filter((place) => place.prefix.startsWith(prefix));
  const shown = below.length > 0 ? below : others;
  return (
    <>
      <Breadcrumbs bucket={bucket} prefix={prefix} />
      {mayUpload && <UploadOnly {...props} />}
      {!mayUpload && below.length === 0 && (
        <Empty
          icon="lock"
          title={`You may not look into this ${prefix === '' ? 'bucket' : 'folder'}`}
          hint={
            above.some(({ read }) => read)
              ? 'You can read objects whose names you know, with an S3 client. To browse, ask an administrator for s3:ListBucket.'
              : 'Ask an administrator for access (s3:ListBucket).'
          }
        >
          <a class="button" href={hrefOf('buckets')}>
            Show your buckets
          </a>
        </Empty>
      )}
      {shown.length > 0 && (
        <section class="card stack">
          <div>
            <h2>Your folders</h2>
            <p class="quiet">Your access to this bucket is limited to these.</p>
          </div>
          <PlaceLinks bucket={bucket} places={shown} />
        </section>
      )}
    </>
  );
}

function UploadOnly({ queue, bucket, prefix }: ClosedProps): VNode {
  const adding = useAction();
  const upload = (sources: Promise<Source[]>): void =>
    adding.run(async () => queue.add({ bucket, prefix }, await sources));
  return (
    <div class="card">
      <Empty
        icon="upload"
        title="You can upload here"
        hint="You may not see what this folder holds, so your files won't appear. A file replaces one of the same name."
      >
        <button onClick={() => upload(chooseFiles('folder'))}>Upload folder</button>
        <button class="primary" onClick={() => upload(chooseFiles('files'))}>
          Upload files
        </button>
      </Empty>
      <Alert message={adding.error} />
      <DropZone destination={`${bucket}/${prefix}`} onDrop={(transfer) => upload(droppedFiles(transfer))} />
    </div>
  );
}
