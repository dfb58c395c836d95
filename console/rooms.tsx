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
    View: lazy(async () => (await import('./buckets/room.tsx')).BucketsRoom),
  },
  {
    id: 'people',
    title: 'People',
    icon: 'people',
    needsAdmin: true,
    isAlsoFor: (person) => person.may_list_identities === true,
    View: lazy(async () => (await import('./people/room.tsx')).PeopleRoom),
  },
  {
    id: 'cluster',
    title: 'Cluster',
    icon: 'disks',
    needsAdmin: true,
    View: lazy(async () => (await import('./cluster/room.tsx')).ClusterRoom),
  },
  {
    id: 'activity',
    title: 'Activity',
    icon: 'activity',
    needsAdmin: true,
    View: lazy(async () => (await import('./activity/room.tsx')).ActivityRoom),
  },
  {
    id: 'keys',
    title: 'My keys',
    icon: 'key',
    View: lazy(async () => (await import('./keys/room.tsx')).KeysRoom),
  },
  {
    id: 'settings',
    title: 'Settings',
    icon: 'settings',
    View: lazy(async () => (await import('./preferences.tsx')).Preferences),
  },
];
