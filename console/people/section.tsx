import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const users: Page = {
  id: '',
  title: 'Users',
  View: lazy(() => import('./users.tsx').then(({ Users }) => Users)),
};
const others: readonly Page[] = [
  { id: 'groups', title: 'Groups', View: lazy(() => import('./groups.tsx').then(({ Groups }) => Groups)) },
  { id: 'roles', title: 'Roles', View: lazy(() => import('./roles.tsx').then(({ Roles }) => Roles)) },
  {
    id: 'policies',
    title: 'Policies',
    View: lazy(() => import('./policies.tsx').then(({ Policies }) => Policies)),
  },
  {
    id: 'keys',
    title: 'Keys',
    View: lazy(() => import('../keys/user_keys.tsx').then(({ AllKeys }) => AllKeys)),
  },
  { id: 'check', title: 'Check access', View: lazy(() => import('./check.tsx').then(({ Check }) => Check)) },
  { id: 'sign-in', title: 'Sign-in', View: lazy(() => import('./sign_in.tsx').then(({ SignIn }) => SignIn)) },
];

export function PeopleSection(props: PageProps): VNode {
  const allowed = others.filter(({ id }) => id !== 'keys' || props.session.person.admin);
  return <Pages {...props} pages={[users, ...allowed]} />;
}
