import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const pages: readonly [Page, ...Page[]] = [
  { id: '', title: 'Users', View: lazy(async () => (await import('./users.tsx')).People) },
  {
    id: 'sign-in',
    title: 'Sign-in',
    View: lazy(async () => (await import('../connections/login_providers.tsx')).LoginProviders),
  },
];

export function PeopleRoom(props: PageProps): VNode {
  return <Pages {...props} pages={pages} />;
}
