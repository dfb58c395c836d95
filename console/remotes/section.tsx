import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const pages: readonly [Page, ...Page[]] = [
  { id: '', title: 'Remotes', View: lazy(() => import('./remotes.tsx').then(({ Remotes }) => Remotes)) },
  {
    id: 'move',
    title: 'Move in',
    View: lazy(() => import('../migration/wizard.tsx').then(({ Wizard }) => Wizard)),
  },
  {
    id: 'replication',
    title: 'Replication',
    View: lazy(() => import('./replication.tsx').then(({ Replication }) => Replication)),
  },
  {
    id: 'site',
    title: 'Second site',
    View: lazy(() => import('../sites/site.tsx').then(({ SecondSite }) => SecondSite)),
  },
  { id: 'tiers', title: 'Tiers', View: lazy(() => import('./tiers.tsx').then(({ Tiers }) => Tiers)) },
];

export function RemotesSection(props: PageProps): VNode {
  return <Pages {...props} pages={pages} />;
}
