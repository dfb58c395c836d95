import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Buckets } from './bucket_list.tsx';
import { BucketHeader } from './frame.tsx';

const Browser = lazy(async () => (await import('../objects/browser.tsx')).Browser);

/** Shows the list of buckets, or the bucket that the address names. */
export function BucketsRoom({ session, queue, route: { page, parameters } }: PageProps): VNode {
  const bucket = parameters.get('bucket') ?? '';
  if (bucket === '') return <Buckets session={session} />;
  if (page === 'settings') return <BucketHeader session={session} bucket={bucket} page="settings" />;
  const prefix = parameters.get('prefix') ?? '';
  const folder = prefix === '' || prefix.endsWith('/') ? prefix : `${prefix}/`;
  return (
    <Browser key={`${bucket}/${folder}`} session={session} queue={queue} bucket={bucket} prefix={folder} />
  );
}
