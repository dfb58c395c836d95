import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { Cluster } from '../cluster/cluster.tsx';
import { Browser } from '../objects/browser.tsx';
import { Buckets } from '../objects/buckets.tsx';
import type { IconName } from '../ui/icon.tsx';
import type { UploadQueue } from '../uploads/queue.ts';
import { Keys } from './keys.tsx';
import { People } from './people.tsx';
import { Policies } from './policies.tsx';
import { Settings } from './settings.tsx';

interface RoomProps {
  readonly session: Session;
  readonly queue: UploadQueue;
  readonly parameters: URLSearchParams;
}

interface Room {
  readonly id: string;
  readonly title: string;
  readonly icon: IconName;
  /** Hides the room from other keys. The gateway checks the rights in any case. */
  readonly needsAdmin: boolean;
  readonly View: (props: RoomProps) => VNode;
}

/** All top-level pages, in the order of the navigation. The first is the default. */
export const rooms: readonly [Room, ...Room[]] = [
  { id: 'buckets', title: 'Buckets', icon: 'bucket', needsAdmin: false, View: Storage },
  { id: 'cluster', title: 'Cluster', icon: 'cluster', needsAdmin: true, View: Cluster },
  { id: 'people', title: 'People', icon: 'people', needsAdmin: true, View: People },
  { id: 'keys', title: 'My keys', icon: 'key', needsAdmin: false, View: Keys },
  { id: 'policies', title: 'Policies', icon: 'policy', needsAdmin: false, View: Policies },
  { id: 'settings', title: 'Settings', icon: 'settings', needsAdmin: false, View: Settings },
];

function Storage({ session, queue, parameters }: RoomProps): VNode {
  const bucket = parameters.get('bucket') ?? '';
  if (bucket === '') return <Buckets session={session} />;
  const prefix = parameters.get('prefix') ?? '';
  const folder = prefix === '' || prefix.endsWith('/') ? prefix : `${prefix}/`;
  return (
    <Browser key={`${bucket}/${folder}`} session={session} queue={queue} bucket={bucket} prefix={folder} />
  );
}
