import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { BucketPlace } from '../../admin/account/buckets_api.ts';
import { hasCode, isDenial } from '../api/http.ts';
import { s3, type Folder } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { Browser } from '../objects/browser.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { Loading } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Empty, Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import type { UploadQueue } from '../uploads/queue.ts';
import { ClosedFolder } from './closed_folder.tsx';
import { LoadedHeader } from './frame.tsx';
import { bucketChanged, homesOf, offersIn, useBucket } from './summary.ts';

/** Shortest time between two refreshes of the header while uploads finish. */
const refreshMs = 2000;

/** Shows a bucket's header, and below it as much of a folder as the person may see. */
export function BucketPage(props: PageProps & { readonly bucket: string }): VNode {
  const { session, queue, bucket, route } = props;
  const summary = useBucket(session, bucket);
  useRefreshAfterUploads(queue);
  // A later refresh that fails must not take the folder away, with its dialogs and their work.
  const known = useRef<readonly BucketPlace[] | undefined>(undefined);
  known.current = summary.value?.places ?? known.current ?? (summary.error === undefined ? undefined : []);
  const places = known.current;

  const asked = route.parameters.get('prefix');
  const homes = homesOf({ places: places ?? [] });
  const home = asked === null && homes.length === 1 ? (homes[0]?.prefix ?? '') : '';
  useLayoutEffect(() => {
    if (home !== '') location.replace(hrefOf('buckets', { bucket, prefix: home }));
  }, [home]);
  const given = asked ?? home;
  // A policy can open names that begin with some text, which need not be a folder.
  const isExact =
    given === '' || given.endsWith('/') || places?.some((place) => place.prefix === given) === true;
  const prefix = isExact ? given : `${given}/`;
  return (
    <>
      <LoadedHeader session={session} bucket={bucket} page="" summary={summary.value} />
      {places === undefined ? (
        <Loading />
      ) : asked === null && homes.length > 1 ? (
        <ClosedFolder {...props} prefix="" places={places} />
      ) : (
        <FolderView
          key={prefix}
          {...props}
          prefix={prefix}
          places={places}
          publicPrefixes={summary.value?.public_prefixes ?? []}
        />
      )}
    </>
  );
}

function FolderView(
  props: PageProps &
    Folder & { readonly places: readonly BucketPlace[]; readonly publicPrefixes: readonly string[] },
): VNode {
  const { session, queue, bucket, prefix, places } = props;
  const isOpen = places.some((place) => place.list && prefix.startsWith(place.prefix));
  const tried = useLoaded(async () => (isOpen ? 'open' : tryListing(session, props)), []);
  if (!isOpen && !tried.isLoaded) return <Loading />;
  if (tried.value === 'denied') return <ClosedFolder {...props} />;
  if (tried.value === 'missing') {
    return (
      <Empty icon="bucket" title="There is no such bucket" hint="It was deleted, or its name is misspelled.">
        <a class="button" href={hrefOf('buckets')}>
          Show the buckets
        </a>
      </Empty>
    );
  }
  return (
    <>
      {/[^/]$/.test(prefix) && (
        <p class="notice quiet">
          You have access to the names that begin with <Name text={prefix} />. They are shown without this
          part.
        </p>
      )}
      <Browser
        session={session}
        queue={queue}
        bucket={bucket}
        prefix={prefix}
        offers={offersIn(prefix, places)}
        publicPrefixes={props.publicPrefixes}
      />
    </>
  );
}

/** Asks S3 itself, because the places don't cover every policy. */
async function tryListing(
  session: Session,
  { bucket, prefix }: Folder,
): Promise<'open' | 'denied' | 'missing'> {
  try {
    await s3(session, { bucket, query: { 'list-type': '2', 'max-keys': '1000', delimiter: '/', prefix } });
    return 'open';
  } catch (error) {
    if (hasCode(error, 'NoSuchBucket', 'InvalidBucketName')) return 'missing';
    // The browser shows any other error, and offers to try again.
    return isDenial(error) ? 'denied' : 'open';
  }
}

function useRefreshAfterUploads(queue: UploadQueue): void {
  useLayoutEffect(() => {
    let timer: number | undefined;
    const onStored = (): void => {
      timer ??= window.setTimeout(() => {
        timer = undefined;
        bucketChanged();
      }, refreshMs);
    };
    queue.addEventListener('stored', onStored);
    return () => {
      queue.removeEventListener('stored', onStored);
      clearTimeout(timer);
    };
  }, []);
}
