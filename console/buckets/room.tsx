import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Buckets } from './bucket_list.tsx';

const BucketPage = lazy(async () => (await import('./bucket_page.tsx')).BucketPage);
const BucketSettings = lazy(async () => (await import('../bucket_settings/settings.tsx')).BucketSettings);

/** Shows the list of buckets, or the bucket that the address names. */
export function BucketsRoom(props: PageProps): VNode {
  const { page, parameters } = props.route;
  const bucket = parameters.get('bucket') ?? '';
  if (bucket === '') return <Buckets {...props} />;
  if (page === 'settings') return <BucketSettings key={bucket} {...props} />;
  return <BucketPage key={bucket} {...props} bucket={bucket} />;
}
