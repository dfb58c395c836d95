import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const pages: readonly [Page, ...Page[]] = [
  { id: '', title: 'Traffic', View: lazy(() => import('./traffic.tsx').then(({ Traffic }) => Traffic)) },
  {
    id: 'requests',
    title: 'Requests',
    View: lazy(() => import('./requests.tsx').then(({ Requests }) => Requests)),
  },
  { id: 'logs', title: 'Logs', View: lazy(() => import('./logs.tsx').then(({ Logs }) => Logs)) },
];

export function ActivitySection(props: PageProps): VNode {
  return <Pages {...props} pages={pages} />;
}
