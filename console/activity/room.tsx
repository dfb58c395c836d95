import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const pages: readonly [Page, ...Page[]] = [
  { id: '', title: 'Traffic', View: lazy(async () => (await import('./traffic.tsx')).Traffic) },
  { id: 'requests', title: 'Requests', View: lazy(async () => (await import('./requests.tsx')).Requests) },
  { id: 'logs', title: 'Logs', View: lazy(async () => (await import('./logs.tsx')).Logs) },
];

export function ActivityRoom(props: PageProps): VNode {
  return <Pages {...props} pages={pages} />;
}
