import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const pages: readonly [Page, ...Page[]] = [
  { id: '', title: 'Overview', View: lazy(async () => (await import('./overview.tsx')).Overview) },
  { id: 'disks', title: 'Disks', View: lazy(async () => (await import('./disks.tsx')).Disks) },
  {
    id: 'events',
    title: 'Events',
    View: lazy(async () => (await import('../connections/event_destinations.tsx')).EventDestinations),
  },
  { id: 'jobs', title: 'Jobs', View: lazy(async () => (await import('./jobs.tsx')).Jobs) },
  { id: 'settings', title: 'Settings', View: lazy(async () => (await import('./config.tsx')).Config) },
];

export function ClusterRoom(props: PageProps): VNode {
  return <Pages {...props} pages={pages} />;
}
