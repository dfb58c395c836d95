import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Buckets } from './bucket_list.tsx';

const BucketPage = lazy(() => import('./bucket_page.tsx').then(({ BucketPage }) => BucketPage));
const BucketSettings = lazy(() =>
  import('../bucket_settings/settings.tsx').then(({ BucketSettings }) => BucketSettings),
);
const RecentlyDeleted = lazy(() =>
  import('../undo/recently_deleted.tsx').then(({ RecentlyDeleted }) => RecentlyDeleted),
);

/** Shows the list of buckets, or the bucket that the address names. */
export function BucketsSection(props: PageProps): VNode {
  const { page, parameters } = props.route;
  const bucket = parameters.get('bucket') ?? '';
  if (page === 'deleted') return <RecentlyDeleted {...props} />;
  if (bucket === '') return <Buckets {...props} />;
  if (page === 'settings') return <BucketSettings key={bucket} {...props} />;
  return <BucketPage key={bucket} {...props} bucket={bucket} />;
}
