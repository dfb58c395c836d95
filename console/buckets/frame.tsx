import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { Tabs } from '../ui/pages.tsx';
import { Heading } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';

/** Shows the name and the state of a bucket, and the links to its pages. */
export function BucketHeader(props: {
  readonly session: Session;
  readonly bucket: string;
  readonly page: '' | 'settings';
}): VNode {
  const { bucket, page } = props;
  const tabs = [
    { title: 'Objects', href: hrefOf('buckets', { bucket }), isCurrent: page === '' },
    { title: 'Settings', href: hrefOf('buckets/settings', { bucket }), isCurrent: page === 'settings' },
  ];
  return (
    <>
      <Heading title={bucket} hint="" />
      <Tabs label="Pages of the bucket" tabs={tabs} />
    </>
  );
}
