import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { AccountBucket } from '../../admin/account/buckets_api.ts';
import { counted, readableTime } from '../ui/format.ts';
import { Icon, IconButton } from '../ui/icon.tsx';
import { Empty } from '../ui/parts.tsx';
import { hrefOf, type Route } from '../ui/route.ts';
import { contentOf, Marks, Quota } from './marks.tsx';
import { PlaceLinks } from './place_links.tsx';
import { homesOf } from './summary.ts';

const cardsPerPage = 60;
const placesPerCard = 3;

type Order = (one: AccountBucket, other: AccountBucket) => number;
/** The buckets arrive in the order of their names, and sorting is stable. */
const orders: readonly (readonly [id: string, title: string, Order])[] = [
  ['', 'By name', () => 0],
  ['size', 'Largest first', (one, other) => (other.usage?.bytes ?? -1) - (one.usage?.bytes ?? -1)],
  ['new', 'Newest first', (one, other) => Date.parse(other.created) - Date.parse(one.created)],
  ['public', 'Public first', (one, other) => Number(other.public) - Number(one.public)],
];

/** Shows one page of the buckets that match the filter. The address keeps the filter and the order. */
export function BucketCards(props: {
  readonly buckets: readonly AccountBucket[];
  readonly route: Route;
  readonly onDelete: (bucket: string) => void;
}): VNode {
  const { parameters } = props.route;
  const [view, setView] = useState({
    filter: parameters.get('filter') ?? '',
    order: parameters.get('order') ?? '',
  });
  const [askedPage, setPage] = useState(0);
  const change = (part: Partial<typeof view>): void => {
    const next = { ...view, ...part };
    const kept = Object.entries(next).filter(([, value]) => value !== '');
    history.replaceState(null, '', hrefOf('buckets', Object.fromEntries(kept)));
    setView(next);
    setPage(0);
  };
  const text = view.filter.trim().toLowerCase();
  const order = orders.find(([id]) => id === view.order)?.[2] ?? (() => 0);
  const matches = props.buckets.filter(({ name }) => name.includes(text)).sort(order);
  const pages = Math.max(1, Math.ceil(matches.length / cardsPerPage));
  const page = Math.min(askedPage, pages - 1);
  return (
    <>
      <div class="bar bucket-tools">
        <input
          type="search"
          aria-label="Filter buckets"
          placeholder="Filter buckets"
          autocapitalize="off"
          value={view.filter}
          onInput={(event) => change({ filter: event.currentTarget.value })}
        />
        <select
          aria-label="Order"
          value={view.order}
          onChange={(event) => change({ order: event.currentTarget.value })}
        >
          {orders.map(([id, title]) => (
            <option value={id}>{title}</option>
          ))}
        </select>
        {pages > 1 && (
          <div class="bar actions">
            <small role="status">
              Page {page + 1} of {pages}, {counted(matches.length, 'bucket')}
            </small>
            <button onClick={() => setPage((page + pages - 1) % pages)}>Previous</button>
            <button onClick={() => setPage((page + 1) % pages)}>Next</button>
          </div>
        )}
      </div>
      {matches.length === 0 && (
        <Empty icon="bucket" title="No match" hint="No bucket's name contains this text." />
      )}
      <ul class="bucket-cards">
        {matches.slice(page * cardsPerPage, (page + 1) * cardsPerPage).map((bucket) => (
          <Card key={bucket.name} bucket={bucket} onDelete={() => props.onDelete(bucket.name)} />
        ))}
      </ul>
    </>
  );
}

function Card({
  bucket,
  onDelete,
}: {
  readonly bucket: AccountBucket;
  readonly onDelete: () => void;
}): VNode {
  const { name } = bucket;
  const homes = homesOf(bucket).filter(({ prefix, list }) => prefix !== '' || !list);
  return (
    <li class="card">
      <div class="bar">
        <a href={hrefOf('buckets', { bucket: name })}>
          <Icon name={bucket.public === true ? 'globe' : 'bucket'} />
          <div class="grow">
            <h2>{name}</h2>
            <small>{contentOf(bucket)}</small>
          </div>
        </a>
        {bucket.may_delete && <IconButton icon="trash" label={`Delete ${name}`} onClick={onDelete} />}
      </div>
      <Quota bucket={bucket} />
      {homes.length > 0 && <PlaceLinks bucket={name} places={homes.slice(0, placesPerCard)} />}
      {homes.length > placesPerCard && (
        <small>and {counted(homes.length - placesPerCard, 'more folder')}</small>
      )}
      <div class="bar marks">
        <Marks bucket={bucket} />
        <small>Created {readableTime(bucket.created)}</small>
      </div>
    </li>
  );
}
