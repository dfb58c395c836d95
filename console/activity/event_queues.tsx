import type { VNode } from 'preact';
import type { StoreJobs } from '../../admin/history/api.ts';
import type { Session } from '../api/session.ts';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Name, Table } from '../ui/parts.tsx';

/** Shows how many events wait for each destination, and what became of the others. */
export function EventQueues({ session }: { readonly session: Session }): VNode {
  const loaded = useJson<StoreJobs>(session, '/gateways/jobs', 5000);
  return (
    <When loaded={loaded}>
      {({ event_targets: targets }) =>
        targets.length > 0 && (
          <Table
            title="Delivery since the gateways started"
            columns={['Queue', 'Waiting at the last count', 'Delivered', 'Failed attempts', 'Dropped']}
            rows={targets.map(({ name, queued, delivered, failed, dropped }) => [
              <Name text={name} />,
              ...[queued, delivered, failed, dropped].map((count) => count?.toLocaleString('en') ?? '–'),
            ])}
          />
        )
      }
    </When>
  );
}
