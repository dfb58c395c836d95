import type { Person } from '../admin/console/api.ts';
import type { IconName } from './ui/icon.tsx';
import { lazy } from './ui/lazy.tsx';
import type { View } from './ui/pages.tsx';

interface Room {
  readonly id: string;
  readonly title: string;
  readonly icon: IconName;
  /** Hides the room from other people. The gateway checks the rights in any case. */
  readonly needsAdmin?: true;
  /** Shows it to some of them nevertheless. */
  readonly isAlsoFor?: (person: Person) => boolean;
  readonly View: View;
}

/** The entries of the navigation, in its order. The first is the default. */
export const rooms: readonly [Room, ...Room[]] = [
  {
    id: 'buckets',
    title: 'Buckets',
    icon: 'bucket',
    View: lazy(() => import('./buckets/room.tsx').then(({ BucketsRoom }) => BucketsRoom)),
  },
  {
    id: 'people',
    title: 'People',
    icon: 'people',
    needsAdmin: true,
    isAlsoFor: (person) => person.may_list_identities === true,
    View: lazy(() => import('./people/room.tsx').then(({ PeopleRoom }) => PeopleRoom)),
  },
  {
    id: 'cluster',
    title: 'Cluster',
    icon: 'disks',
    needsAdmin: true,
    View: lazy(() => import('./cluster/room.tsx').then(({ ClusterRoom }) => ClusterRoom)),
  },
  {
    id: 'remotes',
    title: 'Remotes',
    icon: 'globe',
    needsAdmin: true,
    View: lazy(() => import('./remotes/room.tsx').then(({ RemotesRoom }) => RemotesRoom)),
  },
  {
    id: 'activity',
    title: 'Activity',
    icon: 'activity',
    needsAdmin: true,
    View: lazy(() => import('./activity/room.tsx').then(({ ActivityRoom }) => ActivityRoom)),
  },
  {
    id: 'keys',
    title: 'My keys',
    icon: 'key',
    View: lazy(() => import('./keys/room.tsx').then(({ KeysRoom }) => KeysRoom)),
  },
  {
    id: 'settings',
    title: 'Preferences',
    icon: 'settings',
    View: lazy(() => import('./preferences.tsx').then(({ Preferences }) => Preferences)),
  },
];
