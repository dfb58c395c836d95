import type { VNode } from 'preact';
import type { Capacity, DiskList } from '../../admin/cluster/api.ts';
import type { StoreInfo } from '../../admin/maintenance/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { useJson, type Loaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Figures } from '../ui/parts.tsx';
import { fillOf } from './disk_tiles.ts';
import { Gauge } from './gauge.tsx';

const bucketsMs = 60_000;

interface Props {
  readonly session: Session;
  readonly store: StoreInfo;
}

/** Card with the free space of the store, and with what it holds. */
export function CapacityCard(props: Props & { readonly disks: Loaded<DiskList> }): VNode {
  const { session, store, disks } = props;
  return (
    <section class="card glance" aria-label="Capacity">
      <h2>Capacity</h2>
      <When loaded={disks}>{({ capacity }) => <Room capacity={capacity} code={store.erasure_code} />}</When>
      <Contents session={session} store={store} />
    </section>
  );
}

function Room(props: { readonly capacity: Capacity; readonly code: StoreInfo['erasure_code'] }): VNode {
  const { capacity, code } = props;
  const { usable_bytes: size, usable_free_bytes: free, uncounted } = capacity;
  const percent = fillOf({ free, size });
  return (
    <div>
      <div class="bar">
        {percent === undefined ? (
          <strong class="figure warn">Unknown</strong>
        ) : (
          <>
            <p class="grow">
              <strong class="figure">{readableBytes(free)}</strong> free of {readableBytes(size)} usable
            </p>
            <span class="quiet">{percent}% used</span>
          </>
        )}
      </div>
      <Gauge percent={percent} />
      <small>
        {uncounted > 0 && (
          <span class="warn">Without {counted(uncounted, 'disk')} that did not answer. </span>
        )}
        {code !== null &&
          `Raw: ${readableBytes(capacity.raw_free_bytes)} free of ${readableBytes(capacity.raw_bytes)}. ` +
            `With ${code.data} data and ${code.parity} parity shards, the usable space is an upper bound.`}
      </small>
    </div>
  );
}

function Contents({ session, store: { usage } }: Props): VNode {
  const {
    value: page,
    isDenied,
    error,
  } = useJson<{ buckets: unknown[]; next_marker?: string | null }>(session, '/buckets', bucketsMs);
  const unknown = isDenied ? 'You may not see this' : error === undefined ? '…' : 'Unknown';
  const more = typeof page?.next_marker === 'string' ? 'More than ' : '';
  return (
    <Figures
      figures={[
        ['Stored', usage === null ? 'Unknown' : readableBytes(usage.bytes)],
        ['Objects, with old versions', usage === null ? 'Unknown' : usage.versions.toLocaleString('en')],
        ['Buckets', page === undefined ? unknown : more + page.buckets.length.toLocaleString('en')],
      ]}
    />
  );
}
