import type { VNode } from 'preact';
import type { AccountBucket } from '../../admin/account/buckets_api.ts';
import type { Session } from '../api/session.ts';
import { Arrived } from '../migration/arrived.tsx';
import { useTitle } from '../ui/hooks.ts';
import { Tabs } from '../ui/pages.tsx';
import { Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { contentOf, Marks, Quota } from './marks.tsx';
import { useBucket } from './summary.ts';

interface HeaderProps {
  readonly session: Session;
  readonly bucket: string;
  readonly page: '' | 'settings';
}

/** Shows the name and the state of a bucket, and the links to its pages. */
export function BucketHeader(props: HeaderProps): VNode {
  return <LoadedHeader {...props} summary={useBucket(props.session, props.bucket).value} />;
}

/** @param props.summary undefined while it loads, and if it can't be loaded. The page below then shows the reason. */
export function LoadedHeader(props: HeaderProps & { readonly summary: AccountBucket | undefined }): VNode {
  const { session, bucket, page, summary } = props;
  useTitle(page === '' ? bucket : `Settings of ${bucket}`);
  const tabs = [
    { title: 'Objects', href: hrefOf('buckets', { bucket }), isCurrent: page === '' },
    { title: 'Settings', href: hrefOf('buckets/settings', { bucket }), isCurrent: page === 'settings' },
    ...(session.person.admin
      ? [{ title: 'Recently deleted', href: hrefOf('buckets/deleted', { bucket }), isCurrent: false }]
      : []),
  ];
  return (
    <header class="bucket-header">
      <div class="bar">
        <h1>
          <Name text={bucket} />
        </h1>
        {summary !== undefined && (
          <>
            <Marks bucket={summary} />
            <p class="quiet">{contentOf(summary)}</p>
            {summary.migrating === true && session.person.admin && (
              <Arrived session={session} bucket={bucket} />
            )}
            <Quota bucket={summary} />
          </>
        )}
      </div>
      <Tabs label="Pages of the bucket" tabs={tabs} />
    </header>
  );
}
