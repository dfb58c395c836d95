import type { Person } from '../admin/console/api.ts';
import type { IconName } from './ui/icon.tsx';
import { lazy } from './ui/lazy.tsx';
import type { View } from './ui/pages.tsx';

interface Section {
  readonly id: string;
  readonly title: string;
  readonly icon: IconName;
  /** Hides the section from other people. The gateway checks the rights in any case. */
  readonly needsAdmin?: true;
  /** Shows it to some of them nevertheless. */
  readonly isAlsoFor?: (person: Person) => boolean;
  readonly View: View;
}

/** The entries of the navigation, in its order. The first is the default. */
export const sections: readonly [Section, ...Section[]] = [
  {
    id: 'buckets',
    title: 'Buckets',
    icon: 'bucket',
    View: lazy(() => import('./buckets/section.tsx').then(({ BucketsSection }) => BucketsSection)),
  },
  {
    id: 'people',
    title: 'People',
    icon: 'people',
    needsAdmin: true,
    isAlsoFor: (person) => person.may_list_identities === true,
    View: lazy(() => import('./people/section.tsx').then(({ PeopleSection }) => PeopleSection)),
  },
  {
    id: 'cluster',
    title: 'Cluster',
    icon: 'disks',
    needsAdmin: true,
    View: lazy(() => import('./cluster/section.tsx').then(({ ClusterSection }) => ClusterSection)),
  },
  {
    id: 'remotes',
    title: 'Remotes',
    icon: 'globe',
    needsAdmin: true,
    View: lazy(() => import('./remotes/section.tsx').then(({ RemotesSection }) => RemotesSection)),
  },
  {
    id: 'activity',
    title: 'Activity',
    icon: 'activity',
    needsAdmin: true,
    View: lazy(() => import('./activity/section.tsx').then(({ ActivitySection }) => ActivitySection)),
  },
  {
    id: 'keys',
    title: 'My keys',
    icon: 'key',
    View: lazy(() => import('./keys/section.tsx').then(({ KeysSection }) => KeysSection)),
  },
  {
    id: 'settings',
    title: 'Preferences',
    icon: 'settings',
    View: lazy(() => import('./preferences.tsx').then(({ Preferences }) => Preferences)),
  },
];
