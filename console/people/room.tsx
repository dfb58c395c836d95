import type { VNode } from 'preact';
import { lazy } from '../ui/lazy.tsx';
import { Pages, type Page, type PageProps } from '../ui/pages.tsx';

const users: Page = { id: '', title: 'Users', View: lazy(async () => (await import('./users.tsx')).Users) };
const others: readonly Page[] = [
  { id: 'groups', title: 'Groups', View: lazy(async () => (await import('./groups.tsx')).Groups) },
  { id: 'roles', title: 'Roles', View: lazy(async () => (await import('./roles.tsx')).Roles) },
  { id: 'policies', title: 'Policies', View: lazy(async () => (await import('./policies.tsx')).Policies) },
  { id: 'keys', title: 'Keys', View: lazy(async () => (await import('../keys/user_keys.tsx')).AllKeys) },
  { id: 'check', title: 'Check access', View: lazy(async () => (await import('./check.tsx')).Check) },
  { id: 'sign-in', title: 'Sign-in', View: lazy(async () => (await import('./sign_in.tsx')).SignIn) },
];

export function PeopleRoom(props: PageProps): VNode {
  const allowed = others.filter(({ id }) => id !== 'keys' || props.session.person.admin);
  return <Pages {...props} pages={[users, ...allowed]} />;
}
