import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const pages: readonly [Page, ...Page[]] = [
  { id: '', title: 'Overview', View: lazy(() => import('./overview.tsx').then(({ Overview }) => Overview)) },
  { id: 'disks', title: 'Disks', View: lazy(() => import('./disks.tsx').then(({ Disks }) => Disks)) },
  {
    id: 'events',
    title: 'Event destinations',
    View: lazy(() =>
      import('../connections/event_destinations.tsx').then(({ EventDestinations }) => EventDestinations),
    ),
  },
  { id: 'jobs', title: 'Jobs', View: lazy(() => import('./jobs.tsx').then(({ Jobs }) => Jobs)) },
  {
    id: 'limits',
    title: 'Rate limits',
    View: lazy(() => import('./rate_limits.tsx').then(({ RateLimits }) => RateLimits)),
  },
  {
    id: 'settings',
    title: 'Settings',
    View: lazy(() => import('./config.tsx').then(({ Config }) => Config)),
  },
];

export function ClusterSection(props: PageProps): VNode {
  return <Pages {...props} pages={pages} />;
}
