import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const pages: readonly [Page, ...Page[]] = [
  { id: '', title: 'Keys', View: lazy(() => import('./own_keys.tsx').then(({ Keys }) => Keys)) },
  {
    id: 'rights',
    title: 'My rights',
    View: lazy(() => import('./own_rights.tsx').then(({ MyRights }) => MyRights)),
  },
];

export function KeysSection(props: PageProps): VNode {
  return <Pages {...props} pages={pages} />;
}
