import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { AccountBucket } from '../../admin/account/buckets_api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { FirstRun } from '../first_run/first_run.tsx';
import { Dialog, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Empty, Heading } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { BucketCards } from './bucket_cards.tsx';
import { homesOf, reachableBuckets, type Reachable } from './summary.ts';

const CreateDialog = lazy(() => import('./create_dialog.tsx').then(({ CreateDialog }) => CreateDialog));
const EmptyBucketDialog = lazy(() =>
  import('../objects/delete/empty_bucket.tsx').then(({ EmptyBucketDialog }) => EmptyBucketDialog),
);

/** Lists the buckets that the person can reach, and creates and deletes them. */
export function Buckets({ session, route }: PageProps): VNode {
  const [dialog, setDialog] = useState<VNode>();
  const [deleted, setDeleted] = useState<string>();
  const loaded = useLoaded((signal) => reachableBuckets(session, signal), []);
  const { value: reachable, reload } = loaded;
  const names = reachable?.buckets.map(({ name }) => name) ?? [];
  useLayoutEffect(() => goToOnlyHome(reachable), [reachable]);

  const close = (): void => setDialog(undefined);
  const askToCreate = (next: (bucket: string) => void): void => {
    const onCreated = (bucket: string, isComplete: boolean): void => {
      reload();
      if (isComplete) next(bucket);
    };
    setDialog(<CreateDialog session={session} names={names} onCreated={onCreated} onClose={close} />);
  };
  const askToDelete = (bucket: string): void => {
    setDeleted(undefined);
    setDialog(
      <EmptyBucketDialog
        session={session}
        bucket={bucket}
        alsoDelete
        onDone={() => setDeleted(bucket)}
        onClose={() => {
          close();
          reload();
        }}
      />,
    );
  };
  return (
    <>
      <Heading title="Buckets" hint={hintOf(reachable?.buckets, session.person.region)}>
        <div class="bar actions">
          {session.person.admin && (
            <a class="button" href={hrefOf('buckets/deleted')}>
              Recently deleted
            </a>
          )}
          <button onClick={() => setDialog(<OpenDialog onClose={close} />)}>Open by name</button>
          {reachable?.mayCreate !== false && (
            <button class="primary" onClick={() => askToCreate(openBucket)}>
              <Icon name="plus" />
              New bucket
            </button>
          )}
        </div>
      </Heading>
      {deleted !== undefined && dialog === undefined && <Deleted bucket={deleted} />}
      <When loaded={loaded}>
        {({ buckets, mayCreate, isComplete }) => (
          <>
            <FirstRun
              session={session}
              buckets={buckets.filter(({ shared }) => !shared).map(({ name }) => name)}
              // The list stays, because it shows the next step.
              onNewBucket={() => askToCreate(close)}
            />
            {!isComplete && (
              <p class="notice warn">
                There are more buckets than this list can show. Open the others by name.
              </p>
            )}
            {buckets.length > 0 ? (
              <BucketCards buckets={buckets} route={route} onDelete={askToDelete} />
            ) : mayCreate ? (
              <Empty icon="bucket" title="No buckets yet" hint="Create one, then drop files into it." />
            ) : (
              <Empty
                icon="lock"
                title="You have no access to a bucket yet"
                hint="Ask an administrator to give you a bucket or a folder. If you know the name of a public bucket, open it by name."
              />
            )}
          </>
        )}
      </When>
      {dialog}
    </>
  );
}

function openBucket(bucket: string): void {
  location.assign(hrefOf('buckets', { bucket }));
}

/** Takes a limited person who has just arrived to their only place. The link to the list still leads to the list. */
function goToOnlyHome(reachable: Reachable | undefined): void {
  if (reachable?.isComplete !== true || !['', '#', '#/'].includes(location.hash)) return;
  const [only, ...others] = reachable.buckets.filter((bucket) => homesOf(bucket).length > 0);
  if (only === undefined || others.length > 0) return;
  const hasAll = only.places.some(({ prefix, list }) => prefix === '' && list);
  if (!hasAll || !reachable.mayCreate) location.replace(hrefOf('buckets', { bucket: only.name }));
}

function hintOf(buckets: readonly AccountBucket[] | undefined, region: string): string {
  if (buckets === undefined) return region;
  const count = `${counted(buckets.length, 'bucket')} in ${region}`;
  if (buckets.length === 0 || buckets.some(({ usage }) => usage === null)) return count;
  return `${count} · ${readableBytes(buckets.reduce((sum, { usage }) => sum + (usage?.bytes ?? 0), 0))}`;
}

/** Takes the focus, because the button that had it is gone with its bucket. */
function Deleted({ bucket }: { readonly bucket: string }): VNode {
  const ref = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => ref.current?.focus(), []);
  return (
    <p ref={ref} class="notice good" role="status" tabIndex={-1}>
      The bucket {bucket} was deleted.
    </p>
  );
}

function OpenDialog({ onClose }: { readonly onClose: () => void }): VNode {
  return (
    <Dialog title="Open a bucket" onClose={onClose}>
      <Form verb="Open" onSubmit={async (field) => openBucket(field('name').trim())}>
        <label>
          Name
          <input name="name" required autofocus autocomplete="off" autocapitalize="off" />
        </label>
        <small>Any bucket that you have access to, also a public one or one of another account.</small>
      </Form>
    </Dialog>
  );
}
