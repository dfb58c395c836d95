import type { VNode } from 'preact';
import { EventQueues } from '../activity/event_queues.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Heading } from '../ui/parts.tsx';
import { ConnectionList } from './connection_list.tsx';
import { destinations } from './fields.ts';

export function EventDestinations({ session }: PageProps): VNode {
  return (
    <>
      <Heading
        title="Events"
        hint="The settings of each bucket choose which of its events go to these destinations."
      />
      <ConnectionList
        session={session}
        title="Destinations"
        variants={destinations}
        emptyHint="Tell another program when objects are created or deleted."
        loss="The events of buckets that use it are dropped from now on, and those that still wait aren't delivered."
      />
      <EventQueues session={session} />
    </>
  );
}
